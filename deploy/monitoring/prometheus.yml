# Prometheus needs the API addresses of all nodes, and a token to read their metrics. This command creates the directory
# `gslb` with the token; run it in the directory of this file:
#   gslbctl token add prometheus --role viewer --out gslb
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files:
  - alerts.yml
alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
scrape_configs:
  - job_name: gslb
    # Keeps the metrics' own labels, such as `region`, if a target has a label with the same name.
    honor_labels: true
    scheme: https
    authorization:
      credentials_file: gslb/token
    tls_config:
      ca_file: gslb/ca.pem
    static_configs:
      - targets: ["10.0.0.1:8053", "10.0.0.2:8053", "10.0.0.3:8053"]
        labels:
          cluster: prod
