#include "agent/server/snapshots/schedule_rules.h"

#include <chrono>
#include <format>

#include "init/base/clock.h"

namespace steppe::server {
namespace {

constexpr Duration kShortestInterval = std::chrono::seconds(5), kLongestInterval = std::chrono::days(366);
constexpr Duration kDefaultSnapshotInterval = std::chrono::hours(1);
constexpr int64_t kDefaultRetained = 48;
constexpr int64_t kMostRetained = 900;  // with the next one, they fit into a page of S3's listing

Result<> check_schedule(const schema::SnapshotSchedule& schedule) {
  if (Duration(schedule.interval()) < kShortestInterval || Duration(schedule.interval()) > kLongestInterval)
    return {Code::kInvalid, "the interval must be from 5s to a year"};
  if (schedule.retain() < 1 || schedule.retain() > kMostRetained)
    return {Code::kInvalid, std::format("retain must be from 1 to {}", kMostRetained)};

  if (schedule.target().starts_with("s3://")) return {};
  if (!schedule.target().starts_with('/'))
    return {Code::kInvalid, "the target must be an absolute directory or s3://BUCKET/PREFIX"};
  if (!(schedule.endpoint() + schedule.region() + schedule.access_key_id() + schedule.ca_certificate()).empty())
    return {Code::kInvalid, "an endpoint, region, key or certificate needs an s3:// target"};
  return {};
}

void keep_s3_settings(const schema::SnapshotSchedule& before, schema::SnapshotSchedule& wanted) {
  if (!wanted.has_endpoint()) wanted.set_endpoint(before.endpoint());
  if (!wanted.has_region()) wanted.set_region(before.region());
  if (!wanted.has_ca_certificate()) wanted.set_ca_certificate(before.ca_certificate());
  if (wanted.endpoint() != before.endpoint()) return;

  if (wanted.access_key_id().empty() && wanted.secret_access_key().empty()) {
    wanted.set_access_key_id(before.access_key_id());
    wanted.set_secret_access_key(before.secret_access_key());
  }
  if (!wanted.has_session_token() && wanted.access_key_id() == before.access_key_id())
    wanted.set_session_token(before.session_token());
}

}  // namespace

Result<schema::SnapshotSchedule> completed_schedule(const schema::SnapshotSchedule& before,
                                                    schema::SnapshotSchedule wanted) {
  const bool is_first = before.target().empty();
  if (wanted.target().empty()) wanted.set_target(before.target());
  if (wanted.interval() == 0) wanted.set_interval(is_first ? kDefaultSnapshotInterval.count() : before.interval());
  if (wanted.retain() == 0) wanted.set_retain(is_first ? kDefaultRetained : before.retain());
  if (wanted.target().starts_with("s3://")) keep_s3_settings(before, wanted);

  STEPPE_TRY_VOID(check_schedule(wanted));
  return wanted;
}

}  // namespace steppe::server
