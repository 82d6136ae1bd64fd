# Sourced after lib/site_plain.sh by the tests of conditions: a receiver of notifications, and a service that can be broken.
# shellcheck disable=SC2154,SC2034 # variables are shared with the script that sources this
receiver=http://$gateway:8080
python3 /src/tests/integration/programs/post_receiver.py "$gateway" 8080 >"$work/posts" 2>"$work/receiver.log" &

# posts PATH FILTER: jq on the list of what has arrived there.
posts() { jq -cs --arg path "$1" "map(select(.path == \$path)) | $2" "$work/posts"; }
restart_status() { steppe operator api /v1/job/shop/rolling-restart | jq -r .Status; }
restart_counts() { steppe operator api /v1/job/shop/allocations | jq -c 'map(.TaskStates.web.Restarts)'; }

# Two instances, which pass their checks while $work/www/ready exists.
run_shop() {
  mkdir -p "$work/www"
  touch "$work/www/ready"
  expect "a service is deployed" steppe job run - <<HCL
job "shop" {
  update { min_healthy_time = "200ms" }
  group "web" {
    count = 2
    network {
      port "http" {}
    }
    service {
      name     = "shop"
      port     = "http"
      provider = "nomad"
      check {
        type     = "http"
        path     = "/ready"
        interval = "1s"
        timeout  = "5s"
      }
    }
    task "web" {
      driver = "raw_exec"
      config {
        command = "busybox"
        args    = ["httpd", "-f", "-p", "\${NOMAD_ADDR_http}", "-h", "$work/www"]
      }
    }
  }
}
HCL
}
