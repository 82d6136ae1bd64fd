#include "agent/model/groups/start_order.h"

#include <algorithm>
#include <array>
#include <format>
#include <set>

#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

using Stage = GroupProgress::Stage;
using Until = GroupDependency::Until;

// Both are in the order of Until.
constexpr std::array<std::string_view, 3> kUntilWords{"started", "healthy", "completed"};
constexpr std::array<std::string_view, 3> kUntilPhrases{"start", "be healthy", "complete"};

Result<GroupDependency> parse_dependency(std::string_view entry) {
  std::vector<std::string_view> parts = split(entry, ':');
  for (std::string_view& part : parts) part = trim(part);

  GroupDependency dependency{.group = std::string(parts.front())};
  dependency.optional = parts.size() > 1 && parts.back() == "optional";
  if (dependency.optional) parts.pop_back();

  const auto word = std::ranges::find(kUntilWords, parts.size() > 1 ? parts[1] : kUntilWords[0]);
  if (dependency.group.empty() || parts.size() > 2 || word == kUntilWords.end()) {
    return Error(Code::kInvalid, std::format("meta {}: \"{}\" must be GROUP, GROUP:started, GROUP:healthy or "
                                             "GROUP:completed, and may end in :optional",
                                             job_settings::kAfter.key, entry));
  }
  dependency.until = static_cast<Until>(word - kUntilWords.begin());
  return dependency;
}

bool is_met(const schema::Job& job, const GroupDependency& dependency, std::span<const GroupProgress> allocs) {
  const auto group = std::ranges::find(job.task_groups(), dependency.group, &schema::TaskGroup::name);
  if (group == job.task_groups().end()) return dependency.optional;
  if (group->count() == 0) return dependency.optional || is_stopped(*group);

  const bool to_complete = dependency.until == Until::kCompleted;
  const Stage needed = to_complete                           ? Stage::kCompleted
                       : dependency.until == Until::kHealthy ? Stage::kHealthy
                                                             : Stage::kStarted;
  uint64_t ready = 0;
  uint64_t failed = 0;
  uint64_t under_way = 0;
  for (const GroupProgress& alloc : allocs) {
    if (alloc.group != dependency.group || (to_complete && alloc.outdated)) continue;
    ++(alloc.stage >= needed ? ready : alloc.failed ? failed : under_way);
  }

  if (ready >= (to_complete ? count_per_instance(job, *group) : 1)) return true;
  return dependency.optional && failed > 0 && under_way == 0;
}

}  // namespace

Result<std::vector<GroupDependency>> parse_dependencies(const schema::TaskGroup& group) {
  std::vector<GroupDependency> dependencies;
  for (const std::string_view entry : job_settings::kAfter.of(group).list()) {
    STEPPE_TRY(dependencies.emplace_back(), parse_dependency(entry));
  }
  return dependencies;
}

std::vector<GroupDependency> dependencies_of(const schema::TaskGroup& group) {
  return or_default(parse_dependencies(group));
}

std::vector<GroupDependency> dependencies_after_reboot(const schema::Job& job, const schema::TaskGroup& group) {
  std::vector<GroupDependency> all = dependencies_of(group);
  std::set<std::string> replaced;
  for (size_t i = 0; i < all.size(); ++i) {
    const GroupDependency done = all[i];
    const auto other = std::ranges::find(job.task_groups(), done.group, &schema::TaskGroup::name);
    if (done.until != Until::kCompleted || other == job.task_groups().end() || !replaced.insert(done.group).second)
      continue;

    for (GroupDependency& inherited : dependencies_of(*other)) {
      inherited.optional = inherited.optional || done.optional;
      all.push_back(std::move(inherited));
    }
  }

  std::erase_if(all, [](const GroupDependency& one) { return one.until == Until::kCompleted; });
  return all;
}

bool others_wait_for(const schema::Job& job, std::string_view group) {
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& other) {
    return std::ranges::contains(dependencies_of(other), group, &GroupDependency::group);
  });
}

bool runs_once(const schema::Job& job, const schema::TaskGroup& group) {
  return job_settings::kOnce.of(group).is_on() && job.type() != "batch" && job.type() != "sysbatch";
}

std::string unmet_dependency(const schema::Job& job, std::span<const GroupDependency> dependencies,
                             std::span<const GroupProgress> allocs) {
  for (const GroupDependency& dependency : dependencies) {
    if (is_met(job, dependency, allocs)) continue;
    return std::format("group {} to {}", dependency.group, kUntilPhrases.at(static_cast<size_t>(dependency.until)));
  }
  return "";
}

}  // namespace steppe::model
