# A WireGuard server on port 51820. Its peer, 10.13.13.2, reaches what the node reaches. Keys are in the variable nomad/jobs/wireguard.
job "wireguard" {
  group "wireguard" {
    network {
      port "vpn" { static = 51820 }
    }

    task "wireguard" {
      driver = "docker"

      config {
        image      = "linuxserver/wireguard:latest" # any image with wg, ip and iptables
        entrypoint = ["sh", "/local/start"]
        ports      = ["vpn"]
        cap_add    = ["net_admin"]
        init       = true
        sysctl     = { "net.ipv4.ip_forward" = "1" }
      }

      template {
        data        = <<-CONF
          {{ with nomadVar "nomad/jobs/wireguard" -}}
          [Interface]
          ListenPort = 51820
          PrivateKey = {{ .key }}

          [Peer]
          PublicKey = {{ .peer }}
          AllowedIPs = 10.13.13.2/32
          {{- end }}
        CONF
        destination = "secrets/wg0.conf"
      }

      template {
        data        = <<-SH
          set -e
          ip link delete wg0 2>/dev/null || true
          ip link add wg0 type wireguard
          wg setconf wg0 /secrets/wg0.conf
          ip address add 10.13.13.1/24 dev wg0
          ip link set wg0 up
          iptables -t nat -F POSTROUTING
          iptables -t nat -A POSTROUTING -s 10.13.13.0/24 -j MASQUERADE
          exec sleep 2147483647
        SH
        destination = "local/start"
      }
    }
  }
}
