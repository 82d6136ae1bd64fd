#include "agent/config/client_options.h"

#include <format>

#include "init/base/text.h"

namespace steppe::config {
namespace {

ClientOptions::Names listed(std::string_view list) {
  ClientOptions::Names out;
  for (std::string_view name : split(list, ',')) {
    if (!trim(name).empty()) out.emplace(trim(name));
  }
  return out;
}

std::string current_name(std::string key) {
  for (const auto& [old, now] : {std::pair(".whitelist", ".allowlist"), std::pair(".blacklist", ".denylist")}) {
    if (key.ends_with(old)) return key.substr(0, key.size() - std::string_view(old).size()) + now;
  }
  return key;
}

}  // namespace

ClientOptions read_client_options(const TextMap& options) {
  ClientOptions out;
  const auto flag = [&out](const std::string& key, std::string_view value) {
    const bool yes = value == "1" || value == "true";
    if (!yes && value != "0" && value != "false" && !value.empty()) out.unknown.push_back(std::format("{} = \"{}\"", key, value));
    return yes;
  };
  for (const auto& [written, value] : options) {
    const std::string key = current_name(written);
    if (key == "driver.raw_exec.enable") out.raw_exec = flag(written, value);
    else if (key == "driver.allowlist") out.allowed_drivers = listed(value);
    else if (key == "driver.denylist") out.denied_drivers = listed(value);
    else if (key == "user.denylist") out.denied_users = listed(value);
    else if (key == "user.checked_drivers") out.checked_drivers = listed(value);
    else if (key == "env.denylist") out.denied_env = listed(value);
    else if (key == "env.allowlist") out.allowed_env = listed(value);
    else if (key == "port.allowlist") out.allowed_ports = value;
    else if (key == "ephemeral_disk.enforce") out.hold_to_disk = flag(written, value);
    else out.unknown.push_back(written);
  }
  // As Nomad has it, an empty list allows all.
  if (out.allowed_drivers && out.allowed_drivers->empty()) out.allowed_drivers.reset();
  return out;
}

}  // namespace steppe::config
