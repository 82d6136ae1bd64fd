#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/config/agent_config.h"

namespace steppe::config {

// client { options { ... } }: the words in which older configurations say who may run what. Names in a list are separated by
// commas; "whitelist" and "blacklist" are read as "allowlist" and "denylist".
struct ClientOptions {
  using Names = std::set<std::string, std::less<>>;

  bool raw_exec = false;                // driver.raw_exec.enable
  std::optional<Names> allowed_drivers; // driver.allowlist; absent: all
  Names denied_drivers;                 // driver.denylist
  // user.denylist, of the tasks of checked_drivers. Root in a task sees what of the host's /etc is for root alone.
  Names denied_users = {"Administrator", "root"};
  Names checked_drivers = {"exec", "java", "qemu"};  // user.checked_drivers
  std::optional<Names> denied_env;      // env.denylist; absent: the default
  Names allowed_env;                    // env.allowlist, Steppe's own: names or patterns that tasks get, credentials included
  std::string allowed_ports;            // port.allowlist, Steppe's own: ports and ranges that jobs may take from the agent or the host
  bool hold_to_disk = false;            // ephemeral_disk.enforce, Steppe's own: an allocation over its ephemeral_disk always ends
  std::vector<std::string> unknown;     // keys that nothing acts on

  bool allows_driver(std::string_view driver) const {
    return (!allowed_drivers || allowed_drivers->contains(driver)) && !denied_drivers.contains(driver);
  }
};
ClientOptions read_client_options(const TextMap& options);

}  // namespace steppe::config
