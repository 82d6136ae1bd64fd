#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::rollout {

// Machines that are likely to fare alike with an image: maker, model, and a mark of their PCI devices.
std::string hardware_class(const schema::MachineHardware& hardware);

// A rollout as it would begin, without id and times.
struct Selection {
  schema::Rollout rollout;
  // Those that cannot take the image, skipped; then the others in the order of their turns: racks by turns, servers last.
  std::vector<schema::RolloutNode> nodes;
  std::vector<std::string> warnings;
};

// 400 for a spec that is wrong, and when no machine would get the image: each reason with a node that has it. Pure.
endpoint::Outcome<Selection> select_nodes(const state::Snapshot& snapshot, schema::RolloutSpec spec);

}  // namespace steppe::rollout
