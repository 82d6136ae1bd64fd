#pragma once

#include <optional>

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

// What is wrong between a job and its data (agent/volumes/homes.h).
namespace steppe::conditions {

// Adds each instance that has two copies, has lost its data, or writes to another job's volume name on another node.
void examine_copies(const state::Snapshot& snapshot, const schema::Job& job, WallTime now, Findings& out);
// For a stopped job: adds each instance whose data is lost. The owner may have emptied a path on purpose.
void examine_losses(const state::Snapshot& snapshot, const state::JobView& job, Findings& out);

struct HomeWait {
  Diagnosis diagnosis;
  bool has_no_room = false;  // its home takes work, so the scheduler's counters say why it is not placed there
  bool is_down = false;  // no earlier version of it runs meanwhile
  bool has_own_condition = false;  // examine_copies() reports it
};
// For the first instance of an unplaced group that its data keeps from other nodes.
std::optional<HomeWait> why_waits_for_home(const state::Snapshot& snapshot, const schema::Job& job,
                                           const schema::TaskGroup& group);

// Whether the task's node holds it back for missing data, which examine_copies() reports.
bool waits_for_missing_data(const schema::TaskState& state);
// Adds what the events of a live task say of its wait for another. True: there was something.
bool examine_task_data(const schema::Allocation& alloc, const std::string& task, Findings& out);

// "is empty, although it had files". Requires a fault.
std::string describe_fault(const schema::HomeData& data);

// "is down", "is draining" and so on; empty for a node that takes work.
std::string why_takes_no_work(const state::Snapshot& snapshot, const state::NodeView& node);
// What makes such a node take work again.
Advice how_to_reopen(const state::Snapshot& snapshot, const state::NodeView& node);

// Finds the binds whose files, as `job` has them, the task's node has held back. Returns whether there are any.
bool examine_binds(const schema::Job& job, const schema::Allocation& alloc, const schema::TaskState& task,
                   Findings& out);

}  // namespace steppe::conditions
