folder {
  name = "shop"
}

settings {
  kept_pulls = "2GiB"
  pin_images = "off"
}

scheduler {
  scheduler_algorithm      = "spread"
  preempt_system_scheduler = false
}

autopilot {
  server_stabilization_time = "1m30s"
}

policy "reader" {
  description = "Für das Büro"
  namespace   = "shop"
}

role "staff" {
  policies = ["reader"]
}

auth_method "office" {
  type                  = "OIDC"
  max_token_ttl         = "1d"
  oidc_discovery_url    = "https://id.example.org"
  oidc_client_id        = "steppe"
  oidc_client_secret    = variable("auth-method/office", "client_secret")
  allowed_redirect_uris = ["http://localhost:4649/oidc/callback"]

  claim_mappings = {
    "https://example.org/team" = "team"
  }
}

binding_rule "office" {
  bind_type = "role"
  bind_name = "${value.team}"
}

grant "web" {}

job "report" {
  namespace = "shop"
  start     = false
}

connect {
  bind_names = true
}

connect_name "db" {
  namespace = "shop"
}

intention "*" "db" {
  action = "deny"
}

public_addresses {
  addresses = ["cluster.example.org:4646"]
}

floating_address "192.0.2.80" {}

ingress {
  email = "ann@example.org"
}

channel {
  policy = "rollout"

  key = <<EOT
-----BEGIN CERTIFICATE-----
MIIB
-----END CERTIFICATE-----
EOT

  rollout {
    canaries        = 0
    window          = "0 2 * * *"
    window_duration = "3h"
    bandwidth       = "10MiB"
  }
}

netboot {
  images   = ["1.10"]
  networks = ["192.0.2.0/24"]
}

netboot_machine "02:00:5e:10:00:01" {
  action = "allow"
}

power "m1" {
  redfish  = "https://192.0.2.9"
  user     = "admin"
  password = variable("power/m1", "password", "ops")
}

backup {
  target          = "/mnt/backups"
  keep_monthly    = 0
  verify_interval = "30d"
}

snapshot_schedule {
  target = "/mnt/snapshots"
}

notify "phone" {
  type = "ntfy"
  url  = variable("notify/phone", "url")

  headers {
    Authorization = variable("notify/phone", "authorization")
    Priority      = "high"
  }
}
