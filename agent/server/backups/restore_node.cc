#include "agent/server/backups/restore_node.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/settings/job_settings.h"
#include "agent/scheduler/feasibility.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kMaxProbes = 8, kMaxRefusalsShown = 4;

// A node need not have the dynamic volumes, since the failover creates them.
volumes::VolumeGroup group_to_place(const state::Snapshot& snapshot, std::vector<schema::Home> homes) {
  volumes::VolumeGroup group;
  for (schema::Home& home : homes) {
    if (home.copies().empty()) home.add_copies();
    for (const schema::HomeData& data : volumes::data_to_save(snapshot, home)) {
      if (!data.volume_id().empty())
        group.volumes.push_back(volumes::move_from("", home.namespace_(), data.name(), data.volume_id()));
    }
    home.mutable_copies(0)->clear_data();
  }
  group.homes = std::move(homes);
  return group;
}

// A volume without a job has no constraints to keep it from a customer's device, or from the files of another node.
std::string why_only_if_named(const state::Snapshot& snapshot, const schema::Home& home, const std::string& node_id) {
  if (snapshot.job(home.namespace_(), home.job_id())) return "";

  const auto node = volumes::find_node(snapshot, node_id);
  if (state::is_edge(*node)) return "it is an edge node, which a restore takes only if it is named";
  for (const schema::HomeData& data : volumes::data_to_save(snapshot, home)) {
    for (const schema::Home& other : volumes::namesakes_on(snapshot, node_id, home, data)) {
      const auto has_files = [&](const auto& one) { return volumes::is_same_data(one, data) && one.held_files(); };
      if (std::ranges::any_of(volumes::copy_on(other, node_id)->data(), has_files))
        return std::format(
            "it has a {} {} of its own, which a restore replaces only if it names the node and may overwrite",
            data.kind(), data.name());
    }
  }

  const std::vector<volumes::GroupOfJob> users = volumes::groups_using(snapshot, home);
  const auto admits = [&](const auto& user) {
    return scheduler::job_admits(user.job, node->datacenter(), node->pool());
  };
  return users.empty() || std::ranges::any_of(users, admits) ? "" : "its jobs run in another datacenter or pool";
}

// The home comes first while it is up, and then the node with most free memory.
std::vector<MoveTarget> restore_targets(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes,
                                        const std::string& named) {
  const volumes::VolumeGroup group = group_to_place(snapshot, homes);
  const schema::Home& home = homes.front();
  const std::string own = home.copies().empty() ? "" : home.copies(0).node_id();
  std::vector<MoveTarget> targets = move_targets(snapshot, group);
  for (MoveTarget& target : targets) {
    // The instance's own allocation holds its ports and memory at its home.
    if (const Result<> current = state::check_floor(snapshot, target.node_id); !current.ok())
      target.refusal = current.error().message();
    else if (target.node_id == own) target.refusal.clear();
    else if (target.refusal.empty()) target.refusal = target_refusal(snapshot, group, target.node_id);
    if (target.refusal.empty() && target.node_id != own && named.empty())
      target.refusal = why_only_if_named(snapshot, home, target.node_id);
  }

  std::ranges::stable_partition(targets, [&](const MoveTarget& target) { return target.node_id == own; });
  // Groups that stay together must meet again, on the node to which the first of them was restored.
  for (const schema::Home& other : volumes::homes_kept_together(snapshot, home.namespace_(), home.job_id())) {
    const schema::HomeCopy* copy = volumes::home_copy(snapshot, other);
    if (copy != nullptr)
      std::ranges::stable_partition(targets,
                                    [&](const MoveTarget& target) { return target.node_id == copy->node_id(); });
  }
  if (!named.empty()) std::erase_if(targets, [&](const MoveTarget& target) { return target.node_id != named; });
  return targets;
}

}  // namespace

io::Task<Result<std::string>> choose_restore_node(BackupContext& context, std::vector<schema::Home> homes,
                                                  std::string named, std::stop_token stop) {
  const std::vector<MoveTarget> targets = restore_targets(context.core.store.snapshot(), homes, named);
  std::vector<std::string> refusals;
  size_t probes = 0;
  for (const MoveTarget& target : targets) {
    std::string why = target.refusal;
    if (why.empty()) {
      if (++probes > kMaxProbes) break;
      // After a rebuild, lost nodes count as ready for a while.
      const Result<> probed = co_await context.probe(target.node_id, stop);
      if (probed.ok()) co_return target.node_id;
      why = probed.error().message();
    }
    if (refusals.size() < kMaxRefusalsShown)
      refusals.push_back(std::format("{}: {}", node_for_people(context.core.store.snapshot(), target.node_id), why));
  }

  if (!refusals.empty()) co_return Error(Code::kInvalid, "no node can take it: " + join(refusals, "; "));
  co_return Error(Code::kInvalid,
                  named.empty() ? "no node is ready and eligible" : "that node is not ready and eligible");
}

Result<std::string> node_for_dump(const state::Snapshot& snapshot, const schema::Home& home, const std::string& named) {
  if (backup_policy_of(snapshot, home).task.empty())
    return {Code::kInvalid,
            std::format("the backup is a dump, and no task has meta {}", job_settings::kBackupLoad.key)};
  if (alloc_at_home(snapshot, home).empty()) {
    return {
        Code::kInvalid,
        std::format(
            "the backup is a dump, which only a running task can load: start the instance empty, with {} if its home "
            "is lost",
            CommandLine("job home release").in(home.namespace_()).operand(home.job_id()).placeholder("NODE").quoted())};
  }
  if (!named.empty() && named != home.copies(0).node_id())
    return {Code::kInvalid, "the backup is a dump, which is loaded on the node where the instance runs"};
  STEPPE_TRY_VOID(state::check_floor(snapshot, home.copies(0).node_id()));
  return home.copies(0).node_id();
}

}  // namespace steppe::server
