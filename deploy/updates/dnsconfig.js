// dnscontrol manages dynamic records alongside the records of the traffic file:
//   gslbctl key add dnscontrol --zone shop.example --transfer
//   dnscontrol push --creds dnscontrol-creds.json
var GSLB = NewDnsProvider("gslb");

// The traffic file defines the name servers, so dnscontrol adds none (0). NO_PURGE keeps records that are not listed
// here. To let dnscontrol remove records, use IGNORE() for the records of the traffic file instead.
D("shop.example", NewRegistrar("none"), DnsProvider(GSLB, 0), NO_PURGE,
  MX("@", 10, "mx.example.net."),
  CNAME("blog", "blogs.example.net.")
);
