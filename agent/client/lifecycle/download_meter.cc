#include "agent/client/lifecycle/download_meter.h"

#include <algorithm>

namespace steppe::client {
namespace {

constexpr size_t kMaxDownloadMarks = 256;  // A file of a further size has none, and always advances.

}  // namespace

DownloadPace DownloadPace::of(Link link, Duration deadline) {
  DownloadPace pace;
  if (link == Link::kMetered) pace = {std::chrono::minutes(1), std::chrono::minutes(5)};

  pace.longest = std::min(pace.longest, deadline / 3);
  pace.shortest = std::min(pace.shortest, pace.longest);
  return pace;
}

bool ReportPacer::is_due(DownloadPace pace, MonoTime now) {
  if (first_ && now - last_ < std::clamp<Duration>((now - *first_) / 4, pace.shortest, pace.longest)) return false;

  if (!first_) first_ = now;
  last_ = now;
  return true;
}

DownloadMeter::Step DownloadMeter::note(const schema::TaskDownload& download, MonoTime now) {
  if (download.arrived == last_arrived_ && download.total == last_total_) return Step::kStandstill;
  last_arrived_ = download.arrived;
  last_total_ = download.total;

  if (current_.size() < kMaxDownloadMarks || current_.contains(download.total)) {
    uint64_t& mark = current_[download.total];
    mark = std::max(mark, download.arrived);
  }
  if (const auto mark = earlier_.find(download.total); mark != earlier_.end() && download.arrived <= mark->second)
    return Step::kRepeat;

  advanced_at_ = now;
  return Step::kAdvance;
}

void DownloadMeter::begin_attempt() {
  earlier_ = current_;
  last_arrived_ = 0;
  last_total_ = 0;
}

}  // namespace steppe::client
