#include "agent/main/task_environment.h"

#include <algorithm>

#include "agent/config/variable_secrets.h"
#include "init/base/text.h"

namespace steppe::agent {
namespace {

constexpr std::string_view kHarmlessVariables[] = {
    // The account, the locale and search paths.
    "HOME", "HOSTNAME", "LOGNAME", "SHELL", "TERM", "TMPDIR", "USER", "LANG", "LANGUAGE", "LC_*", "TZ", "TZDIR", "PATH",
    "LD_LIBRARY_PATH", "JAVA_HOME", "*_VISIBLE_DEVICES",
    // Addresses, and the authorities to trust.
    "HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY", "ALL_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "ftp_proxy",
    "all_proxy", "no_proxy", "STEPPE_ADDR", "NOMAD_ADDR", "CONSUL_HTTP_ADDR", "VAULT_ADDR", "SSL_CERT_DIR",
    "SSL_CERT_FILE", "*_CACERT", "*_CA_BUNDLE", "NODE_EXTRA_CA_CERTS", "HF_ENDPOINT"};

bool matches_any_pattern(const auto& patterns, std::string_view name) {
  return std::ranges::any_of(patterns, [&](std::string_view pattern) { return glob_match(pattern, name); });
}

bool passes_by_default(const Settings& settings, std::string_view name) {
  if (settings.acl.enabled) return matches_any_pattern(kHarmlessVariables, name) && !config::names_credential(name);
  return settings.options.denied_env || !config::names_credential(name);
}

}  // namespace

TaskEnvironment task_environment(const Settings& settings) {
  const config::ClientOptions& options = settings.options;
  const client::EnvMap not_denied = client::filter_host_env(settings.environment, options.denied_env);
  const client::EnvMap allowable =
      client::filter_host_env(settings.environment, options.denied_env.value_or(config::ClientOptions::Names()));

  TaskEnvironment out;
  for (const auto& [name, value] : allowable) {
    const bool denied = !not_denied.contains(name);
    if (denied ? options.allowed_env.contains(name) : matches_any_pattern(options.allowed_env, name)) {
      out.variables[name] = value;
    } else if (denied || !passes_by_default(settings, name)) {
      out.withheld.push_back(name);
    } else {
      out.variables[name] = config::without_url_credentials(name, value);
      if (out.variables[name] != value) out.withheld.push_back(name);
    }
  }
  return out;
}

}  // namespace steppe::agent
