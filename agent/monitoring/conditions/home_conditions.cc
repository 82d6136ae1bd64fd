#include "agent/monitoring/conditions/home_conditions.h"

#include <format>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/node.pb.h"
#include "agent/server/nodes/leave_drain.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"

namespace steppe::conditions {
namespace {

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

bool has_left(const state::NodeView& view) {
  if (view.eligible() || view.draining()) return false;

  const schema::DrainMetadata drain = view.decode().last_drain();
  return drain.status() == "complete" && server::is_leave_drain(drain);
}

HomeWait wait_for_node(const state::Snapshot& snapshot, const schema::Job& job, const std::string& name,
                       const scheduler::HomeRule& rule, const state::NodeView& node) {
  const std::string state = why_takes_no_work(node);
  const std::string whose = rule.writer.empty() ? "its" : std::format("job {}'s", rule.writer);
  const std::string cause = std::format("instance {} waits for node {}, which has {} {}{}", name, node.name(), whose,
                                        rule.data, state.empty() ? "" : " and " + state);

  Advice step = state.empty() ? "make it fit on that node" : how_to_reopen(node);
  const bool left = has_left(node);
  if (left) step = "run " + steps::join_cluster() + " on that host, which has left the cluster";
  if (rule.writer.empty()) {
    if (node.status() == state::NodeStatus::kReady && !left)
      step += ", take the data along with " + steps::drain_with_data(rule.node_id);
    else step += ", restore its backup if the node is lost for good (see Lost volumes in the manual)";
    step +=
        ", or start it elsewhere without that data: " + steps::release_copy(copy_of(snapshot, job, name, rule.node_id));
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
             steps::cancel_move({job.namespace_(), data.name()}, node_id);
    }
  }
  return "";
}

}  // namespace

std::string why_takes_no_work(const state::NodeView& node) {
  if (node.status() != state::NodeStatus::kReady) return std::format("is {}", state::text(node.status()));
  if (node.draining()) return "is draining";
  return node.eligible() ? "" : "is ineligible";
}

Advice how_to_reopen(const state::NodeView& node) {
  if (node.status() != state::NodeStatus::kReady) return "bring that node back";
  return "run " + (node.draining() ? steps::end_drain(node.id().text()) : steps::make_eligible(node.id().text()));
}

void examine_copies(const state::Snapshot& snapshot, const schema::Job& job, Findings& out) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::TaskGroup* group = model::find_group(job, home.task_group());
    if (group == nullptr) continue;

    const schema::HomeCopy& newest = home.copies(0);
    if (newest.emptied() && !newest.released()) {
      out.add(
          kDataLost, home.name(),
          {std::format("instance {} has started empty on node {}, which no longer has the files of its {}", home.name(),
                       newest.node_name(), volumes::describe_data(volumes::used_data(snapshot, newest, job, *group))),
           "restore a backup if you need them, and then run " +
               steps::keep_copy(copy_of(snapshot, job, home.name(), newest.node_id()))});
    }

    for (int i = 1; i < home.copies_size(); ++i) {
      const schema::HomeCopy& older = home.copies(i);
      if (older.released() || !volumes::find_node(snapshot, older.node_id())) continue;
      std::vector<schema::HomeData> left = volumes::used_data(snapshot, older, job, *group);
      std::erase_if(left, [&](const schema::HomeData& data) { return data.moved_to() == newest.node_id(); });
      if (left.empty()) continue;

      out.add(kDataSplit, home.name(),
              {std::format("instance {} has started on node {} without the data that it wrote to its {} on node {}",
                           home.name(), newest.node_name(), volumes::describe_data(left), older.node_name()),
               "choose one copy: " + steps::keep_copy(copy_of(snapshot, job, home.name(), older.node_id())) +
                   " goes back, and " + steps::keep_copy(copy_of(snapshot, job, home.name(), newest.node_id())) +
                   " stays. Neither deletes files"});
    }
  }
}

std::optional<HomeWait> why_waits_for_home(const state::Snapshot& snapshot, const schema::Job& job,
                                           const schema::TaskGroup& group) {
  if (model::group_data(group).empty() || job.type() == "system" || job.type() == "sysbatch") return std::nullopt;

  std::set<std::string> placed;
  for (const auto& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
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
    if (rule.binding) {
      HomeWait wait = wait_for_node(snapshot, job, name, rule, *volumes::find_node(snapshot, rule.node_id));
      if (!wait.has_no_room) return wait;
      if (!found) found = std::move(wait);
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

bool examine_task_data(const schema::Allocation& alloc, const std::string& task, Findings& out) {
  const schema::TaskState& state = alloc.task_states().at(task);
  if (state.events().empty() || state.state() == "dead") return false;
  const std::string part = std::format("{}/{}", alloc.task_group(), task);

  const auto& last = state.events().rbegin()->details();
  if (const auto held = last.find(model::kHeldBackFor); held != last.end()) {
    out.add(kTaskHeldBack, part,
            {std::format("task \"{}\" waits for {}", task, held->second),
             "see why with " + steps::some_alloc_status() + " of that allocation; the task starts by itself afterwards",
             alloc.id()});
    return true;
  }

  for (const schema::TaskEvent& event : state.events()) {
    const auto hidden = event.details().find(model::kHiddenByImage);
    if (hidden == event.details().end()) continue;
    out.add(kDataNotKept, part,
            {std::format("what task \"{}\" writes to {} is deleted when it stops: the image's VOLUME there hides the "
                         "job's mount",
                         task, hidden->second),
             "save the files with " + steps::copy_files(alloc.namespace_()) + ", and then mount the volume at " +
                 as_prose(hidden->second),
             alloc.id()});
    return true;
  }
  return false;
}

void examine_home_settings(const state::Snapshot& snapshot, Findings& out) {
  if (snapshot.item_index(tables::kHomes) == 0 || volumes::waits_for_homes(snapshot).has_value()) return;
  out.add(kHomesNotAwaited, "",
          {"a group of one instance starts without its data when the node that has it is down or drained",
           "let such groups wait with " + steps::wait_for_homes() + ", or keep it so with `-wait-for-homes=false`"});
}

}  // namespace steppe::conditions
