#pragma once

#include <functional>
#include <stop_token>
#include <string>

#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/machine/boot_server.h"
#include "init/machine/remote_sources.h"

namespace steppe::node {

// Reads the firmware's variables below `root`. Blocks.
machine::StartVariables start_variables(const std::string& root);

struct Admission {
  std::string program;  // the agent's (agent/os/netboot/ask_command.h)
  std::string root, run;
  machine::BootServer server;
  std::function<void(const std::string& line)> show;  // on the console
  std::function<void()> reboot = {};  // after it has installed itself
};

// Asks a cluster to let this machine in, until one has (true: its documents lie where read_sources() looks), or `stop`.
// A machine that the answer has made install itself reboots instead.
io::Task<bool> ask_for_admission(io::Loop& loop, io::Processes& processes, Admission admission, std::stop_token stop);

}  // namespace steppe::node
