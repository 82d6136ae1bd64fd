#pragma once

#include <optional>

#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// What a job asks of the standby copies of its data. It says so by meta keys of the job or a group, which Nomad parses
// too. Pure.
namespace steppe::model {

struct StandbyPolicy {
  std::optional<bool> wanted = {};  // absent: the cluster's setting decides
  Duration interval = std::chrono::minutes(5);
  Duration max_pause = std::chrono::milliseconds(250);
  std::optional<Duration> lease = {};  // is set if the group fails over by itself, and has one writer at a time
  std::optional<Duration> max_loss = {};  // of such a failover; absent: any
  bool overlaps = false;  // It fails over by itself without a lease, and may run twice for a while.

  bool is_automatic() const { return lease || overlaps; }
  bool operator==(const StandbyPolicy&) const = default;
};

// kInvalid names the settings that contradict each other.
Result<StandbyPolicy> parse_standby_policy(const schema::Job& job, const schema::TaskGroup& group);
// For a stored job. An earlier release may have stored any value, and then the defaults apply.
StandbyPolicy standby_policy(const schema::Job& job, const schema::TaskGroup& group);
Result<> check_standby_policies(const schema::Job& job);

}  // namespace steppe::model
