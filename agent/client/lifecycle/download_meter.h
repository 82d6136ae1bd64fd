#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "agent/schema/task_download.h"
#include "init/base/clock.h"

namespace steppe::client {

// How often the servers hear of a download. Each report is a write to their log, and an edge node's link is metered.
struct DownloadPace {
  Duration shortest = std::chrono::seconds(5), longest = std::chrono::seconds(30);

  // `deadline` is the shortest that the servers may hold the allocation to. They get three reports within it.
  enum class Link : uint8_t { kOrdinary, kMetered };
  static DownloadPace of(Link link, Duration deadline);
};

// Lets the first report pass, and the later ones less and less often. Pure.
class ReportPacer {
 public:
  bool is_due(DownloadPace pace, MonoTime now);

 private:
  std::optional<MonoTime> first_;
  MonoTime last_;
};

// Tells whether a task's downloads advance. Pure.
//
// Within one attempt, any other number of bytes counts: the next file begins at 0. A later attempt counts only beyond
// where the earlier ones have come with a file of that size. Otherwise a source that always breaks off at the same place
// would put deadlines off for ever.
class DownloadMeter {
 public:
  enum class Step : uint8_t { kStandstill, kRepeat, kAdvance };
  Step note(const schema::TaskDownload& download, MonoTime now);
  void begin_attempt();

  std::optional<MonoTime> advanced_at() const { return advanced_at_; }

 private:
  using Marks = std::map<uint64_t, uint64_t>;  // the most bytes that have arrived, by the total

  Marks earlier_, current_;
  uint64_t last_arrived_ = 0, last_total_ = 0;
  std::optional<MonoTime> advanced_at_;
};

}  // namespace steppe::client
