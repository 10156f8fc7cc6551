# An Alertmanager route for the rules in alerts.yml. It pages for critical alerts, and posts warnings to a chat room.
# Replace the routing key and the URL. In an existing configuration, copy the route, the receivers and the inhibit rule.
route:
  receiver: ignore
  routes:
    - matchers: ['alertname =~ "Gslb.*"']
      # A lost site raises one alert per pool and node. Grouping turns them into one page.
      group_by: [job, cluster, severity]
      group_wait: 10s
      group_interval: 1m
      repeat_interval: 4h
      routes:
        - matchers: ['severity = "critical"']
          receiver: gslb-pager
        - matchers: ['severity = "warning"']
          receiver: gslb-chat

inhibit_rules:
  # During a critical alert, the warnings of the same cluster are mostly its consequences.
  - source_matchers: ['alertname =~ "Gslb.*"', 'severity = "critical"']
    target_matchers: ['alertname =~ "Gslb.*"', 'severity = "warning"']
    equal: [job, cluster]

receivers:
  - name: ignore
  - name: gslb-pager
    pagerduty_configs:
      - url: https://events.pagerduty.com/v2/enqueue
        routing_key: YOUR-ROUTING-KEY
        severity: critical
        description: 'gslb {{ .GroupLabels.cluster }}: {{ (index .Alerts 0).Annotations.summary }} (alerts: {{ len .Alerts }})'
  - name: gslb-chat
    slack_configs:
      - api_url: https://hooks.slack.com/services/YOUR/WEBHOOK
        send_resolved: true
        title: 'gslb {{ .GroupLabels.cluster }}: {{ .Status }}'
        text: "{{ range .Alerts }}{{ .Annotations.summary }} ({{ .Annotations.runbook }})\n{{ end }}"
