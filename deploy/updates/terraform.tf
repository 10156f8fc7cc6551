# Terraform or OpenTofu manages dynamic records alongside the records of the traffic file. Create a key, and pass the
# `secret` that the first command prints:
#   gslbctl key add terraform --zone shop.example
#   export TF_VAR_key_secret=...
#   terraform init && terraform apply
terraform {
  required_providers {
    dns = { source = "hashicorp/dns" }
  }
}

variable "key_secret" {
  description = "The secret of the TSIG key, in Base64"
  type        = string
  sensitive   = true
}

provider "dns" {
  update {
    # Use a voter or learner. The provider also signs its queries, and observers have no TSIG keys.
    server        = "192.0.2.53"
    port          = 53
    transport     = "tcp"
    key_name      = "terraform."
    key_algorithm = "hmac-sha256"
    key_secret    = var.key_secret
  }
}

resource "dns_a_record_set" "office" {
  zone      = "shop.example."
  name      = "office"
  addresses = ["192.0.2.1", "192.0.2.2"]
}
