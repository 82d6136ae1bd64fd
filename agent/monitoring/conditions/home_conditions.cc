#include "agent/monitoring/conditions/home_conditions.h"

#include <format>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/edge_fleet.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/node.pb.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"

namespace steppe::conditions {
namespace {

std::string home_command(std::string_view verb, const schema::Job& job, const std::string& alloc_name,
                         std::string_view node) {
  const bool alone = job.task_groups_size() == 1 && job.task_groups(0).count() == 1;
  const std::string instance = alone ? "" : std::format("-instance '{}' ", alloc_name);
  return std::format("`steppe job home {} {}{}{} {}`", verb, namespace_flag(job.namespace_()), instance, job.id(),
                     node);
}

bool has_left(const state::NodeView& view) {
  if (view.eligible() || view.draining()) return false;

  const schema::DrainMetadata drain = view.decode().last_drain();
  return drain.status() == "complete" && drain.meta().contains("message") &&
         drain.meta().at("message") == "cluster leave";
}

HomeWait wait_for_node(const schema::Job& job, const std::string& name, const scheduler::HomeRule& rule,
                       const state::NodeView& node) {
  const std::string state = why_takes_no_work(node);
  const std::string whose = rule.writer.empty() ? "its" : std::format("job {}'s", rule.writer);
  const std::string cause = std::format("instance {} waits for node {}, which has {} {}{}", name, node.name(), whose,
                                        rule.data, state.empty() ? "" : " and " + state);

  std::string step = state.empty() ? "make it fit on that node" : how_to_reopen(node);
  const bool left = has_left(node);
  if (left) step = "run `steppe cluster join` on that host, which has left the cluster";
  if (rule.writer.empty()) {
    if (node.status() == state::NodeStatus::kReady && !left)
      step +=
          std::format(", take the data along with `steppe node drain -enable -move-data {}`", node.id().short_text());
    else step += ", restore its backup if the node is lost for good (see Lost volumes in the manual)";
    step += ", or start it elsewhere without that data: " + home_command("release", job, name, node.name());
  }
  return {{.cause = cause, .next_step = step, .excused_until = absence_excused_until(node)}, state.empty()};
}

// A node starts no task on the copy that a move has left, whichever copy the owner keeps.
std::string how_to_undo_move(const state::Snapshot& snapshot, const schema::Job& job, const std::string& name,
                             const std::string& node_id) {
  for (const schema::Home& home : volumes::homes_of_job(snapshot, job.namespace_(), job.id())) {
    const schema::HomeCopy* copy = volumes::copy_on(home, node_id);
    if (home.name() != name || copy == nullptr) continue;

    for (const schema::HomeData& data : copy->data()) {
      if (data.moved_to().empty()) continue;
      return std::format(
          ". A move has left that copy, so first delete the newer ones and run `steppe volume move -cancel {}{}`",
          namespace_flag(job.namespace_()), data.name());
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

std::string how_to_reopen(const state::NodeView& node) {
  if (node.status() != state::NodeStatus::kReady) return "bring that node back";
  return std::format("run `steppe node {} {}`", node.draining() ? "drain -disable" : "eligibility -enable",
                     node.id().short_text());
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
               home_command("keep", job, home.name(), newest.node_name())});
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
               std::format("choose one copy: {} goes back, and {} stays. Neither deletes files",
                           home_command("keep", job, home.name(), older.node_name()),
                           home_command("keep", job, home.name(), newest.node_name()))});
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
  for (const auto& move : volumes::rows_of<schema::VolumeMove>(snapshot, volumes::kMoveItems)) {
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
      HomeWait wait = wait_for_node(job, name, rule, *volumes::find_node(snapshot, rule.node_id));
      if (!wait.has_no_room) return wait;
      if (!found) found = std::move(wait);
    }

    for (const std::string& id : rule.outdated) {
      const auto node = volumes::find_node(snapshot, id);
      if (!node || !node->placeable()) continue;
      return HomeWait{{std::format("instance {} fits on no other node than {}, whose copy of its {} is outdated", name,
                                   node->name(), rule.data),
                       "add a node, or start from that copy with " + home_command("keep", job, name, node->name()) +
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
    out.add(
        kTaskHeldBack, part,
        {std::format("task \"{}\" waits for {}", task, held->second),
         "see why with `steppe alloc status` of that allocation; the task starts by itself afterwards", alloc.id()});
    return true;
  }

  for (const schema::TaskEvent& event : state.events()) {
    const auto hidden = event.details().find(model::kHiddenByImage);
    if (hidden == event.details().end()) continue;
    out.add(kDataNotKept, part,
            {std::format("what task \"{}\" writes to {} is deleted when it stops: the image's VOLUME there hides the "
                         "job's mount",
                         task, hidden->second),
             std::format("save the files with `steppe alloc cp`, and then mount the volume at {}", hidden->second),
             alloc.id()});
    return true;
  }
  return false;
}

void examine_home_settings(const state::Snapshot& snapshot, Findings& out) {
  if (snapshot.item_index(volumes::kHomeItems) == 0 || volumes::waits_for_homes(snapshot).has_value()) return;
  out.add(kHomesNotAwaited, "",
          {"a group of one instance starts without its data when the node that has it is down or drained",
           "let such groups wait with `steppe operator scheduler set-config -wait-for-homes`, or keep it so with "
           "`-wait-for-homes=false`"});
}

}  // namespace steppe::conditions
