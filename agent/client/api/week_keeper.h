#pragma once

#include <optional>
#include <string>

#include "agent/client/metric_history/week.h"
#include "init/base/log.h"
#include "init/io/hang_guard.h"

namespace steppe::client {

// Keeps the node's week: it gathers the present hour in memory, and writes it when it is over. Client loop.
class WeekKeeper {
 public:
  WeekKeeper(io::Loop& loop, log::Logger logger, std::string state_dir)
      : loop_(loop), logger_(std::move(logger)), state_dir_(std::move(state_dir)), disk_(loop) {}

  // Comes before each round of add(). It reads the file the first time, and writes an hour that is over.
  io::Task<void> advance();
  void add(const SeriesKey& key, double value);
  // Writes the hour so far. The next agent continues it.
  io::Task<void> save();

  // 0 hours are the whole week. `wanted` is called on another thread, and owns what it uses.
  io::Task<Result<WeekView>> view(int64_t hours, WeekView::Filter wanted, io::Deadline deadline);

 private:
  io::Loop& loop_;
  const log::Logger logger_;
  const std::string state_dir_;
  io::HangGuard disk_;
  std::optional<GatheredHour> hour_;  // absent until the file has been read
  WallTime round_;
  MonoTime next_read_;
};

}  // namespace steppe::client
