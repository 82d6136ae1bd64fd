#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "init/base/result.h"
#include "init/sys/device/interfaces.h"

namespace steppe::machine_api {

// What applying a document changes, by the names of its sections ("network").
struct ConfigChange {
  std::vector<std::string> live;         // count as soon as `steppe-node machine` has read it
  std::vector<std::string> need_reboot;  // count from the next start on
  std::vector<std::string> idle;         // what the document says and an applied one cannot bring about, with the reason
};

// A machine before a document is applied: those on its disks; nullopt, and one that cannot be read, stand for an empty one.
struct ConfigBefore {
  std::optional<std::string> applied = {};  // last
  std::optional<std::string> started = {};  // applied when the machine started: what needs a reboot counts as this one says
  std::optional<std::string> esp = {};      // counts where an applied one says nothing
  std::optional<std::vector<device::Interface>> interfaces = {};  // as they are now; nullopt: not known
  std::function<bool(const std::string& path)> has_file = {};     // the same
};

// Checks a whole document as the node does (its agent block by the agent's own rules), and compares it with what is in force. kInvalid with
// every finding, its place and what was expected; also for a document that does not say which machine this is, takes away the agent block by
// which it is reached, or has the agent listen on an address that the machine has not, and no other network to bring it. Pure.
Result<ConfigChange> plan_config_change(const ConfigBefore& before, const std::string& text);

}  // namespace steppe::machine_api
