#include "agent/model/updates/data_reverts.h"

#include <algorithm>

#include "agent/model/group_data.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/update_kind.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {

bool mounts_data(const schema::Job& job, const schema::TaskGroup& group) {
  const auto is_kept = [&](const GroupData& data) { return data.writable && is_worth_keeping(job, group, data); };
  const auto is_written_csi = [](const auto& volume) {
    return volume.second.type() == "csi" && !volume.second.read_only();
  };
  return std::ranges::any_of(group_data(group), is_kept) || std::ranges::any_of(group.volumes(), is_written_csi);
}

std::set<std::string> groups_that_reach_data(const schema::Job& job, const std::set<std::string>& stateful) {
  std::set<std::string> found = stateful;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (!stateful.contains(group.name()) && !mounts_data(job, group)) continue;
    found.insert(group.name());
    found.merge(dependents_of(job, group.name()));
  }
  return found;
}

bool may_go_back(const schema::Job& failed, const schema::Job& former, const std::set<std::string>& stateful) {
  const auto asks_for_it = [](const schema::TaskGroup& group) { return group.update().auto_revert(); };
  const std::set<std::string> with_data = groups_that_reach_data(failed, stateful);
  return std::ranges::all_of(failed.task_groups(), [&](const schema::TaskGroup& group) {
    return !with_data.contains(group.name()) || asks_for_it(group) ||
           update_kind(former, failed, group.name()) != UpdateKind::kDestructive;
  });
}

}  // namespace steppe::model
