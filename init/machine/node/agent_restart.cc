#include "init/machine/node/agent_restart.h"

#include <csignal>
#include <span>

#include "init/control/ask.h"
#include "init/sys/kernel/process.h"

namespace steppe::node {
namespace {

// Returns 0 while none runs.
Result<int> pid_of_agent() {
  STEPPE_TRY(const control::Reply state, control::ask({.verb = control::Verb::kState}, std::chrono::seconds(5)));
  for (const control::Service& service : std::span(state.services).first(state.count)) {
    if (service.name.view() == "agent") return static_cast<int>(service.pid);
  }
  return 0;
}

}  // namespace

Result<> restart_agent() {
  STEPPE_TRY(const int pid, pid_of_agent());
  if (pid == 0) return {};

  // The pid may have passed to another process before it was held.
  STEPPE_TRY(kernel::Process held, kernel::Process::open(pid));
  STEPPE_TRY(const int still, pid_of_agent());
  return still == pid ? held.signal(SIGTERM) : Result<>();
}

}  // namespace steppe::node
