#include "agent/fetch/registry/endpoints.h"

#include <format>

#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::registry {

bool is_loopback(std::string_view host) {
  const std::string_view name = host.substr(0, host.find(':'));
  return name == "localhost" || host.starts_with("[::1]") ||
         (name.starts_with("127.") && name.find_first_not_of("0123456789.") == std::string_view::npos);
}

std::vector<Endpoint> list_endpoints(const drivers::RegistryOptions& options, const Reference& name,
                                     Verification verification) {
  std::vector<Endpoint> out;
  for (const std::string& mirror : options.mirrors) {
    const std::string url = mirror + "/";
    const size_t path = url.find('/', url.find("://") + 3), api = url.find("/v2/", path);
    const auto add = [&](size_t base_end, size_t prefix) {
      out.push_back({.url = url.substr(0, base_end),
                     .repository = url.substr(prefix) + name.repository,
                     .mirror = true,
                     .mirrored_host = name.host});
    };

    if (api != std::string::npos) {
      add(api, api + 4);
      continue;
    }
    add(mirror.size(), url.size());
    if (path != mirror.size()) add(path, path + 1);
  }
  if (options.mirrors_only) return out;

  const std::string& host = name.host;
  if (!options.plain_http)
    out.push_back({"https://" + (host == "docker.io" ? "registry-1.docker.io" : host), name.repository});
  // Docker takes every registry on loopback for an insecure one, and so does podman any with tls_verify = false.
  if (options.plain_http || is_loopback(host) || verification == Verification::kOffByJob)
    out.push_back({.url = "http://" + host, .repository = name.repository, .is_fallback = !options.plain_http});
  return out;
}

bool names_registry(std::string_view server_address, std::string_view host) {
  const std::string named = registry_host(server_address);
  if (host == "docker.io" && (named.ends_with(".docker.com") || named.ends_with(".docker.io"))) return true;
  return named == host || host.starts_with(named + ":") || named == std::format("{}:443", host);
}

Result<> read_certificates(const std::string& directory, Endpoint& endpoint) {
  const auto folder = kernel::Beneath::at(directory);
  if (!folder.ok()) return {};

  const auto read = [&](const std::string& name) {
    return kernel::read_host_file(directory + "/" + name, Bytes::mib(1));
  };
  STEPPE_TRY(const auto entries, folder->list("", 256));
  for (const auto& [name, type] : entries) {
    if (name.ends_with(".crt")) {
      STEPPE_TRY(const std::string authority, read(name));
      endpoint.authority += "\n" + authority;
    } else if (name.ends_with(".cert") && endpoint.certificate.empty()) {
      STEPPE_TRY(endpoint.certificate, read(name));
      STEPPE_TRY(std::string key, read(name.substr(0, name.rfind('.')) + ".key").wrap("the key of " + name));
      endpoint.key = Secret(std::move(key));
    }
  }
  return {};
}

}  // namespace steppe::registry
