# An Alertmanager route for the rules in alerts.yml. It pages for critical alerts, and posts warnings to a chat room.
# Replace the routing key and the URL. In an existing configuration, copy the route and the receivers.
route:
  receiver: ignore
  routes:
    - matchers: ['alertname =~ "Gslb.*"']
      # A pager does not ring again for an update, so each kind of alert and each region has its own page. The pools
      # of a lost site share one, and so do the names of an alert.
      group_by: [job, cluster, alertname, region]
      group_wait: 10s
      group_interval: 1m
      repeat_interval: 4h
      routes:
        # A pool without any region or one leader must not join the acknowledged page of another pool.
        - matchers: ['alertname =~ "GslbEveryRegionDown|GslbLeaderUnclear"']
          group_by: [job, cluster, alertname, pool]
          receiver: gslb-pager
        # A region that keeps failing has one page, however long each failure lasts.
        - matchers: ['alertname =~ "GslbRegionDown|GslbRegionFlapping"']
          group_by: [job, cluster, region]
          receiver: gslb-pager
        - matchers: ['severity = "critical"']
          receiver: gslb-pager
        - matchers: ['severity = "warning"']
          receiver: gslb-chat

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
