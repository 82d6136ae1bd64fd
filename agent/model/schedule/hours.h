#pragma once

#include <optional>
#include <string>

#include "agent/model/cron.h"

namespace steppe::schema {
class Task;
class TaskGroup;
class TaskSchedule;
}  // namespace steppe::schema

namespace steppe::model {

// The times at which a task may run: from each `start` to the next `end`, on the clocks of a time zone. They depend on
// the present time alone, so a reboot or a step of the clock misses nothing.
//
// A time that daylight saving skips takes effect at the jump. A time that it repeats takes effect only once.
class Hours {
 public:
  // kInvalid names the key that is wrong. Reads the system's tz database.
  static Result<Hours> parse(const schema::TaskSchedule& schedule);

  bool contains(WallTime now) const;
  // As in "2027-01-04 22:00 Europe/Berlin". Absent if no start is left.
  std::optional<std::string> next_start(WallTime now) const;

 private:
  WallTime clock_reading(WallTime now) const;

  CronExpression start_, end_;
  UtcOffset offset_;
  std::string zone_;
};

// A node that keeps hours has this attribute.
inline constexpr const char* kSchedulesAttribute = "steppe.task_schedules";

// A poststop task has none, since its allocation could not end.
bool has_schedule(const schema::Task& task);

// A group keeps hours if the servers have constrained it to nodes with that attribute (decision 0483).
bool keeps_hours(const schema::TaskGroup& group);
void set_keeps_hours(schema::TaskGroup& group, bool keeps);

}  // namespace steppe::model
