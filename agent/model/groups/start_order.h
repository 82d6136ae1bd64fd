#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// A group can wait for other groups of its job, and can run only once for each version (decision 0361). Pure.
namespace steppe::model {

// One entry of steppe_after: GROUP[:started|healthy|completed][:optional].
struct GroupDependency {
  enum class Until : uint8_t { kStarted, kHealthy, kCompleted };
  std::string group;
  Until until = Until::kStarted;
  bool optional = false;  // it is skipped if the group is absent, has failed or is unhealthy

  bool operator==(const GroupDependency&) const = default;
};

// kInvalid names the entry, and what an entry looks like.
Result<std::vector<GroupDependency>> parse_dependencies(const schema::TaskGroup& group);
// For a stored job. An earlier release may have stored any value, which then counts as none.
std::vector<GroupDependency> dependencies_of(const schema::TaskGroup& group);
// For a task that has run, and starts again after a reboot. A group that had to complete does not run again, so what
// that one has waited for takes its place.
std::vector<GroupDependency> dependencies_after_reboot(const schema::Job& job, const schema::TaskGroup& group);

bool others_wait_for(const schema::Job& job, std::string_view group);

// Whether the group's tasks end for good, in a job whose other groups go on. Its allocation stays until it is replaced.
bool runs_once(const schema::Job& job, const schema::TaskGroup& group);

// One allocation that another may wait for.
struct GroupProgress {
  enum class Stage : uint8_t { kPending, kStarted, kHealthy, kCompleted };
  std::string group;
  Stage stage = Stage::kPending;
  bool failed = false;  // or was found unhealthy
  bool outdated = false;  // it is of an earlier version of the job than the one that waits
};

// Returns the first dependency that is not met, as in "group db to be healthy", or "". One allocation that has started
// or is healthy will do. All must have completed, and none of those may be outdated.
std::string unmet_dependency(const schema::Job& job, std::span<const GroupDependency> dependencies,
                             std::span<const GroupProgress> allocs);

}  // namespace steppe::model
