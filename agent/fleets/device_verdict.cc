#include "agent/fleets/device_verdict.h"

#include <algorithm>
#include <format>

namespace steppe::fleets {
namespace {

using Failure = schema::DeviceFailure;

constexpr Duration kFirstDeviceRetry = std::chrono::minutes(10), kLongestDeviceRetry = std::chrono::hours(24);

Duration retry_pause(uint32_t retries) {
  return std::min(kFirstDeviceRetry * (1 << std::min(retries, 10U)), kLongestDeviceRetry);
}

void decide_blame(schema::DeviceRecord& record, Failure::Blame blame) {
  if (record.failure().blame() == Failure::UNDECIDED) record.mutable_failure()->set_blame(blame);
}

void note_failure(schema::DeviceRecord& record, const Setback& setback, WallTime now) {
  if (record.has_failure() && record.failure().version() == setback.version) return;

  Failure& failure = *record.mutable_failure();
  failure.Clear();
  failure.set_version(setback.version);
  failure.set_kind(setback.kind);
  // The report of a download names the version itself.
  failure.set_message(setback.alloc_index == 0
                          ? setback.message
                          : std::format("Version {} failed: {}", setback.version, setback.message));
  failure.set_alloc_id(setback.alloc_id);
  failure.set_is_control(setback.lacked_servers);

  if (setback.kind != Failure::UNHEALTHY) failure.set_retry_at((now + retry_pause(record.retries())).unix_ns);
  else if (record.broken().empty()) failure.set_blame(Failure::UNDECIDED);
}

void note_setback(schema::DeviceRecord& record, const DeviceSight& sight, const Setback& setback, WallTime now) {
  record.set_judged_index(std::max(record.judged_index(), setback.alloc_index));

  const bool has_worked = record.has_good_version() && record.good_version() == setback.version;
  if (!has_worked && setback.version == sight.wanted && (record.has_good_version() || setback.alloc_index == 0))
    return note_failure(record, setback, now);

  // A version that was superseded meanwhile says nothing of the device.
  if (!has_worked && setback.version != sight.target) return;
  record.set_broken(setback.message);
  decide_blame(record, Failure::DEVICE);
}

void note_former_works(schema::DeviceRecord& record, const DeviceSight& sight, WallTime now) {
  const Failure& failure = record.failure();
  if (failure.blame() != Failure::UNDECIDED) return;

  if (failure.is_control() && !sight.others_confirm) {
    if (!sight.others_doubt && !is_troubled(record)) record.clear_failure();
  } else if (sight.is_outage) {
    decide_blame(record, Failure::DEVICE);
    record.mutable_failure()->set_retry_at((now + retry_pause(record.retries())).unix_ns);
  } else {
    decide_blame(record, Failure::VERSION);
  }
}

void note_working(schema::DeviceRecord& record, const DeviceSight& sight, WallTime now) {
  const uint64_t version = *sight.working;
  if (!record.has_good_version() || record.good_version() != version) {
    if (record.has_good_version()) record.set_earlier_version(record.good_version());
    record.set_good_version(version);
    record.clear_retries();
    if (record.failure().version() < version) record.clear_failure();
  }

  const Failure& failure = record.failure();
  const bool was_no_trial =
      !record.broken().empty() && failure.kind() == Failure::UNHEALTHY && failure.blame() == Failure::DEVICE;
  if (failure.version() == version || was_no_trial) record.clear_failure();
  note_former_works(record, sight, now);
  record.clear_broken();
}

}  // namespace

schema::DeviceRecord judge_device(schema::DeviceRecord record, const DeviceSight& sight, WallTime now) {
  // If the former version crashes too, its later health shows only that the crashes have ended.
  const bool is_undecided = record.failure().late() && record.failure().blame() == Failure::UNDECIDED;
  if (is_undecided && is_troubled(record)) record.mutable_failure()->set_is_control(true);

  // A download fails while the old version works, and that version is then the way back.
  if (sight.working && sight.setbacks.empty()) note_working(record, sight, now);
  else if (sight.working && !record.has_good_version()) record.set_good_version(*sight.working);

  for (const Setback& setback : sight.setbacks) note_setback(record, sight, setback, now);
  if (sight.stays_for_its_data && !record.failure().is_control()) decide_blame(record, Failure::VERSION);
  if (!sight.can_go_back) decide_blame(record, Failure::DEVICE);

  const int64_t retry_at = record.failure().retry_at();
  if (retry_at != 0 && retry_at <= now.unix_ns && !sight.wanted_is_stopped) {
    record.clear_failure();
    record.set_retries(record.retries() + 1);
  }
  return record;
}

}  // namespace steppe::fleets
