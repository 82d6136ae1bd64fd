#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::agent {

// What the agent goes on telling whoever started it, PID 1 of a machine or systemd: one datagram of sd_notify(3) a call.
using Tell = std::function<void(const std::string&)>;

// WATCHDOG=1 whenever half of `limit` has passed, the time after which silence counts as a hang (sd_watchdog_enabled(3)). Says nothing while
// this loop stands still, nor while `others_turn` denies that the agent's other loops have turned since it was asked last.
io::Task<void> tell_alive(io::Loop& loop, Duration limit, std::function<bool()> others_turn, Tell tell, std::stop_token stop);

// How the agent stands in its cluster; absent for a role that it does not have.
struct Standing {
  std::optional<bool> server_leads;
  std::optional<bool> client_connected;  // its heartbeats arrive
  bool leader_known = false;             // another server leads
  bool awaits_bootstrap = false;         // it leads a cluster with ACLs, and nobody has a token
};
std::string standing_text(const Standing& standing);

// The same in a line for the console, STATUS=, whenever it has changed. With `changed`, which is pulsed at each change, it does not poll.
io::Task<void> tell_standing(io::Loop& loop, std::function<Standing()> look, Tell tell, std::stop_token stop, io::Event* changed = nullptr);

}  // namespace steppe::agent
