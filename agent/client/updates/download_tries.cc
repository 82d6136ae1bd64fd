#include "agent/client/updates/download_tries.h"

#include <algorithm>
#include <cerrno>

#include "agent/schema/job.pb.h"
#include "init/base/assert.h"

namespace steppe::client {
namespace {

constexpr int kMaxWastedDownloads = 3;
constexpr Code kFaultsOfContent[] = {Code::kCorrupt, Code::kExhausted, Code::kInvalid, Code::kUnsupported};

}  // namespace

DownloadTries::DownloadTries(const schema::UpdateStrategy& update) {
  if (update.progress_deadline() > 0) patience_ = Duration(update.progress_deadline());
  else if (update.healthy_deadline() > 0) patience_ = Duration(update.healthy_deadline());
}

std::optional<Duration> DownloadTries::count_failure(const Error& error, MonoTime now) {
  if (!first_failure_) first_failure_ = now;
  STEPPE_ASSERT(now >= *first_failure_);

  if (std::ranges::contains(kFaultsOfContent, error.code()) || is_disk_full(error)) ++wasted_downloads_;

  const Duration left = patience_ - (now - *first_failure_);
  if (left <= Duration::zero() || is_futile()) return std::nullopt;
  return left;
}

void DownloadTries::leave_out(Duration time) {
  if (first_failure_) first_failure_ = *first_failure_ + time;
}

bool DownloadTries::is_futile() const { return wasted_downloads_ >= kMaxWastedDownloads; }

void DownloadTries::reset() {
  first_failure_.reset();
  wasted_downloads_ = 0;
}

// The error of a child process arrives without its errno.
bool is_disk_full(const Error& error) {
  return error.sys_errno() == ENOSPC || error.message().contains("No space left");
}

}  // namespace steppe::client
