#include "agent/fleets/probation.h"

#include <algorithm>
#include <format>
#include <map>
#include <utility>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/task_cause.h"
#include "init/base/text.h"

namespace steppe::fleets {
namespace {

constexpr Duration kMinDoubt = std::chrono::minutes(1), kUnsteadyLook = std::chrono::seconds(20);
// Crashes that end sooner are one incident, such as a broker's restart.
constexpr Duration kLongestIncident = std::chrono::minutes(1);
constexpr size_t kMaxCrashText = 200;

std::string_view event_detail(const schema::TaskEvent& event, const char* key) {
  const auto found = event.details().find(key);
  return found == event.details().end() ? std::string_view() : found->second;
}

// A node may report any time, and sums of these must not overflow.
int64_t plausible_ns(int64_t ns) { return std::clamp<int64_t>(ns, 0, INT64_MAX / 2); }

// Returns the last crash that has followed another of its task within `window`, or null.
const Crash* repeated_crash(const std::vector<Crash>& crashes, Duration window) {
  std::map<std::string, WallTime> last;
  const Crash* found = nullptr;
  for (const Crash& crash : crashes) {
    const auto [known, is_first] = last.try_emplace(crash.task, crash.at);
    if (!is_first && crash.at - known->second <= window) found = &crash;
    known->second = crash.at;
  }
  return found;
}

void begin_probation(const schema::DeviceRecord& before, const Conduct& conduct, WallTime now,
                     schema::DeviceRecord& record) {
  const bool found_no_way_back = before.failure().late() && before.failure().version() == record.good_version();
  schema::Probation& probation = *record.mutable_probation();
  probation.set_since((conduct.has_own_verdict ? conduct.healthy_at : now).unix_ns);
  probation.set_until((now + conduct.probation).unix_ns);
  probation.set_excused(!before.has_good_version() || !before.unsteady().empty() || found_no_way_back);
}

void end_probation(schema::DeviceRecord& record) {
  record.clear_probation();
  record.clear_passed_version();
}

void note_new_good_version(const schema::DeviceRecord& before, schema::DeviceRecord& record) {
  record.clear_probation();
  if (!record.has_passed_version()) record.set_passed_version(before.good_version());
  if (record.good_version() <= record.passed_version()) record.clear_passed_version();
}

void fail_probation(const Conduct& conduct, const std::string& message, const std::string& alloc_id,
                    schema::DeviceRecord& record) {
  schema::DeviceFailure& failure = *record.mutable_failure();
  failure.Clear();
  failure.set_version(record.good_version());
  failure.set_blame(schema::DeviceFailure::UNDECIDED);
  failure.set_late(true);
  failure.set_is_control(conduct.would_be_control);
  failure.set_message(std::format("Version {} failed its probation: {}", record.good_version(), message));
  failure.set_alloc_id(alloc_id);

  // One step at a time, since the version between may have migrated data.
  const bool has_step = record.earlier_version() < record.good_version();
  record.set_good_version(std::max(has_step ? record.earlier_version() : 0, record.passed_version()));
  if (record.good_version() == record.passed_version()) record.clear_passed_version();
  if (record.has_passed_version()) record.set_earlier_version(record.passed_version());
  else record.clear_earlier_version();

  record.clear_broken();
  record.clear_probation();
}

void judge_conduct(const Conduct& conduct, WallTime now, schema::DeviceRecord& record) {
  schema::Probation& probation = *record.mutable_probation();
  record.clear_unsteady();

  // An allocation that never becomes healthy is the device's trouble, unless it replaces one that has crashed.
  const auto counts = [&](const Crash& crash) { return crash.was_healthy && crash.at.unix_ns > probation.since(); };
  const std::vector<Crash> crashes(std::ranges::find_if(conduct.crashes, counts), conduct.crashes.end());
  const bool may_fail = !conduct.awaits_control && (!conduct.awaits_its_end || probation.until() <= now.unix_ns);

  // An offline device reports the crashes of hours at once, and its lost link may have been their cause.
  if (!conduct.is_observed) probation.clear_first_crash_seen();
  if (!crashes.empty() && crashes.back().at.unix_ns != probation.last_crash()) {
    if (probation.first_crash_seen() == 0) probation.set_first_crash_seen(now.unix_ns);
    const bool goes_on = now - WallTime{probation.first_crash_seen()} >= kLongestIncident;
    if (const Crash* crash = goes_on && may_fail ? repeated_crash(crashes, conduct.probation) : nullptr)
      return fail_probation(conduct, crash->message, crash->alloc_id, record);

    const Duration cycle = std::min(crashes.back().cycle, conduct.probation);
    probation.set_last_crash(crashes.back().at.unix_ns);
    probation.set_crash_doubted_until((now + std::min(kMinDoubt + 2 * cycle, conduct.probation)).unix_ns);
    probation.set_doubt(crashes.back().message);
  }
  if (!conduct.is_observed || !conduct.check) probation.clear_check_due();
  if (!conduct.is_observed) return;

  if (conduct.check) {
    if (probation.check_due() == 0) probation.set_check_due((now + conduct.check->patience).unix_ns);
    probation.set_doubt(conduct.check->message);
    if (probation.check_due() > now.unix_ns) return;

    if (may_fail) fail_probation(conduct, conduct.check->message, conduct.check->alloc_id, record);
    else probation.set_check_due((now + conduct.check->patience).unix_ns);
  } else if (probation.crash_doubted_until() <= now.unix_ns) {
    probation.clear_doubt();
  }
}

void note_steadiness(const Conduct& conduct, WallTime now, schema::DeviceRecord& record) {
  const Crash* crash = repeated_crash(conduct.crashes, conduct.probation);
  const bool still_crashes = crash != nullptr && crash->at > conduct.healthy_at &&
                             now - crash->at <= kMinDoubt + 2 * std::min(crash->cycle, conduct.probation);
  if (still_crashes) record.set_unsteady(crash->message);
  else if (conduct.check) record.set_unsteady(conduct.check->message);
  else record.clear_unsteady();
}

}  // namespace

std::vector<Crash> crashes_of(const schema::Allocation& alloc) {
  std::vector<Crash> crashes;
  for (const auto& [name, task] : alloc.task_states()) {
    const schema::TaskEvent *start = nullptr, *fault = nullptr;
    for (const schema::TaskEvent& event : task.events()) {
      const std::string& type = event.type();
      if (type == "Started") {
        start = &event;
        fault = nullptr;
      } else if (type == "Restart Signaled") {
        if (schema::TaskCause::read_from(event.details()).kind == schema::TaskCause::Kind::kCheckRestart)
          fault = &event;
      } else if (type == "Terminated" && fault == nullptr) {
        const bool is_clean = event_detail(event, "exit_code") == "0" && event_detail(event, "signal") == "0";
        if (!is_clean && event_detail(event, "lease_ended").empty()) fault = &event;
      }
      if (fault == nullptr || (type != "Restarting" && type != "Not Restarting")) continue;

      // Only the restart policy gives a reason.
      const schema::TaskEvent& cause = *std::exchange(fault, nullptr);
      if (event_detail(event, "restart_reason").empty()) continue;

      const int64_t at = plausible_ns(cause.time());
      const int64_t ran = start == nullptr ? 0 : plausible_ns(at - plausible_ns(start->time()));
      const std::string text = to_utf8(cause.display_message().substr(0, kMaxCrashText));
      crashes.push_back({.task = std::format("{}/{}", alloc.name(), name),
                         .at = WallTime{at},
                         .cycle = Duration(ran + plausible_ns(event.start_delay())),
                         .message = std::format("task \"{}\" crashed: {}", name, text),
                         .alloc_id = alloc.id(),
                         .was_healthy = alloc.deployment_status().healthy()});
    }
  }
  return crashes;
}

void watch_probation(const schema::DeviceRecord& before, const Conduct& conduct, WallTime now,
                     schema::DeviceRecord& record) {
  const bool is_first = !before.has_good_version();
  if (!is_first && before.good_version() != record.good_version()) note_new_good_version(before, record);
  if (conduct.probation == Duration::zero() || !conduct.is_eligible) end_probation(record);
  if (conduct.is_interrupted || !conduct.is_eligible) return record.clear_probation();

  const bool is_due = is_first || (record.has_passed_version() && !record.has_probation());
  if (is_due && conduct.probation != Duration::zero()) begin_probation(before, conduct, now, record);

  if (record.has_probation() && !record.probation().excused()) judge_conduct(conduct, now, record);
  else if (conduct.is_observed) note_steadiness(conduct, now, record);

  const bool is_served = record.has_probation() && record.probation().until() <= now.unix_ns;
  if (is_served && conduct.is_observed && record.probation().doubt().empty()) end_probation(record);
}

std::optional<WallTime> next_look(const schema::DeviceRecord& record, WallTime now) {
  std::optional<WallTime> next;
  if (!record.unsteady().empty()) next = now + kUnsteadyLook;

  const schema::Probation& probation = record.probation();
  for (const int64_t at :
       {record.failure().retry_at(), probation.until(), probation.crash_doubted_until(), probation.check_due()}) {
    if (at > now.unix_ns) next = std::min(WallTime{at}, next.value_or(WallTime{at}));
  }
  return next;
}

}  // namespace steppe::fleets
