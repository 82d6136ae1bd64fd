#include "agent/ingress/caddy_templates.h"

#include <string_view>

#include "agent/ingress/ingress_job.h"

namespace steppe::ingress {
namespace {

constexpr std::string_view kCaddyTemplates = R"hcl(
      # A root that can certify only private names. Caddy's volume keeps the one that it has.
      template {
        destination = "secrets/root.crt"
        change_mode = "noop"
        data        = "{{ with nomadVar \"nomad/jobs/ingress\" }}{{ with .root }}{{ .Value }}{{ end }}{{ end }}"
      }

      template {
        destination = "secrets/root.key"
        change_mode = "noop"
        data        = "{{ with nomadVar \"nomad/jobs/ingress\" }}{{ with .root_key }}{{ .Value }}{{ end }}{{ end }}"
      }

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

          authority=/data/caddy/pki/authorities/local
          takes_root() {
            [ -s /secrets/root.key ] && [ ! -e $authority/by-steppe ] &&
              { [ ! -e $authority/root.crt ] || [ -n "$NOMAD_META_rotate_root" ]; }
          }
          if [ "$1" = start ] && takes_root; then
            (
              set -e
              umask 077
              mkdir -p $authority.new
              for name in root.crt root.key; do cat /secrets/$name >$authority.new/$name; done
              : >$authority.new/by-steppe
              sync $authority.new/*
              rm -rf $authority /data/caddy/certificates/local
              mv $authority.new $authority
            )
          fi

          # No constraint can allow all names without a dot, so those have an authority of their own.
          export PRIVATE_ISSUER="Caddy Local Authority - ECC Intermediate" DOTLESS_AUTHORITY=local
          [ ! -e $authority/by-steppe ] || export PRIVATE_ISSUER="Steppe Private Intermediate" DOTLESS_AUTHORITY=dotless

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
            pki {
              ca local {
                intermediate_cn "{$PRIVATE_ISSUER}"
              }
              ca dotless
            }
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
          {{- $inside := "PRIVATE_RANGES" }}{{ with .node_networks }}{{ $inside = print $inside " " .Value }}{{ end }}
          # Caddy copies its whole file for each import, so a short list is repeated instead.
          (private_name) {
            @outside not remote_ip {{ $inside }}
          }
          {{ range $site := .sites.Value | parseJSON }}
          https://{{ .Host }} {
            {{- if index . "Dotless" }}
            tls {
              issuer internal {
                ca {$DOTLESS_AUTHORITY}
              }
            }
            {{- else if .Private }}
            tls internal
            {{- end }}
            {{- if and .Private (gt (len $inside) 400) }}
            import private_name
            {{- else if .Private }}
            @outside not remote_ip {{ $inside }}
            {{- end }}
            {{- if index . "Device" }}
            handle_errors {
              @offline vars {http.error.status_code} 502 503 504
              respond @offline "This device is offline, or its program does not answer. Try again later." 503
            }
            {{- end }}
            route {
              {{- range .Routes }}
              route {{ .Path }}* {
                {{- if and $site.Private (not (index . "Public")) }}
                respond @outside "This name answers only private addresses" 403
                {{- end }}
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
                  lb_try_duration {{ if index $site "Device" }}1s{{ else }}10s{{ end }}
                  {$KEEP_STREAMS}
                }
                {{- else if index $site "Device" }}
                error 503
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

std::string caddy_templates() {
  constexpr std::string_view kPlaceholder = "PRIVATE_RANGES";
  std::string text(kCaddyTemplates);
  return text.replace(text.find(kPlaceholder), kPlaceholder.size(), kPrivateRanges);
}

}  // namespace steppe::ingress
