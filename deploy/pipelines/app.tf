# OpenTofu or Terraform manages the app `shop` through the generic REST provider. The zone and the regions must exist in
# the main traffic file.
#   gslbctl token add shop-ci --role operator --app shop --name '*.shop.example' --out gslb
#   export TF_VAR_token=$(cat gslb/token)
#   tofu init && tofu apply
# To take over an existing app, run `tofu import restapi_object.shop /v1/apps/shop` first.
#
# The cluster checks a change during `apply`, not during `plan`. A refusal lists codes; to accept them, repeat the
# command with `-var accept=CODES`. For example, destroying an app whose only name gets queries needs `removal=1`.
terraform {
  required_providers {
    restapi = { source = "mastercard/restapi", version = "~> 3.0" }
  }
}

variable "url" {
  description = "The API of any member"
  type        = string
  default     = "https://192.0.2.53:8053"
}

variable "token" {
  description = "A token for the app"
  type        = string
  sensitive   = true
}

variable "accept" {
  description = "The findings to accept, separated by commas"
  type        = string
  default     = ""
}

variable "servers" {
  description = "The region and address of each endpoint, by its ID"
  type        = map(object({ region = string, address = string }))
  default = {
    shop-fra = { region = "fra", address = "198.51.100.11" }
    shop-iad = { region = "iad", address = "203.0.113.11" }
  }
}

provider "restapi" {
  uri           = var.url
  root_ca_file  = "${path.module}/gslb/ca.pem"
  bearer_token  = var.token
  create_method = "PUT"
  headers       = var.accept == "" ? {} : { gslb-accept = var.accept }
}

resource "restapi_object" "shop" {
  path        = "/v1/apps"
  create_path = "/v1/apps/{id}"
  object_id   = "shop"

  # The keys are those of a traffic file. Keep monitors with secret headers in the main file: the API hides secrets, so
  # every plan would show a change.
  data = jsonencode({
    monitors = [{ id = "shop", kind = "http", port = 80, path = "/health" }]
    pools = [{
      id        = "shop"
      monitor   = "shop"
      endpoints = [for id, server in var.servers : merge(server, { id = id })]
    }]
    policies = [{ id = "shop", filters = [{ kind = "failover", order = ["fra", "iad"] }] }]
    names    = [{ name = "store.shop.example", pool = "shop", policy = "shop" }]
  })
}
