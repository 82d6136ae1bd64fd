# Sourced by the tests of services, in place of lib/container.sh.
. /src/tests/integration/lib/container.sh
consul_api=http://127.0.0.1:8500

# dig ARGUMENT...: asks the node's port 8600, or $dns_port.
dig() { command dig +time=3 +tries=1 -p "${dns_port:-8600}" @127.0.0.1 "$@"; }
status_code() { curl -s -m 20 -o /dev/null -w '%{http_code}\n' "$@"; }
healthy_instances() { get "$consul_api/v1/health/service/$1?passing" | jq length; }
deployment_of() { get "$STEPPE_ADDR/v1/job/$1/deployment" | jq -r '"version \(.JobVersion) \(.Status)"'; }

# web NAME [SERVICE-KEYS [GROUP-KEYS]]: a container that serves /local, which is healthy while /local/ok is there.
web() {
  cat >"$work/$1.hcl" <<HCL
job "$1" {
  group "g" {
    network {
      port "http" { to = 80 }
    }
    service {
      name = "$1"
      port = "http"
      check {
        name     = "ok"
        type     = "http"
        path     = "/ok"
        interval = "1s"
        timeout  = "5s"
      }
      ${2:-}
    }
    update { min_healthy_time = "100ms" }
    ${3:-}
    task "t" {
      driver = "docker"
      config {
        image = "busybox:1"
        args  = ["httpd", "-f", "-h", "/local"]
        ports = ["http"]
        init  = true
      }
      template {
        data        = "hello from $1"
        destination = "local/ok"
      }
    }
  }
}
HCL
  steppe job run -detach "$work/$1.hcl" >"$work/$1.out" 2>&1 || { bad "$1 is accepted"; cat "$work/$1.out"; }
}
# template TEXT: the block that renders it to local/out, and again at each change.
template() { printf 'template {\n data = %s\n destination = "local/out"\n change_mode = "noop"\n}\n' "$(jq -n --arg text "$1" '$text')"; }
rendered() { steppe alloc fs "$(alloc_of "$1")" t/local/out; }
