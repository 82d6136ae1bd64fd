#include "agent/main/host_shutdown.h"

#include <fcntl.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include <array>
#include <format>

#include "agent/client/lifecycle/alloc_machine.h"
#include "init/io/child.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/fd.h"

namespace steppe::agent {
namespace {

constexpr Duration kSystemctlLimit = std::chrono::seconds(10);
constexpr Duration kTimeForDelays = std::chrono::minutes(1), kTimeForAgent = std::chrono::seconds(30);

// Returns the word that systemctl(1) prints for is-system-running. It needs no D-Bus, which may have stopped already.
io::Task<Result<std::string>> system_state(io::Loop& loop) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) co_return Error::from_errno(errno, "pipe");
  const kernel::Fd output(ends[0]), input(ends[1]);

  const char* path = std::getenv("PATH");
  const io::SpawnOptions command{
      .program = "/usr/bin/env",
      .arguments = {"systemctl", "is-system-running"},
      .environment = {std::format("PATH=/usr/bin:/bin:{}", path == nullptr ? "/sbin" : path)},
      .descriptors = {{input.get(), STDOUT_FILENO}}};
  const std::unique_ptr<io::Processes> processes = io::make_posix_processes(loop);
  STEPPE_CO_TRY(const std::unique_ptr<io::Child> child, processes->spawn(command));
  STEPPE_CO_TRY_VOID(co_await child->wait(io::Deadline::in(loop, kSystemctlLimit)));

  std::array<char, 32> word{};
  const ssize_t size = ::read(output.get(), word.data(), word.size());
  co_return std::string(word.data(), std::max<ssize_t>(size, 0));
}

}  // namespace

io::Task<std::optional<Duration>> time_for_host_shutdown(io::Loop& loop, Duration max_kill_timeout) {
  if (::access("/run/systemd/system", F_OK) != 0) co_return std::nullopt;  // as sd_booted(3) does

  const Result<std::string> state = co_await system_state(loop);
  if (!state.ok() || !state->starts_with("stopping")) co_return std::nullopt;

  const Duration limit = kTimeForDelays + (client::kLastKillTurn + 1) * max_kill_timeout;
  sd_notify(0, std::format("EXTEND_TIMEOUT_USEC={}", (limit + kTimeForAgent) / std::chrono::microseconds(1)).c_str());
  co_return limit;
}

}  // namespace steppe::agent
