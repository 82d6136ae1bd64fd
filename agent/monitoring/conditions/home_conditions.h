#pragma once

#include <optional>

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// What is wrong between a job and its data (agent/volumes/homes.h).
namespace steppe::conditions {

// Adds each instance that has two copies, or that has started without the files that it had.
void examine_copies(const state::Snapshot& snapshot, const schema::Job& job, Findings& out);

struct HomeWait {
  Diagnosis diagnosis;
  bool has_no_room = false;  // its home takes work, so the scheduler's counters say why it is not placed there
};
// For the first instance of an unplaced group that its data keeps from other nodes.
std::optional<HomeWait> why_waits_for_home(const state::Snapshot& snapshot, const schema::Job& job,
                                           const schema::TaskGroup& group);

// Adds what the events of a live task say of its wait for another, and of its image's volumes. True: there was something.
bool examine_task_data(const schema::Allocation& alloc, const std::string& task, Findings& out);

// Tells the owner of a cluster from before homes of the setting, until it is set either way.
void examine_home_settings(const state::Snapshot& snapshot, Findings& out);

// "is down", "is draining" and so on; empty for a node that takes work.
std::string why_takes_no_work(const state::NodeView& node);
// What makes such a node take work again.
Advice how_to_reopen(const state::NodeView& node);

}  // namespace steppe::conditions
