# HAProxy on port 8080 of every node, in front of the healthy instances of the service "shop".
job "haproxy" {
  type = "system"

  group "haproxy" {
    network {
      port "http" { static = 8080 }
    }

    task "haproxy" {
      driver = "docker"

      config {
        image        = "haproxy:3.0"
        args         = ["haproxy", "-f", "/local/haproxy.cfg"]
        network_mode = "host"
      }

      template {
        data          = <<-CFG
          global
            maxconn 1000
          defaults
            mode http
            timeout connect 5s
            timeout client 1m
            timeout server 1m
          listen shop
            bind :8080
          {{- range $i, $s := service "shop" }}
            server shop{{ $i }} {{ $s.Address }}:{{ $s.Port }}
          {{- end }}
        CFG
        destination   = "local/haproxy.cfg"
        change_mode   = "signal"
        change_signal = "SIGUSR2"
        splay         = "0s" # the default, up to 5s, would use up the shutdown_delay of the instances
      }
    }
  }
}
