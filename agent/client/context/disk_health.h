#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/context/client_context.h"
#include "agent/model/disks/disk_fault.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// Notices when the node's own disks fail: a write of the client's state does not return, a directory cannot be flushed,
// its file system has turned read-only, or its disk is no longer mounted. It writes only when a disk is new, so it does
// not wear out an SD card. Loop thread only.
class DiskHealth {
 public:
  struct Settings {
    std::vector<std::string> directories;  // The first is the client's state directory.
    Duration period = std::chrono::seconds(10);
    Duration limit = std::chrono::seconds(15);  // a disk under heavy load takes seconds
  };

  DiskHealth(io::Loop& loop, const StateWriter& state, Settings settings)
      : loop_(loop), state_(state), settings_(std::move(settings)), guard_(loop) {}

  // Null while the disks are sound. Otherwise the node must get no new work.
  const model::FailingDisk* failing() const { return failing_ ? &*failing_ : nullptr; }
  std::string trouble() const { return failing_ ? failing_->cause : ""; }
  // Calls `changed` when failing() has.
  io::Task<void> run(std::function<void()> changed, std::stop_token stop);

 private:
  io::Task<std::optional<model::FailingDisk>> look(std::stop_token stop);

  io::Loop& loop_;
  const StateWriter& state_;
  const Settings settings_;
  io::HangGuard guard_;
  std::shared_ptr<std::atomic<size_t>> touching_ = std::make_shared<std::atomic<size_t>>();  // which directory
  std::optional<model::FailingDisk> failing_;
};

}  // namespace steppe::client
