#include "agent/config/judge.h"

#include <algorithm>
#include <format>

#include "drivers/api/container_options.h"
#include "drivers/api/device_options.h"
#include "drivers/api/plugin_options.h"
#include "init/base/byte_size.h"
#include "init/base/log.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::config {
namespace {

constexpr std::string_view kDirectories[] = {"data_dir", "plugin_dir", "server.data_dir", "client.state_dir",
                                             "client.alloc_dir"};
constexpr std::string_view kSizes[] = {"client.artifact.http_max_size", "client.artifact.decompression_size_limit",
                                       "server.job_max_source_size"};
constexpr std::string_view kTlsVersions[] = {"", "tls10", "tls11", "tls12", "tls13"};

}  // namespace

Result<> judge_text(std::string_view path, std::string_view value) {
  if (std::ranges::contains(kDirectories, path) && !value.empty() && !value.starts_with('/')) {
    return Error(Code::kInvalid, std::format("{} must be given as an absolute path: got {}", path, value));
  }
  if (path == "log_level" && !log::parse_level(value).ok() && lower(value) != "off") {
    return Error(Code::kInvalid,
                 std::format("log_level \"{}\" is unknown: expected TRACE, DEBUG, INFO, WARN, ERROR or OFF", value));
  }
  if (path == "machine_api" && value != "open" && value != "closed") {
    return Error(Code::kInvalid, std::format("machine_api \"{}\" is unknown: expected open or closed", value));
  }
  if (path == "service_catalog.mode" && value != "auto" && value != "built-in" && value != "consul") {
    return Error(Code::kInvalid, std::format("{} \"{}\" is unknown: expected auto, built-in or consul", path, value));
  }
  if (path == "service_catalog.bind_address") STEPPE_TRY_VOID(kernel::IpAddress::parse(value).wrap(std::string(path)));
  if (path == "server.identity_algorithm" && value != "EdDSA" && value != "RS256") {
    return Error(Code::kInvalid, std::format("{} \"{}\" is unknown: expected EdDSA or RS256", path, value));
  }
  if (path == "tls.tls_min_version" && !std::ranges::contains(kTlsVersions, value)) {
    return Error(Code::kInvalid, std::format("{} \"{}\" is unknown: expected tls12 or tls13", path, value));
  }
  if (path == "datacenter" && value.find_first_of("*?[]") != std::string_view::npos) {
    return Error(Code::kInvalid, "datacenter must not contain a wildcard");
  }
  if (std::ranges::contains(kSizes, path)) STEPPE_TRY_VOID(parse_byte_size(value).wrap(std::string(path)));
  return {};
}

Result<> judge_plugin(std::string_view plugin, const drivers::ConfigMap& config) {
  if (drivers::is_container_plugin(plugin)) STEPPE_TRY_VOID(drivers::ContainerOptions::parse(config));
  if (plugin == "devices") STEPPE_TRY_VOID(drivers::DeviceOptions::parse(config));
  if (drivers::is_nvidia_plugin(plugin)) STEPPE_TRY_VOID(drivers::DeviceOptions().add_nvidia_plugin(config));
  if (plugin == "exec") STEPPE_TRY_VOID(drivers::ExecOptions::parse(config));
  if (plugin == "java") STEPPE_TRY_VOID(drivers::java_options(config, {}));
  if (plugin == "qemu") STEPPE_TRY_VOID(drivers::QemuOptions::parse(config));
  if (plugin == "raw_exec") STEPPE_TRY_VOID(drivers::RawExecOptions::parse(config));
  return {};
}

Result<> judge_container_keys(const AgentConfig& config, std::vector<std::string>& ignored) {
  for (const auto& [name, plugin] : config.plugins) {
    if (!drivers::is_container_plugin(name)) continue;

    STEPPE_TRY(const auto options, drivers::ContainerOptions::parse(plugin.config));
    if (!options.unknown.empty())
      return {Code::kInvalid,
              std::format("plugin \"{}\": unknown key in config: {}", name, join(options.unknown, ", "))};
    for (const std::string& key : options.not_acted_on)
      ignored.push_back(std::format("plugin.{}.config.{}", name, key));
  }
  return {};
}

}  // namespace steppe::config
