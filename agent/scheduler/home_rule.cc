#include "agent/scheduler/home_rule.h"

#include <algorithm>

#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::scheduler {
namespace {

struct HomeSeeker {
  const state::Snapshot& snapshot;
  const schema::Job& job;
  const schema::TaskGroup& group;
};

bool is_absent(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return !node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected;
}

// A `disconnect` block says what happens while a node is absent. It says nothing of drains and updates.
bool waits_by_default(const HomeSeeker& seeker, std::string_view node_id) {
  if (model::standby_policy(seeker.job, seeker.group).lease) return true;
  if (seeker.group.count() != 1 || !volumes::waits_for_homes(seeker.snapshot).value_or(false)) return false;
  return !seeker.group.has_disconnect() || !is_absent(seeker.snapshot, node_id);
}

// A restore can forget moves, or replay them out of order. The copies of a dynamic volume share its creation time.
std::string node_after_forgotten_moves(const HomeSeeker& seeker, const std::string& node_id,
                                       const schema::HomeData& data) {
  if (data.kind() != model::kHostVolume || seeker.snapshot.restored_index() == 0) return node_id;
  if (is_absent(seeker.snapshot, node_id)) return node_id;

  auto copies = tables::kHostVolumesByName.list(seeker.snapshot, data.name());
  std::erase_if(copies, [&](const auto& one) { return one.namespace_() != seeker.job.namespace_(); });
  const auto gone = std::ranges::find(copies, node_id, &schema::HostVolume::node_id);
  const auto is_usable_there = [&](const auto& one) { return one.node_id() == node_id && one.state() == "ready"; };
  if (gone == copies.end() || std::ranges::any_of(copies, is_usable_there)) return node_id;

  for (const schema::HostVolume& copy : copies) {
    if (copy.create_time() == gone->create_time() && copy.state() == "ready" &&
        !is_absent(seeker.snapshot, copy.node_id()))
      return copy.node_id();
  }
  return node_id;
}

HomeRule own_rule(const HomeSeeker& seeker, const schema::Home& home, const std::vector<schema::HomeData>& used) {
  const auto is_disk = [](const schema::HomeData& data) { return data.kind() == model::kStickyDisk; };
  const bool waits = !std::ranges::all_of(used, is_disk) &&
                     (model::has_sticky_volume(seeker.group) || waits_by_default(seeker, home.copies(0).node_id()));

  HomeRule rule{.data = volumes::describe_data(used)};
  if (const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home)) {
    rule.node_id = copy->node_id();
    for (const schema::HomeData& data : used) rule.node_id = node_after_forgotten_moves(seeker, rule.node_id, data);
    rule.binding = waits;
  } else if (waits) {
    for (int i = 1; i < home.copies_size(); ++i) rule.outdated.push_back(home.copies(i).node_id());
  }

  // A node starts no task on a named volume that was moved away.
  const auto was_moved = [](const schema::HomeData& data) {
    return data.kind() == model::kNamedVolume && !data.moved_to().empty();
  };
  for (int i = 1; i < home.copies_size() && !waits; ++i) {
    if (std::ranges::any_of(home.copies(i).data(), was_moved)) rule.outdated.push_back(home.copies(i).node_id());
  }
  return rule;
}

bool suits(const HomeSeeker& seeker, model::ConstraintChecker& checker, std::string_view node_id) {
  const auto node = volumes::find_node(seeker.snapshot, node_id);
  return node && job_admits(seeker.job, node->datacenter(), node->pool()) &&
         check_node(checker, GroupAsk(seeker.job, seeker.group), node->decode()).ok();
}

bool has_owner(const HomeSeeker& seeker, const schema::Home& home) {
  if (home.job_id() == seeker.job.id()) return model::find_group(seeker.job, home.task_group()) != nullptr;

  const auto job = seeker.snapshot.job(home.namespace_(), home.job_id());
  return job && !job->stop() && model::find_group(job->decode(), home.task_group()) != nullptr;
}

// A renamed group inherits the home of its data. Another job only prefers it, since it may just use the same name.
HomeRule heir_rule(const HomeSeeker& seeker, const model::GroupData& data, std::string_view alloc_name) {
  const std::string_view index = alloc_name.substr(std::min(alloc_name.rfind('['), alloc_name.size()));
  HomeRule rule;
  std::pair<bool, uint64_t> best;
  for (const schema::Home& home : volumes::homes_with(seeker.snapshot, seeker.job.namespace_(), data)) {
    const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home);
    if (copy == nullptr || !home.name().ends_with(index) || has_owner(seeker, home)) continue;

    const bool same_job = home.job_id() == seeker.job.id();
    const std::vector<schema::HomeData> used = volumes::used_data(seeker.snapshot, *copy, seeker.job, seeker.group);
    if (used.empty() || std::pair(same_job, copy->generation()) < best) continue;

    best = {same_job, copy->generation()};
    rule = own_rule(seeker, home, used);
    rule.binding = rule.binding && same_job;
  }
  return rule;
}

// A backup or a restore follows the service that writes the data. Another service that writes is not drawn to it, but
// it is to a named volume from before homes. Of several copies, one on a node that takes work is chosen.
HomeRule visitor_rule(const HomeSeeker& seeker, model::ConstraintChecker& checker, const model::GroupData& data) {
  const bool visits = !data.writable || seeker.job.type() == "batch";
  HomeRule rule;
  bool found_in_use = false;
  for (const schema::Home& home : volumes::homes_with(seeker.snapshot, seeker.job.namespace_(), data)) {
    const schema::HomeCopy* copy = volumes::home_copy(seeker.snapshot, home);
    const bool owned = !home.job_id().empty();
    if (copy == nullptr || (owned && !visits) || (!owned && !rule.node_id.empty())) continue;
    if (!suits(seeker, checker, copy->node_id())) continue;

    const bool in_use = owned && has_owner(seeker, home);
    if (found_in_use && !in_use) continue;
    found_in_use = in_use;

    rule = {.node_id = copy->node_id(),
            .binding = owned && waits_by_default(seeker, copy->node_id()),
            .data = data.kind + " " + data.name,
            .writer = home.job_id()};
    if (in_use && volumes::find_node(seeker.snapshot, copy->node_id())->placeable()) break;
  }
  return rule;
}

}  // namespace

bool HomeRule::allows(std::string_view node) const {
  return binding ? node == node_id : !std::ranges::contains(outdated, node);
}

HomeRule home_rule(const state::Snapshot& snapshot, model::ConstraintChecker& checker, const schema::Job& job,
                   const schema::TaskGroup& group, std::string_view alloc_name) {
  const std::vector<model::GroupData> asked = model::group_data(group);
  if (asked.empty()) return {};

  const HomeSeeker seeker{snapshot, job, group};
  const std::string key = volumes::key_of({job.namespace_(), job.id(), alloc_name});
  if (const auto home = tables::kHomes.find(snapshot, key)) {
    const std::vector<schema::HomeData> used = volumes::used_data(snapshot, home->copies(0), job, group);
    if (!used.empty()) return own_rule(seeker, *home, used);
  }

  if (group.count() != 1) return {};
  for (const model::GroupData& data : asked) {
    if (!model::is_lasting(job, group, data)) continue;

    const bool may_inherit = job.type() == "service" && data.writable && data.kind != model::kStickyDisk;
    HomeRule rule = may_inherit ? heir_rule(seeker, data, alloc_name) : HomeRule();
    if (rule.node_id.empty()) rule = visitor_rule(seeker, checker, data);
    if (!rule.node_id.empty()) return rule;
  }
  return {};
}

}  // namespace steppe::scheduler
