# The first tier: HAProxy, which is restarted whenever its list of instances changes.
job "proxy" {
  constraint {
    attribute = "${node.unique.name}"
    value     = "c1"
  }
  update { min_healthy_time = "100ms" }

  group "g" {
    network {
      mode = "bridge"
      port "http" { static = 8080 }
    }

    task "t" {
      driver = "exec"
      config {
        command = "/usr/sbin/haproxy"
        args    = ["-f", "/local/out"]
      }
      template {
        destination = "local/out"
        splay       = "1ms"
        data        = <<-TEXT
          global
            maxconn 100
          listen app
            bind :8080
            retries 0
            timeout connect 20s
            timeout client 30s
            timeout server 30s
          {{- range service "app" }}
            server app{{ .Port }} {{ .Address }}:{{ .Port }}
          {{- end }}
        TEXT
      }
    }
  }
}
