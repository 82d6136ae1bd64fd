#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/context/client_context.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// Notices when the node's own disk stops answering: a write of the client's state does not return, or a directory cannot be
// flushed. It writes nothing itself, so it does not wear out an SD card. Loop thread only.
class DiskHealth {
 public:
  struct Settings {
    std::vector<std::string> directories;
    Duration period = std::chrono::seconds(10);
    Duration limit = std::chrono::seconds(15);  // a disk under heavy load takes seconds
  };

  DiskHealth(io::Loop& loop, const StateWriter& state, Settings settings)
      : loop_(loop), state_(state), settings_(std::move(settings)), guard_(loop) {}

  // Why the node must get no new work; empty while the disk answers.
  const std::string& trouble() const { return trouble_; }
  // Calls `changed` when trouble() has.
  io::Task<void> run(std::function<void()> changed, std::stop_token stop);

 private:
  io::Task<std::string> look(std::stop_token stop);

  io::Loop& loop_;
  const StateWriter& state_;
  const Settings settings_;
  io::HangGuard guard_;
  std::shared_ptr<std::atomic<size_t>> touching_ = std::make_shared<std::atomic<size_t>>();  // which directory
  std::string trouble_;
};

}  // namespace steppe::client
