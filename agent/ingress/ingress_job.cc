#include "agent/ingress/ingress_job.h"

#include <algorithm>
#include <format>

#include "agent/ingress/caddy_templates.h"
#include "init/base/bytes.h"
#include "init/base/text.h"
#include "init/json/writer.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::ingress {
namespace {

// A file has its settings in its meta, and there also a checksum of all its other lines. Any release can therefore tell
// whether the owner has edited it.
constexpr std::string_view kChecksumKey = "file_checksum", kEndOfMeta = "\n  }\n";

constexpr std::string_view kJobHead =
    R"(# Serves HTTPS for the services whose tags ask for a name. `steppe ingress enable -print` prints this file.
job "ingress" {
  namespace = "steppe"
  priority  = 80

  meta {
)";

constexpr std::string_view kJobRest = R"hcl(      port "http" { static = 80 }
      port "https" { static = 443 }
    }

    update { min_healthy_time = "2s" }
    migrate { min_healthy_time = "2s" }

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
)hcl";

// A successor takes a floating address when its check passes, so that must wait for the certificates.
constexpr std::string_view kListensCheck = "        type     = \"tcp\"";
constexpr std::string_view kReadyCheck = "        type     = \"http\"\n        path     = \"/.steppe-ready\"";

constexpr std::string_view kJobAfterCheck = R"hcl(
        port     = "http"
        interval = "1s"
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

        # A reload of thousands of routes takes much more than is reserved.
        memory_hard_limit = 1024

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

        # The Caddyfile of all routes that the limits allow, and the one that replaces it.
        secrets = 24
      }

      template {
        destination = "local/acme-ca.pem"
        data        = "{{ env \"NOMAD_META_acme_ca\" }}"
      }
)hcl";

std::string job_rest(const JobSettings& settings) {
  const std::string_view check = settings.floating_address.empty() ? kListensCheck : kReadyCheck;
  return std::format("{}{}{}{}    }}\n  }}\n}}\n", kJobRest, check, kJobAfterCheck, caddy_templates());
}

// The file that release 0.2.0 stored has no checksum. These are the size and the CRC-32C of what follows its affinity.
constexpr std::pair<size_t, uint32_t> kRestWithoutChecksum{3623, 0x580b84b8};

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
  if (!settings.floating_address.empty() && !kernel::IpAddress::parse(settings.floating_address).ok())
    return {Code::kInvalid, std::format("\"{}\" is no IP address", settings.floating_address)};
  if (!settings.all_addresses.empty() && settings.all_addresses != "on")
    return {Code::kInvalid, "all_addresses must be \"on\" or empty"};
  if (!settings.rotate_root.empty() && settings.rotate_root != "on")
    return {Code::kInvalid, "rotate_root must be \"on\" or empty"};
  return {};
}

std::string meta_line(std::string_view key, std::string_view value) {
  std::string line = std::format("    {:14} = ", key);
  json::append_quoted(&line, value);
  return line + "\n";
}

std::string job_head(const JobSettings& settings) {
  std::string out(kJobHead);
  for (const JobSettings::Key& key : kSettingKeys) {
    if (!(settings.*key.member).empty()) out += meta_line(key.name, settings.*key.member);
  }
  out += "  }\n";

  // A constraint would forbid a failover.
  if (settings.node.empty()) return out;
  return out + "\n  affinity {\n    attribute = \"${node.unique.name}\"\n    value     = \"" + settings.node +
         "\"\n    weight    = 100\n  }\n";
}

// Ends inside the group's network block.
std::string group_head(const JobSettings& settings) {
  const bool has_bridge = !settings.all_addresses.empty();
  std::string out = "\n  group \"ingress\" {\n    meta {\n";
  const auto add = [&](const job_settings::Setting& setting, std::string_view value) {
    out += std::format("      {:20} = \"{}\"\n", setting.key, value);
  };

  add(job_settings::kOffline, "on");
  if (has_bridge) add(job_settings::kIpv6, "on");
  if (!settings.floating_address.empty()) {
    add(job_settings::kAddress, settings.floating_address);
    add(job_settings::kFailover, "overlap");
    add(job_settings::kStandbyPause, "5s");  // On a slow node, a late answer is better than no copy.
  }
  return out + "    }\n\n    network {\n" + (has_bridge ? "      mode = \"bridge\"\n" : "");
}

std::string checksum_line(std::string_view text) {
  const size_t end = std::min(text.find(kEndOfMeta), text.size());
  std::string covered;
  for (const std::string_view line : split(text.substr(0, end), '\n')) {
    const std::string_view key = trim(line.substr(0, line.find('=')));
    if (key != kChecksumKey && !std::ranges::contains(kSettingKeys, key, &JobSettings::Key::name))
      covered += std::format("{}\n", line);
  }

  covered += text.substr(end);
  return meta_line(kChecksumKey, std::format("{:08x}", crc32c(as_bytes(covered))));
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

  std::string text = job_head(settings) + group_head(settings) + job_rest(settings);
  text.insert(text.find(kEndOfMeta) + 1, checksum_line(text));
  return text;
}

bool is_shipped_text(std::string_view text, const JobSettings& settings) {
  if (text.contains(checksum_line(text))) return true;

  const std::string head = job_head(settings);
  if (!text.starts_with(head)) return false;
  const std::string_view rest = text.substr(head.size());
  return std::pair(rest.size(), crc32c(as_bytes(rest))) == kRestWithoutChecksum;
}

}  // namespace steppe::ingress
