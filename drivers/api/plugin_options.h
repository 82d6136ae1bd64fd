#pragma once

#include <optional>
#include <string>
#include <vector>

#include "drivers/api/config_value.h"

namespace steppe::drivers {

// `config` of the agent's blocks plugin "exec" and plugin "raw_exec". It is judged with the rest of the agent's configuration, where no
// driver is at hand.

struct ExecOptions {
  std::string task_root, task_root_directory;  // an image that tasks have as their root (isolate::RootSources)
  std::string task_roots;                      // a directory of others, which jobs may name; "": none
  std::string default_pid_mode = "private", default_ipc_mode = "private";
  bool allow_host_modes = false;               // jobs may ask for pid_mode and ipc_mode "host" where that is not the default
  std::vector<std::string> allow_caps;         // empty: the default set
  std::string denied_host_uids, denied_host_gids;
  std::optional<bool> allow_protected_files = {};  // Tasks may read what not every user of the host may. Absent: only without ACLs

  static Result<ExecOptions> parse(const ConfigMap& config);
};

struct RawExecOptions {
  bool enabled = false;  // as Nomad's plugin "raw_exec": off unless the node's owner says so
  std::string denied_host_uids, denied_host_gids;  // "0,1000-2000"
  std::vector<std::string> denied_envvars;         // names, may end in '*'

  static Result<RawExecOptions> parse(const ConfigMap& config);
};

// Of plugin "java": its three keys, over what plugin "exec" says.
Result<ExecOptions> java_options(const ConfigMap& config, ExecOptions of_exec);

struct QemuOptions {
  std::vector<std::string> image_paths;  // directories of the host that may hold images
  std::vector<std::string> args_allowlist, emulators_allowlist;  // empty: all

  static Result<QemuOptions> parse(const ConfigMap& config);
};

}  // namespace steppe::drivers
