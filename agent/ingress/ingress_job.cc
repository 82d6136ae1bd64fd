#include "agent/ingress/ingress_job.h"

#include <algorithm>
#include <format>

#include "agent/ingress/caddy_templates.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::ingress {
namespace {

// `ingress enable` takes a job that differs from this text for the owner's edit. When kJobRest changes after a release,
// add the released one to kEarlierRests.
constexpr std::string_view kJobHead =
    R"(# Serves HTTPS for the services whose tags ask for a name. `steppe ingress enable -print` prints this file.
job "ingress" {
  namespace = "steppe"
  priority  = 80

  meta {
)";

constexpr std::string_view kJobRest = R"hcl(
  group "ingress" {
    network {
      port "http" { static = 80 }
      port "https" { static = 443 }
    }

    update { min_healthy_time = "2s" }

    restart {
      attempts = 5
      interval = "1m"
      delay    = "5s"
      mode     = "delay"
    }

    service {
      name     = "steppe-ingress"
      provider = "nomad"
      port     = "https"

      check {
        type     = "tcp"
        port     = "http"
        interval = "10s"
        timeout  = "5s"
      }
    }

    task "caddy" {
      driver       = "docker"
      kill_timeout = "15s"

      config {
        image = "${NOMAD_META_image}"
        args  = ["/bin/sh", "/local/caddy.sh", "start"]
        ports = ["http", "https"]

        # Connections that wait to be accepted survive a reload.
        sysctl = { "net.ipv4.tcp_migrate_req" = "1" }

        # The certificates, their keys and the ACME account.
        mount {
          type   = "volume"
          source = "ingress"
          target = "/data"
        }
      }

      # Caddy saves there each configuration that it has taken.
      env { XDG_CONFIG_HOME = "/data/config" }

      resources {
        cpu    = 200
        memory = 256
      }

      template {
        destination = "local/acme-ca.pem"
        data        = "{{ env \"NOMAD_META_acme_ca\" }}"
      }
)hcl";

std::string job_rest() { return std::format("{}{}    }}\n  }}\n}}\n", kJobRest, caddy_templates()); }

// The size and the CRC-32C of kJobRest in release 0.2.0.
constexpr std::pair<size_t, uint32_t> kEarlierRests[] = {{3623, 0x580b84b8}};

// Settings pass through HCL and a Caddyfile unquoted.
bool is_plain(std::string_view text, std::string_view white_space) {
  return std::ranges::all_of(text, [&](unsigned char c) {
    return white_space.contains(static_cast<char>(c)) ||
           (c > ' ' && c <= '~' && !std::string_view("\"\\{}`#").contains(static_cast<char>(c)));
  });
}

Result<> check_settings(const JobSettings& settings) {
  if (!settings.acme_ca.empty() &&
      (!settings.acme_ca.contains("-----BEGIN CERTIFICATE-----") || settings.acme_ca.contains("PRIVATE KEY")))
    return {Code::kInvalid, "the ACME server's authority must be a PEM file with certificates and no key"};

  for (const JobSettings::Key& key : kSettingKeys) {
    if (!is_plain(settings.*key.member, key.member == &JobSettings::acme_ca ? " \r\n" : ""))
      return {Code::kInvalid, std::format("{} must be ASCII without spaces, quotes or braces", key.name)};
  }

  if (settings.image.empty()) return {Code::kInvalid, "the image must have a name"};
  if (!settings.acme_directory.starts_with("https://"))
    return {Code::kInvalid, "the ACME directory must be a URL that begins with https://"};
  if (!settings.email.empty() && !settings.email.contains('@'))
    return {Code::kInvalid, std::format("\"{}\" is no e-mail address", settings.email)};
  return {};
}

}  // namespace

Result<> change_setting(JobSettings& settings, std::string_view name, std::string value) {
  const auto* const key = std::ranges::find(kSettingKeys, name, &JobSettings::Key::name);
  if (key == std::end(kSettingKeys)) return {Code::kInvalid, std::format("the ingress has no setting \"{}\"", name)};

  // Tools write a description before a certificate.
  const size_t certificate = value.find("-----BEGIN");
  if (key->member == &JobSettings::acme_ca && certificate != std::string::npos) value.erase(0, certificate);

  settings.*key->member = value.empty() ? JobSettings().*key->member : std::move(value);
  return {};
}

Result<std::string> job_text(const JobSettings& settings) {
  STEPPE_TRY_VOID(check_settings(settings));

  std::string out(kJobHead);
  for (const JobSettings::Key& key : kSettingKeys) {
    if ((settings.*key.member).empty()) continue;
    out += std::format("    {:14} = ", key.name);
    json::append_quoted(&out, settings.*key.member);
    out += "\n";
  }
  out += "  }\n";

  // A constraint would forbid a failover.
  if (!settings.node.empty()) {
    out += std::format(
        "\n  affinity {{\n    attribute = \"${{node.unique.name}}\"\n    value     = \"{}\"\n    weight    = 100\n  "
        "}}\n",
        settings.node);
  }
  return out + job_rest();
}

bool is_shipped_text(std::string_view text, const JobSettings& settings) {
  const Result<std::string> current = job_text(settings);
  if (!current.ok()) return false;

  const std::string_view head = std::string_view(*current).substr(0, current->size() - job_rest().size());
  if (!text.starts_with(head)) return false;

  const std::string_view rest = text.substr(head.size());
  return rest == job_rest() || std::ranges::contains(kEarlierRests, std::pair(rest.size(), crc32c(as_bytes(rest))));
}

}  // namespace steppe::ingress
