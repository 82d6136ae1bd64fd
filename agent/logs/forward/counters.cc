#include "agent/logs/forward/counters.h"

namespace steppe::logs {

void Counters::add(const std::string& receiver, Counts more) {
  constexpr size_t kMostNamed = 256;  // jobs choose the names

  const std::lock_guard lock(mutex_);
  Counts& counts = counts_[counts_.size() < kMostNamed || counts_.contains(receiver) ? receiver : "other"];
  counts.sent += more.sent;
  counts.dropped += more.dropped;
  counts.errors += more.errors;
}

void Counters::report(telemetry::Report& into) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [receiver, counts] : counts_) {
    const telemetry::Labels labels = telemetry::make_labels({{"receiver", receiver}});
    into.counter("steppe.logs.forwarded_lines", labels, static_cast<double>(counts.sent));
    into.counter("steppe.logs.dropped_lines", labels, static_cast<double>(counts.dropped));
    into.counter("steppe.logs.send_errors", labels, static_cast<double>(counts.errors));
  }
}

}  // namespace steppe::logs
