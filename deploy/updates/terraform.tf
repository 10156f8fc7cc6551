# Terraform manages dynamic records alongside the records of the traffic file:
#   gslbctl key add terraform --zone shop.example
#   DNS_UPDATE_KEYSECRET=... terraform apply
terraform {
  required_providers {
    dns = { source = "hashicorp/dns" }
  }
}

provider "dns" {
  update {
    # Use a voter or learner. The provider also signs its queries, and observers have no TSIG keys.
    server        = "192.0.2.53"
    port          = 53
    transport     = "tcp"
    key_name      = "terraform."
    key_algorithm = "hmac-sha256"
  }
}

resource "dns_a_record_set" "office" {
  zone      = "shop.example."
  name      = "office"
  addresses = ["192.0.2.1", "192.0.2.2"]
}
