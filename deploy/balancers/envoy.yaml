# Envoy exposes its cluster statistics to monitors of kind `envoy` with path = "/stats/prometheus".
# The admin interface can also stop Envoy, so use a firewall to restrict port 9901 to the gslb nodes.

admin:
  address:
    socket_address: { address: 0.0.0.0, port_value: 9901 }

static_resources:
  listeners:
    - address:
        socket_address: { address: 0.0.0.0, port_value: 80 }
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: web
                route_config:
                  virtual_hosts:
                    - name: web
                      domains: ["*"]
                      routes:
                        - match: { prefix: "/" }
                          route: { cluster: web }
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
  clusters:
    - name: web
      type: STATIC
      # Without health checks, Envoy reports a dead server as healthy.
      health_checks:
        - http_health_check: { path: /health }
          timeout: 1s
          interval: 1s
          # The default of 60 s applies until the cluster has had traffic, as on a standby.
          no_traffic_interval: 1s
          unhealthy_threshold: 3
          healthy_threshold: 2
      load_assignment:
        cluster_name: web
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address:
                    socket_address: { address: 192.0.2.80, port_value: 80 }
