#pragma once

#include <functional>
#include <memory>
#include <string>

#include "init/io/hang_guard.h"
#include "init/sys/health/inspector.h"

namespace steppe::schema {
class HostStats;
class Node;
}  // namespace steppe::schema

namespace steppe::client {

// Has the last inspection of the node's hardware. While a drive hangs, the one before stands. Loop thread only.
class HardwareWatch {
 public:
  // `root` is "/" except in tests.
  HardwareWatch(io::Loop& loop, const std::string& root);

  // Calls `changed` when the faults have.
  io::Task<void> run(std::function<void()> changed, std::stop_token stop);

  const health::Inspection& last() const { return last_; }
  void describe(schema::Node& node) const;
  void describe(schema::HostStats& stats) const;

 private:
  struct Lookers;
  io::Task<void> pause(std::stop_token stop);

  io::Loop& loop_;
  io::HangGuard guard_;
  std::shared_ptr<Lookers> lookers_;  // is used by one spare thread at a time, which may outlive this
  health::Inspection last_;
};

}  // namespace steppe::client
