#include "agent/monitoring/conditions/home_conditions.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/update_kind.h"
#include "agent/model/volume_owner.h"
#include "agent/monitoring/conditions/disk_conditions.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/monitoring/conditions/hardware_conditions.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/standby_conditions.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/node.pb.h"
#include "agent/server/nodes/leave_drain.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/seeds/seed.h"
#include "init/base/text.h"

namespace steppe::conditions {
namespace {

constexpr Duration kLongReboot = std::chrono::minutes(3);
constexpr Duration kOtherWritersLook = std::chrono::seconds(30);  // another job's changes do not mark this one

// Returns the node's name, or its id where the name could mean another node.
std::string word_for_node(const state::Snapshot& snapshot, const std::string& node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node) return node_id.substr(0, 8);

  bool is_unique = true;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& other) {
    is_unique = other.name() != node->name() || other.id() == node->id();
    return is_unique;
  });
  return is_unique ? std::string(node->name()) : node_id.substr(0, 8);
}

steps::Copy copy_of(const state::Snapshot& snapshot, const schema::Job& job, const std::string& alloc_name,
                    const std::string& node_id) {
  const bool alone = job.task_groups_size() == 1 && job.task_groups(0).count() == 1;
  return {{job.namespace_(), job.id()}, alone ? "" : alloc_name, word_for_node(snapshot, node_id)};
}

Advice accept_step(const schema::Job& job, const std::string& alloc_name) {
  const bool alone = job.task_groups_size() == 1 && job.task_groups(0).count() == 1;
  return steps::accept_loss({job.namespace_(), job.id()}, alone ? "" : alloc_name);
}

// A bind of a configuration file often lacks ":ro".
Advice how_to_avoid_tie(const schema::Job& job, const std::string& alloc_name) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (!alloc_name.starts_with(std::format("{}.{}[", job.id(), group.name()))) continue;
    for (const model::GroupData& data : model::group_data(group)) {
      if (data.kind != model::kHostPath || !data.writable || !model::is_lasting(job, group, data)) continue;
      return ". A host path ties no job to a node if it is mounted with `:ro`, or listed in the meta key "
             "`steppe_cache`";
    }
  }
  return "";
}

bool has_left(const state::NodeView& view) {
  if (view.eligible() || view.draining()) return false;

  const schema::DrainMetadata drain = view.decode().last_drain();
  return drain.status() == "complete" && server::is_leave_drain(drain);
}

HomeWait wait_for_node(const state::Snapshot& snapshot, const schema::Job& job, const std::string& name,
                       const scheduler::HomeRule& rule, const state::NodeView& node) {
  const std::string state = why_takes_no_work(snapshot, node);
  const bool is_volume = model::volume_of_owner(rule.writer).has_value();
  const std::string whose = rule.writer.empty() || is_volume ? "its" : std::format("job {}'s", rule.writer);
  std::string cause = std::format("instance {} waits for node {}, which has {} {}{}", name, node.name(), whose,
                                  rule.data, state.empty() ? "" : " and " + state);
  if (rule.same_content) cause += ". No other node with room has the same files there";

  Advice step = state.empty() ? "make it fit on that node" : how_to_reopen(snapshot, node);
  const bool is_too_old = state::is_below_floor(node);
  if (state.empty() && is_too_old) step = "upgrade that node's agent";
  const bool left = has_left(node);
  if (left) step = "run " + steps::join_cluster() + " on that host, which has left the cluster";
  if (rule.imported) {
    step += ", or import the data on another node";
  } else if (rule.writer.empty()) {
    const auto home = tables::kHomes.find(snapshot, volumes::key_of({job.namespace_(), job.id(), name}));
    const std::optional<Advice> recovery = home ? how_to_recover(snapshot, *home) : std::nullopt;
    if (recovery) cause += describe_stake(snapshot, volumes::home_key(*home));
    const std::string next = state.empty() ? ", or " : ", ";
    if (node.status() == state::NodeStatus::kReady && !left && !is_too_old && can_move_data_off(node.decode()))
      step += ", take the data along with " + steps::drain_with_data(rule.node_id);
    else if (recovery) step += next + *recovery;
    else step += next + "restore its backup if the node is lost for good (see Lost volumes in the manual)";
    if (!state.empty()) {
      step += ", or start it elsewhere without that data: " +
              steps::release_copy(copy_of(snapshot, job, name, rule.node_id));
    }
    step += how_to_avoid_tie(job, name);
  } else if (is_volume && node.status() == state::NodeStatus::kReady) {
    step += ", or take the data along with " + steps::drain_with_data(rule.node_id);
  } else if (is_volume) {
    for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), rule.writer)) {
      const auto recovery = home.copies(0).node_id() == rule.node_id ? how_to_recover(snapshot, home) : std::nullopt;
      if (recovery) step += ", or " + *recovery;
    }
  } else if (rule.shares) {
    step += ", or give the volume another name if the jobs are not meant to share it";
  }
  return {{.cause = cause, .next_step = step, .excused_until = absence_excused_until(node)}, state.empty()};
}

// A node starts no task on the copy that a move has left, whichever copy the owner keeps.
Advice how_to_undo_move(const state::Snapshot& snapshot, const schema::Job& job, const std::string& name,
                        const std::string& node_id) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::HomeCopy* copy = volumes::copy_on(home, node_id);
    if (home.name() != name || copy == nullptr) continue;

    for (const schema::HomeData& data : copy->data()) {
      if (data.moved_to().empty()) continue;
      return ". A move has left that copy, so first delete the newer ones and run " +
             steps::cancel_move({{job.namespace_(), data.name()}, node_id, data.kind(), data.volume_id()});
    }
  }
  return "";
}

HomeWait wait_for_restore(const schema::Job& job, const std::string& name, const scheduler::HomeRule& rule) {
  if (rule.writer.empty() || model::volume_of_owner(rule.writer)) return {.diagnosis = {}, .has_own_condition = true};

  return {{std::format("instance {} waits because job {} has lost the data of its {}, and a backup would be empty",
                       name, rule.writer, rule.data),
           "restore that data or accept its loss: see " + steps::job_status({job.namespace_(), rule.writer})}};
}

// The instance's home was removed, and each node that it has tried has other files.
HomeWait wait_for_content(const state::Snapshot& snapshot, const schema::Job& job, const std::string& name,
                          const scheduler::HomeRule& rule) {
  const auto home = tables::kHomes.find(snapshot, volumes::key_of({job.namespace_(), job.id(), name}));
  const std::string node_id = home ? home->copies(0).node_id() : "";
  return {{std::format("instance {} has found no node with room and the same files at its {}", name, rule.data),
           "let it start on other files with " + steps::release_copy(copy_of(snapshot, job, name, node_id)) +
               how_to_avoid_tie(job, name)}};
}

void examine_faults(const state::Snapshot& snapshot, const schema::Job& job, const schema::Home& home, Findings& out) {
  const schema::HomeCopy* copy = scheduler::held_back_copy(snapshot, home);
  if (copy == nullptr) return;
  const schema::HomeData& data =
      *std::ranges::find_if(copy->data(), [](const schema::HomeData& one) { return !one.fault().empty(); });

  const bool unmounted = data.fault() == volumes::kOtherFileSystem;
  const std::string path = data.path().empty() || data.path() == data.name() ? "" : " at " + data.path();
  const std::string state = describe_fault(data);
  Advice first = unmounted ? "mount that file system, and the task starts by itself"
                           : "stop the job, restore the files and start it again";
  const std::optional<Advice> recovery = how_to_recover(snapshot, home);
  if (recovery) first += ". You can also " + *recovery;
  else if (!unmounted && data.mount_point().empty())
    first = "restore it with " + steps::restore_backup({home.namespace_(), home.job_id()}, home.name());
  first = how_to_repair(snapshot, copy->node_id(), recovery).value_or(first);
  out.add(kDataMissing, home.name(),
          {std::format("instance {} does not start: its {} {}{} on node {} {}", home.name(), data.kind(), data.name(),
                       path, copy->node_name(), state),
           first + ". To start it on what the path holds now, run " + accept_step(job, home.name())});
}

// Going back to a node that is down would stop the instance until that returns.
Advice how_to_choose(const state::Snapshot& snapshot, const schema::Job& job, const schema::Home& home,
                     const schema::HomeCopy& older) {
  const Advice back = steps::keep_copy(copy_of(snapshot, job, home.name(), older.node_id()));
  const Advice stay = steps::keep_copy(copy_of(snapshot, job, home.name(), home.copies(0).node_id()));
  if (volumes::find_node(snapshot, older.node_id())->status() == state::NodeStatus::kReady)
    return "choose one copy: " + back + " goes back, and " + stay + " stays. Neither deletes files";

  return "bring node " + as_prose(older.node_name()) + " back to choose between the copies, or stay with " + stay +
         ", which deletes no files";
}

// Returns whether the instance has another copy that the owner can choose.
bool examine_split(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                   const schema::Home& home, Findings& out) {
  const schema::HomeCopy& newest = home.copies(0);
  bool any = false;
  for (int i = 1; i < home.copies_size(); ++i) {
    const schema::HomeCopy& older = home.copies(i);
    if (older.released() || !volumes::find_node(snapshot, older.node_id())) continue;
    std::vector<schema::HomeData> left = volumes::used_data(snapshot, older, job, group);
    std::erase_if(left, [&](const schema::HomeData& data) {
      return data.moved_to() == newest.node_id() || volumes::is_unchanged(data) || data.fault() == volumes::kPathEmpty;
    });
    if (left.empty()) continue;

    const std::string data = volumes::describe_data(left);
    const std::string cause =
        newest.restored()
            ? std::format("instance {} uses a copy on node {}, and its {} on node {} may have newer data", home.name(),
                          newest.node_name(), data, older.node_name())
            : std::format("instance {} has started on node {} without the data that it wrote to its {} on node {}",
                          home.name(), newest.node_name(), data, older.node_name());
    out.add(kDataSplit, home.name(), {cause, how_to_choose(snapshot, job, home, older)});
    out.depends_on_others = true;
    any = true;
  }
  return any;
}

void examine_loss(const state::Snapshot& snapshot, const schema::Job& job, const schema::Home& home, Findings& out) {
  using enum volumes::Loss;
  const volumes::Loss loss = volumes::loss_of(snapshot, home);
  if (loss == kNone || loss == kMissing) return;

  const std::string data = volumes::describe_data(volumes::data_at_stake(snapshot, home));
  const std::string& node = home.copies(0).node_name();
  std::string cause = std::format("has lost its {}: the copy on node {} was released", data, node);
  if (loss == kStartedEmpty) cause = std::format("has started on node {} without the files of its {}", node, data);
  if (loss == kNodeRemoved) cause = std::format("has lost its {}: node {} was removed", data, node);
  if (loss == kVolumeDeleted) cause = std::format("has lost its {}: it was deleted while node {} was down", data, node);

  out.add(kDataLost, home.name(),
          {std::format("instance {} {}. Nothing is copied or backed up meanwhile", home.name(), cause),
           how_to_recover(snapshot, home).value_or("restore the data (see Lost volumes in the manual)") +
               ", or go on with what its volumes hold now: " + accept_step(job, home.name())});
}

// A rollout or a reboot keeps the allocation on its node, so the scheduler has nothing that it cannot place.
void examine_kept_alloc(const state::Snapshot& snapshot, const schema::Job& job, const schema::Home& home,
                        Findings& out) {
  const schema::HomeCopy* copy = volumes::home_copy(snapshot, home);
  const auto node = copy != nullptr ? volumes::find_node(snapshot, copy->node_id()) : std::nullopt;
  if (!node || node->status() != state::NodeStatus::kDown || absence_excused_until(*node)) return;

  const auto is_kept = [&](const state::AllocView& alloc) {
    return !alloc.terminal() && alloc.name() == home.name() && alloc.node_id() == node->id();
  };
  const auto allocs = snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent);
  const std::optional<Advice> recovery = how_to_recover(snapshot, home);
  if (!recovery || std::ranges::none_of(allocs, is_kept)) return;

  const std::string cause = std::format("instance {} waits for node {}, which has not come back from a reboot{}",
                                        home.name(), node->name(), describe_stake(snapshot, volumes::home_key(home)));
  out.add(kWaitsForHome, home.name(), {cause, "bring that node back, " + *recovery}).hold = kLongReboot;
}

void examine_other_writers(const state::Snapshot& snapshot, const schema::Job& job, const schema::TaskGroup& group,
                           const schema::Home& home, WallTime now, Findings& out) {
  const schema::HomeCopy* copy = volumes::home_copy(snapshot, home);
  if (copy == nullptr || group.count() != 1) return;

  for (const schema::HomeData& data : volumes::used_data(snapshot, *copy, job, group)) {
    if (volumes::is_unchanged(data)) continue;
    for (const schema::Home& other : scheduler::other_writers(snapshot, job, home.name(), {data.kind(), data.name()})) {
      out.before(now, now + kOtherWritersLook);
      const schema::HomeCopy& theirs = other.copies(0);
      if (theirs.node_id() == copy->node_id()) continue;

      out.add(kDataNotShared, home.name(),
              {std::format("instance {} writes to {} {} on node {}, and {} to another of that name on node {}",
                           home.name(), data.kind(), data.name(), copy->node_name(), other.name(), theirs.node_name()),
               "if they are meant to share it, run both on one node; otherwise give one of them another name"});
    }
  }
}

// In a project's tree, "files/data" is "./data", and "above-2/data" is "../../data".
std::string bind_of(const schema::Job& job, const model::MountedSeed& seed) {
  constexpr std::string_view kAbove = "above-";
  constexpr uint64_t kMaxLevels = 64;
  const std::string top = seed.path.substr(0, seed.path.find('/')), below = seed.path.substr(top.size());
  if (!model::is_tree_of(job, seed.volume)) return model::folder_of_volume(seed.volume).value_or(seed.volume) + below;

  const uint64_t levels = top.starts_with(kAbove) ? parse_uint(top.substr(kAbove.size())).value_or(0) : 0;
  const std::vector<std::string> steps(std::min(levels, kMaxLevels), "..");
  return (steps.empty() ? "." : join(steps, "/")) + below;
}

}  // namespace

std::string describe_fault(const schema::HomeData& data) {
  if (data.fault() == volumes::kOtherFileSystem)
    return "is not on the file system that was mounted at " + data.mount_point();
  return "is empty, although it had files";
}

std::string why_takes_no_work(const state::Snapshot& snapshot, const state::NodeView& node) {
  if (node.status() != state::NodeStatus::kReady) return std::format("is {}", state::text(node.status()));
  if (server::awaits_profiles(snapshot, node.id())) return "waits for its profile";
  if (node.draining()) return "is draining";
  return node.eligible() ? "" : "is ineligible";
}

Advice how_to_reopen(const state::Snapshot& snapshot, const state::NodeView& node) {
  if (node.status() != state::NodeStatus::kReady) return "bring that node back";

  // Enabling the node would start jobs before their profile, or be refused for the rollout's sake.
  const std::vector<std::string> holders = server::ineligible_for(snapshot, node);
  if (std::ranges::contains(holders, "profile")) return "wait for that, and follow it with " + steps::list_profiles();
  if (holders.size() == 1 && holders.front() == "rollout")
    return "wait until the node is updated, and follow that with " + steps::rollout_status();
  return "run " + (node.draining() ? steps::end_drain(node.id().text()) : steps::make_eligible(node.id().text()));
}

void examine_copies(const state::Snapshot& snapshot, const schema::Job& job, WallTime now, Findings& out) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::TaskGroup* group = model::find_group(job, home.task_group());
    if (group == nullptr) continue;

    examine_faults(snapshot, job, home, out);
    examine_kept_alloc(snapshot, job, home, out);
    examine_other_writers(snapshot, job, *group, home, now, out);

    // The data of an empty start is not lost while the owner can go back to it.
    const bool is_split = examine_split(snapshot, job, *group, home, out);
    if (!is_split || volumes::loss_of(snapshot, home) != volumes::Loss::kStartedEmpty)
      examine_loss(snapshot, job, home, out);
  }
}

void examine_losses(const state::Snapshot& snapshot, const state::JobView& job, Findings& out) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.ns(), job.id())) {
    if (volumes::has_lost_data(snapshot, home)) examine_loss(snapshot, job.decode(), home, out);
  }
}

std::optional<HomeWait> why_waits_for_home(const state::Snapshot& snapshot, const schema::Job& job,
                                           const schema::TaskGroup& group) {
  if (!model::may_have_data(job, group) || job.type() == "system" || job.type() == "sysbatch") return std::nullopt;

  std::set<std::string> placed, alive;
  for (const auto& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (!alloc.terminal()) alive.insert(alloc.name());
    if (!alloc.terminal() && alloc.job().version() == job.version()) placed.insert(alloc.name());
  }

  // A move that has stopped an instance has its own condition.
  for (const auto& move : tables::kVolumeMoves.list(snapshot)) {
    if (move.space() == job.namespace_() && move.status() == volumes::kMoveRunning)
      placed.insert(move.instances().begin(), move.instances().end());
  }

  model::ConstraintChecker checker;
  std::optional<HomeWait> found;
  for (uint64_t index = 0; std::cmp_less(index, group.count()); ++index) {
    const std::string name = model::alloc_name(job.id(), group.name(), index);
    if (placed.contains(name)) continue;

    const scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, job, group, name);
    if (rule.lost) return wait_for_restore(job, name, rule);
    if (rule.imported && rule.node_id.empty()) {
      return HomeWait{{std::format("instance {} needs imported volumes that are apart: {}", name, rule.data),
                       "import them on one node, or move them there"}};
    }
    if (rule.same_content && rule.node_id.empty()) {
      if (rule.outdated.empty()) continue;
      return wait_for_content(snapshot, job, name, rule);
    }

    if (rule.binding || rule.same_content) {
      HomeWait wait = wait_for_node(snapshot, job, name, rule, *volumes::find_node(snapshot, rule.node_id));
      wait.is_down = job.type() == "service" && !alive.contains(name);
      if (!wait.has_no_room) return wait;
      if (!found) found = std::move(wait);
      continue;
    }

    for (const std::string& id : rule.outdated) {
      const auto node = volumes::find_node(snapshot, id);
      if (!node || !node->placeable()) continue;
      return HomeWait{{std::format("instance {} fits on no other node than {}, whose copy of its {} is outdated", name,
                                   node->name(), rule.data),
                       "add a node, or start from that copy with " +
                           steps::keep_copy(copy_of(snapshot, job, name, id)) +
                           how_to_undo_move(snapshot, job, name, id)}};
    }
  }
  return found;
}

bool waits_for_missing_data(const schema::TaskState& state) {
  // A deployment's verdict does not end the wait.
  const auto events = state.events() | std::views::reverse;
  const auto last = std::ranges::find_if(events, [](const auto& event) { return event.type() != "Alloc Unhealthy"; });
  return state.state() == "pending" && last != events.end() && last->details().contains(model::kDataMissing);
}

bool examine_task_data(const schema::Allocation& alloc, const std::string& task, Findings& out) {
  const schema::TaskState& state = alloc.task_states().at(task);
  if (state.events().empty() || state.state() == "dead") return false;
  const std::string part = std::format("{}/{}", alloc.task_group(), task);

  const auto& last = state.events().rbegin()->details();
  if (const auto held = last.find(model::kHeldBackFor); held != last.end()) {
    out.add(kTaskHeldBack, part,
            {std::format("task \"{}\" waits for {}", task, held->second),
             "see why in " + steps::some_alloc_status() + " of that allocation; the task starts by itself afterwards",
             alloc.id()});
    return true;
  }
  return false;
}

bool examine_binds(const schema::Job& job, const schema::Allocation& alloc, const schema::TaskState& task,
                   Findings& out) {
  std::map<std::string, std::string> reasons;  // by the detail's key
  for (const schema::TaskEvent& event : task.events()) {
    for (const auto& [detail, reason] : event.details()) {
      if (detail.starts_with(seeds::kStoppedDetail)) reasons[detail] = reason;
    }
  }
  if (reasons.empty()) return false;

  for (const model::MountedSeed& seed : model::seeds_of(job)) {
    const auto reason = reasons.find(seeds::kStoppedDetail + seed.source);
    if (reason == reasons.end()) continue;

    const std::string bind = bind_of(job, seed);
    out.add(
        kBindConflict, bind,
        {std::format("the bind {} has none of its changed files on node {}: {}", bind, alloc.node_name(),
                     reason->second),
         "take your files with " + steps::settle_bind("-overwrite", bind) + ", or drop your changes with " +
             steps::settle_bind("-keep", bind) + ". In a cluster's folder, add that flag to the project's `options`",
         alloc.id()});
  }
  return true;
}

}  // namespace steppe::conditions
