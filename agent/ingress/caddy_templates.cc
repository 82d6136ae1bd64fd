#include "agent/ingress/caddy_templates.h"

namespace steppe::ingress {
namespace {

constexpr std::string_view kCaddyTemplates = R"hcl(
      # The leader reads the reports in the task's log. A route is served once a file that has it is loaded.
      template {
        destination = "local/caddy.sh"

        data = <<-SCRIPT
          file=/secrets/Caddyfile

          # The index is read first, since the node may write a newer file at any moment.
          while read -r line; do
            case $line in "# Routes of index "*) for index in $line; do :; done; break ;; esac
          done <$file

          # WebSockets outlast a reload, in a Caddy that has the option.
          case $(caddy version) in
            v2.[0-6].* | 2.[0-6].*) ;;
            v[0-9]* | [0-9]*) export KEEP_STREAMS="stream_close_delay 720h" ;;
          esac

          try() { output=$(caddy $1 --config $file --adapter caddyfile 2>&1); }
          report() { printf 'Caddyfile report: %s %s %s\n' "$1" "$index" "$2" >>/proc/1/fd/2; }
          refused() {
            printf '%s\n' "$output" | { while read -r line; do last=$line; done; report refused "$last"; }
          }

          if [ "$1" = start ]; then
            if try validate; then report loaded; else refused; resume=--resume; fi

            # Caddy listens before it has read its certificates, and saves its configuration after that.
            saved=$XDG_CONFIG_HOME/caddy/autosave.json
            rm -f /secrets/ready
            touch -c -t 200001010000 $saved
            touch -t 200101010000 /secrets/epoch
            {
              for _ in $(seq 300); do [ $saved -nt /secrets/epoch ] && break; sleep 0.2; done
              : >/secrets/ready
            } &
            exec caddy run $resume --config $file --adapter caddyfile
          fi

          # Caddy may still be starting.
          for pause in 1 2 3 4 5 6 7 8; do
            if try reload; then report loaded; exit 0; fi
            case $output in *admin.sock*) sleep $pause ;; *) break ;; esac
          done
          refused
          exit 1
        SCRIPT
      }

      template {
        destination = "secrets/Caddyfile"
        splay       = "0s"
        change_mode = "script"

        change_script {
          command = "/bin/sh"
          args    = ["/local/caddy.sh", "reload"]
          timeout = "2m"
        }

        data = <<-CADDYFILE
          {
            # Only this task has the socket.
            admin unix//secrets/admin.sock
            storage file_system /data/caddy
            skip_install_trust
            grace_period 10s
            acme_ca {{ env "NOMAD_META_acme_directory" }}
            {{ if env "NOMAD_META_acme_ca" }}acme_ca_root /local/acme-ca.pem{{ end }}
            {{ with env "NOMAD_META_email" }}email {{ . }}{{ end }}
          }

          :80 {
            @ready {
              path /.steppe-ready
              file {
                root /secrets
                try_files /ready
              }
            }
            respond @ready 200
            respond "No service has this name" 404
          }
          {{ with nomadVar "nomad/jobs/ingress" }}
          # Routes of index {{ .sites.Metadata.ModifyIndex }}
          {{ range .sites.Value | parseJSON }}
          https://{{ .Host }} {
            {{ if .Private }}tls internal{{ end }}
            route {
              {{- range .Routes }}
              route {{ .Path }}* {
                {{- if .Logins }}
                basicauth {
                  {{- range .Logins }}
                  {{ .User }} {{ .Hash }}
                  {{- end }}
                }
                {{- end }}
                {{- range index . "StripPatterns" }}
                # The first two resolve dots and doubled slashes, as matching has.
                uri strip_prefix /
                uri path_regexp ^/? /
                uri path_regexp {{ . }} /
                {{- else }}{{ range .StripPrefixes }}
                uri strip_prefix {{ . }}
                {{- end }}{{ end }}
                {{- if .Compress }}
                encode zstd gzip
                {{- end }}
                {{- if .Closed }}
                respond "This route is not served: see steppe ingress status" 403
                {{- else if or .Lookup .Upstreams }}
                reverse_proxy {{ range .Upstreams }}{{ . }} {{ end }}{
                  {{- if .Lookup }}
                  dynamic srv {{ .Lookup }} {
                    refresh 1s
                  }
                  {{- end }}
                  lb_try_duration 10s
                  {$KEEP_STREAMS}
                }
                {{- else }}
                respond "The service has no healthy instance" 503
                {{- end }}
              }
              {{- end }}
              respond "No service has this path" 404
            }
          }
          {{ end }}{{ end }}
        CADDYFILE
      }
)hcl";

}  // namespace

std::string_view caddy_templates() { return kCaddyTemplates; }

}  // namespace steppe::ingress
