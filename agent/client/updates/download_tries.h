#pragma once

#include <optional>

#include "init/base/clock.h"
#include "init/base/error.h"

namespace steppe::schema {
class UpdateStrategy;
}

namespace steppe::client {

// Decides when the failed downloads of a version fail its deployment. Pure.
//
// A source that is down, refuses or lacks the file gets the group's `progress_deadline` to recover, or its
// `healthy_deadline` if that is 0. Content that is damaged or does not fit gets three tries, as each costs its bytes again.
class DownloadTries {
 public:
  explicit DownloadTries(const schema::UpdateStrategy& update);

  // Counts a failure. Returns how much longer the node tries, or nothing if the download has failed for good.
  std::optional<Duration> count_failure(const Error& error, MonoTime now);
  // For the time that a try has spent receiving bytes, which does not count.
  void leave_out(Duration time);
  void reset();

  // Whether another try would only bring the same useless content.
  bool is_futile() const;
  Duration patience() const { return patience_; }

 private:
  Duration patience_ = std::chrono::minutes(10);
  std::optional<MonoTime> first_failure_;
  int wasted_downloads_ = 0;
};

bool is_disk_full(const Error& error);

}  // namespace steppe::client
