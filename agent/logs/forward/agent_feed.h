#pragma once

#include <deque>
#include <mutex>

#include "agent/logs/forward/feed.h"

namespace steppe::logs {

// The agent's own log. Lines wait in memory, and beyond a mebibyte the oldest are dropped. Thread-safe.
class AgentFeed final : public Feed, public log::Sink {
 public:
  void write(const log::Record& record) override;

  Result<Batch> next() override;
  uint64_t stalled() override;

 private:
  Line take_oldest();

  std::mutex mutex_;  // for all below
  std::deque<Line> lines_;
  size_t bytes_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace steppe::logs
