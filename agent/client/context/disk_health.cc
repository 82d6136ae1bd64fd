#include "agent/client/context/disk_health.h"

#include <fcntl.h>
#include <unistd.h>

#include <format>

#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// Only whether it returns matters. statfs(2) reaches a file server, and fsync(2) a local device.
Result<> touch_disk(const std::string& path) {
  STEPPE_TRY(const kernel::Fd directory, kernel::open_host(path, O_RDONLY | O_DIRECTORY));
  STEPPE_TRY_VOID(kernel::file_system_usage(directory));
  (void)::fsync(directory.get());
  return {};
}

}  // namespace

io::Task<std::string> DiskHealth::look(std::stop_token stop) {
  if (state_.stalled_for() >= settings_.limit) co_return "the node's disk does not answer: its state cannot be written";

  for (const std::string& path : settings_.directories) {
    const io::Deadline deadline = io::Deadline::in(loop_, settings_.limit, stop);
    const Result<> answer = co_await guard_.run([path] { return touch_disk(path); }, deadline);
    if (!answer.ok() && answer.error().code() == Code::kTimeout)
      co_return std::format("the node's disk does not answer at {}", path);
  }
  co_return "";
}

io::Task<void> DiskHealth::run(std::function<void()> changed, std::stop_token stop) {
  while ((co_await io::sleep_for(loop_, trouble_.empty() ? settings_.period : settings_.period / 10, stop)).ok()) {
    std::string now = co_await look(stop);
    if (stop.stop_requested() || now.empty() == trouble_.empty()) continue;

    trouble_ = std::move(now);
    changed();
  }
}

}  // namespace steppe::client
