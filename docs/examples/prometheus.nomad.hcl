# Prometheus on port 9090. It scrapes every agent, and each service of the consul provider that has the tag "metrics".
#
#   steppe var put nomad/jobs/prometheus ca="$(steppe cluster ca show)"
#   echo 'agent { policy = "read" }' | steppe acl policy apply -namespace default -job prometheus metrics -
job "prometheus" {
  group "prometheus" {
    network {
      port "http" { static = 9090 }
    }

    task "prometheus" {
      driver = "docker"

      # This gives the task a CONSUL_HTTP_TOKEN, which Prometheus reads.
      consul {}

      # With this token it gets Steppe's own series.
      identity { file = true }

      config {
        image        = "prom/prometheus:latest"
        network_mode = "host"
        args         = ["--config.file=/local/prometheus.yml", "--storage.tsdb.path=/prometheus"]

        mount {
          type   = "volume"
          source = "prometheus"
          target = "/prometheus"
        }
      }

      template {
        destination = "local/ca.pem"
        data        = "{{ with nomadVar \"nomad/jobs/prometheus\" }}{{ .ca }}{{ end }}"
      }

      template {
        destination = "local/prometheus.yml"
        data        = <<-EOT
          global: { scrape_interval: 15s }
          scrape_configs:
            - job_name: steppe
              scheme: https
              tls_config: { ca_file: /local/ca.pem }
              authorization: { credentials_file: /secrets/nomad_token }
              metrics_path: /v1/metrics
              params: { format: [prometheus] }
              consul_sd_configs:
                - { server: "127.0.0.1:8500", services: [nomad, nomad-client], tags: [http] }
            - job_name: services
              consul_sd_configs:
                - { server: "127.0.0.1:8500", tags: [metrics] }
              relabel_configs:
                - { source_labels: [__meta_consul_service], target_label: job }
        EOT
      }

      resources { memory = 512 }
    }
  }
}
