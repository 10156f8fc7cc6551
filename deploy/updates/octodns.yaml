---
# octoDNS manages the records in zones/shop.example.yaml alongside the records of the traffic file:
#   pip install octodns octodns-bind
#   gslbctl key add octodns --zone shop.example --transfer
#   GSLB_SECRET=... octodns-sync --config-file octodns.yaml --doit
providers:
  files:
    class: octodns.provider.yaml.YamlProvider
    directory: ./zones
  gslb:
    class: octodns_bind.Rfc2136Provider
    host: 192.0.2.53
    port: 53
    key_name: octodns
    key_secret: env/GSLB_SECRET
    key_algorithm: hmac-sha256

# octoDNS removes records that are not in its files. List here the names that belong to other tools or to the traffic
# file, whose records an update cannot remove. Steered names need no entry, because zone transfers omit them.
processors:
  not-ours:
    class: octodns.processor.filter.NameRejectlistFilter
    rejectlist: [ns1, www-static, /^_acme-challenge/]
  name-servers:
    class: octodns.processor.filter.IgnoreRootNsFilter

zones:
  shop.example.:
    sources: [files]
    processors: [not-ours, name-servers]
    targets: [gslb]
