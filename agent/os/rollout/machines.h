#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/node_meta.h"
#include "agent/state/snapshot.h"

// Finds the nodes that are machines, and says which of them a spec selects. Pure.
namespace steppe::rollout {

// Is true from a machine's first registration on, before it has a report.
bool runs_on_machine(const schema::Node& node);

// Is valid as long as its snapshot.
struct KnownMachine {
  state::NodeView node;
  std::string id;
  state::NodeMeta meta;
  schema::MachineReport report;
};
std::optional<KnownMachine> find_machine(const state::Snapshot& snapshot, const state::NodeView& node);
// Leaves out the nodes that a diskless machine was before its last start.
void each_machine(const state::Snapshot& snapshot, const std::function<void(const KnownMachine&)>& visit);

// Returns the node that has registered last under each name.
std::map<std::string_view, state::NodeView> newest_nodes(const state::Snapshot& snapshot);

bool selects(const schema::RolloutSpec& spec, const KnownMachine& machine);
// Returns the selected machines that have joined, but have not yet said what they run. Their reports are empty.
std::vector<KnownMachine> unreported_machines(const state::Snapshot& snapshot, const schema::RolloutSpec& spec);

// A machine without slots does not know the digest of its image, so its version counts.
bool runs_image(const schema::MachineReport& report, const schema::Image& image);
// Return the names by which network boot knows a network card, and those of a diskless machine.
std::string boot_id_of(std::string_view mac);
std::vector<std::string> boot_ids_of(const schema::MachineReport& report);

}  // namespace steppe::rollout
