#pragma once

#include <deque>
#include <mutex>

#include "agent/logs/forward/feed.h"

namespace steppe::logs {

// Lines that the agent itself writes: its log, or its records of changes. They wait in memory, and beyond a mebibyte the
// oldest are dropped. Thread-safe.
class AgentFeed final : public Feed, public log::Sink {
 public:
  enum class Worth : uint8_t { kFull, kMinor };

  // `source` is the label of its lines.
  explicit AgentFeed(std::string source = "agent") : source_(std::move(source)) {}

  void write(const log::Record& record) override;
  // A minor line displaces no other: it is dropped while the buffer is half full.
  void add(Line line, Worth worth);

  Result<Batch> next() override;
  uint64_t stalled() override;

 private:
  Line take_oldest();

  const std::string source_;
  std::mutex mutex_;  // for all below
  std::deque<Line> lines_;
  size_t bytes_ = 0;
  uint64_t dropped_ = 0;
};

}  // namespace steppe::logs
