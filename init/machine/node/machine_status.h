#pragma once

#include <string>
#include <vector>

#include "init/control/message.h"
#include "init/machine/console/status_page.h"
#include "init/machine/network/network_service.h"

// Gathers the status page from the machine service, the files of the boot, PID 1 and the agent.
namespace steppe::node {

// The storage step writes this file into /run/steppe. It names a disk with an installation that was not booted.
inline constexpr std::string_view kInstalledDiskFile = "installed-disk";

// Returns what to tell the owner about that disk, or "" if there is none. It blocks.
std::string installed_disk_notice(const std::string& run);

// Holds what the machine service knows.
struct FlowStatus {
  std::string name;
  network::Status network;
  bool waiting = false;  // is true in maintenance mode
  std::string port, code, pin;
  std::vector<std::string> faults;
  bool rescue = false;
};

console::StatusPage page_of_flow(const FlowStatus& flow);
// It blocks.
void add_boot_status(const std::string& root, const std::string& run, console::StatusPage& page);
void add_service_status(const control::Reply& services, console::StatusPage& page);
// Takes the answer to `status` (init/machine/console/agent_socket.h).
void add_agent_status(const Result<std::string>& answer, console::StatusPage& page);

}  // namespace steppe::node
