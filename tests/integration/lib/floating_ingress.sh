# An ingress on a floating address of lib/site.sh, two instances behind it, and a visitor.
# It needs Debian's caddy and pebble in /tmp/acme.
# shellcheck disable=SC2154 # the libraries set the variables
. /src/tests/integration/lib/content.sh
. /src/tests/integration/lib/keepers.sh
floating=10.96.0.100
site_name=www.example.org

# start_floating_ingress NODE
start_floating_ingress() {
  use_stand_in_docker
  start_authority
  point_names $floating $site_name
  must steppe namespace apply steppe
  expect_text "the ingress starts on a floating address" "Point your names to $floating" \
    enable_ingress "$1" -floating-address $floating
}

# run_pages [SHUTDOWN-DELAY]: the image is pushed, since guests have no mirror.
run_pages() {
  mkdir pages
  echo 'FROM busybox:1' >pages/Dockerfile
  must docker build --tag=pages:1 -- pages
  must steppe container image push pages:1
  must steppe job run -detach - <<HCL
job "pages" {
  constraint { distinct_hosts = true }
  group "g" {
    count          = 2
    shutdown_delay = "${1:-3s}"
    update { min_healthy_time = "1s" }
    migrate { min_healthy_time = "2s" }
    network {
      mode = "bridge"
      port "http" { to = 80 }
    }
    service {
      name = "pages"
      port = "http"
      tags = ["steppe.https=$site_name"]
      check {
        type     = "tcp"
        interval = "2s"
        timeout  = "30s"
      }
    }
    task "t" {
      driver      = "docker"
      kill_signal = "SIGKILL"
      config {
        image = "steppe.internal/pages:1"
        args  = ["sh", "-c", "mkdir -p /www; echo welcome >/www/index.html; exec httpd -f -h /www"]
      }
      resources { memory = 64 }
    }
  }
}
HCL
}

ingress_nodes() {
  query 'job/ingress/allocations?namespace=steppe' 'map(select(.ClientStatus == "running").NodeName) | join(" ")'
}
# Prints the node with the copy, unless a newer copy has been asked for.
copy_node() { query 'job/ingress/standby?namespace=steppe' '.Standbys[] | select(.Requests == .ServedRequests).NodeName'; }
# Prints "settled" when one ingress runs, its certificate has been seen and copied, and both instances are healthy.
site_state() {
  [ "$(query ingress '.Jobs[].Routes[].Probe.Certificate')" = valid ] && [ -n "$(copy_node)" ] &&
    [ "$(ingress_nodes | wc -w)" = 1 ] &&
    [ "$(query job/pages/allocations 'map(select(.ClientStatus == "running").DeploymentStatus.Healthy) == [true, true]')" = true ] &&
    visit $site_name -f -o /dev/null && echo settled
}
# Prints how many network cards answer for the address.
count_holders() { busybox arping -b -c 1 -w 1 -I lan $floating | grep -oE '\[[0-9a-f:]+\]' | sort -u | wc -l; }

# start_visitor [TIMEOUT [MOST-AT-ONCE]]
start_visitor() {
  : >visits
  python3 /src/tests/integration/programs/visitor.py $floating $site_name "$work/authority.pem" "${1:-30}" "${@:2}" >>visits &
  visitor=$!
  await test -s visits
}
failed_visits() { jq -s 'map(select(.error)) | length' visits; }
# stop_visitor EVENT: prints what the visitor has seen.
stop_visitor() {
  kill "$visitor"
  wait "$visitor"
  echo "$1: $(failed_visits) of $(wc -l <visits) requests failed, and the slowest answer took" \
    "$(jq -s 'map(select(.error | not) | .ended - .sent) | max * 1000 | round' visits) ms"
  jq -rs 'group_by(.sent / 10 | floor)[1:-1] | map(length) | select(length > 0) | "  \(min) to \(max) requests in 10 s"' visits
  jq -rs 'map(select(.error)) | group_by(.error)[] | "  \(length) from \(map(.sent) | min | todate): \(.[0].error)"' visits
}
