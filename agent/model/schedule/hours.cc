#include "agent/model/schedule/hours.h"

#include <algorithm>
#include <format>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr Duration kMaxSetBack = std::chrono::hours(3);
constexpr Duration kOneSecond = std::chrono::seconds(1), kOneDay = std::chrono::hours(24);

std::chrono::seconds no_offset(WallTime) { return {}; }

Error wrong_key(std::string_view key, const std::string& text, std::string_view reason) {
  return {Code::kInvalid, std::format("schedule: {} = \"{}\": {}", key, text, reason)};
}

Result<CronExpression> parse_end(const std::string& text) {
  const auto fields = std::ranges::count_if(split(text, ' '), [](std::string_view field) { return !field.empty(); });
  if (fields != 2 || text.contains('\t')) return Error(Code::kInvalid, "expected a minute and an hour, as in \"30 6\"");
  return CronExpression::parse(text + " * * *");
}

std::string schedules_target() { return std::format("${{attr.{}}}", kSchedulesAttribute); }

bool asks_for_schedules(const schema::Constraint& constraint) {
  return constraint.operand() == "is_set" && constraint.l_target() == schedules_target();
}

}  // namespace

Result<Hours> Hours::parse(const schema::TaskSchedule& schedule) {
  if (!schedule.has_cron()) return Error(Code::kInvalid, "schedule: it needs a `cron` block with `start` and `end`");
  const schema::TaskScheduleCron& cron = schedule.cron();

  const Result<CronExpression> start = CronExpression::parse(cron.start()), end = parse_end(cron.end());
  if (!start.ok()) return wrong_key("start", cron.start(), start.error().message());
  if (!end.ok()) return wrong_key("end", cron.end(), end.error().message());

  const bool is_local = cron.timezone().empty() || cron.timezone() == "Local";
  const Result<UtcOffset> offset = find_time_zone(is_local ? "Local" : cron.timezone());
  if (!offset.ok() && !is_local)
    return wrong_key("timezone", cron.timezone(), "this host's tz database (package tzdata) has no such zone");

  Hours hours;
  hours.start_ = *start;
  hours.end_ = *end;
  hours.offset_ = offset.ok() ? *offset : UtcOffset(no_offset);
  hours.zone_ = is_local ? "local time" : cron.timezone();
  return hours;
}

// Returns the zone's time as if it were UTC. It stands still while the clocks repeat an hour.
WallTime Hours::clock_reading(WallTime now) const {
  const WallTime shown = now + offset_(now);
  WallTime before = now + -kMaxSetBack, after = now;
  const std::chrono::seconds former = offset_(before);
  if (former <= offset_(now)) return shown;

  while (after.unix_ns - before.unix_ns > 1) {
    const WallTime middle{before.unix_ns + (after.unix_ns - before.unix_ns) / 2};
    (offset_(middle) == former ? before : after) = middle;
  }
  return std::max(shown, before + former);
}

bool Hours::contains(WallTime now) const {
  const WallTime reading = clock_reading(now);

  // Every day has an end.
  WallTime last_end = reading + -kOneDay;
  for (auto end = end_.next(last_end, no_offset); end && *end <= reading; end = end_.next(last_end, no_offset))
    last_end = *end;

  // A start at the time of an end wins.
  const std::optional<WallTime> start = start_.next(last_end + -kOneSecond, no_offset);
  return start && *start <= reading;
}

std::optional<std::string> Hours::next_start(WallTime now) const {
  const std::optional<WallTime> start = start_.next(clock_reading(now), no_offset);
  if (!start) return std::nullopt;

  const std::chrono::sys_seconds time{std::chrono::floor<std::chrono::seconds>(Duration(start->unix_ns))};
  return std::format("{:%F %R} {}", time, zone_);
}

bool has_schedule(const schema::Task& task) { return task.has_schedule() && task.lifecycle().hook() != "poststop"; }

bool keeps_hours(const schema::TaskGroup& group) {
  return std::ranges::any_of(group.constraints(), asks_for_schedules);
}

void set_keeps_hours(schema::TaskGroup& group, bool keeps) {
  auto& constraints = *group.mutable_constraints();
  constraints.erase(std::remove_if(constraints.begin(), constraints.end(), asks_for_schedules), constraints.end());
  if (!keeps) return;

  schema::Constraint& added = *constraints.Add();
  added.set_l_target(schedules_target());
  added.set_operand("is_set");
}

}  // namespace steppe::model
