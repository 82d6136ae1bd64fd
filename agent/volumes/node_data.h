#pragma once

#include <string>
#include <vector>

#include "agent/schema/backups.pb.h"
#include "agent/schema/homes.pb.h"
#include "agent/state/snapshot.h"

// Says what `node drain -move-data` takes along from a node. Pure.
namespace steppe::volumes {

// A drain moves data if its metadata has "true" under this key. The leader writes "failed" when it cancels one.
inline constexpr const char* kMoveDataMeta = "move_data";
bool drains_with_data(const schema::Node& node);
// While this holds, the drain leaves it to the moves to stop allocations.
bool has_data_to_move(const state::Snapshot& snapshot, const schema::Node& node);

// These volumes must stay together, because instances use more than one of them.
struct VolumeGroup {
  std::vector<schema::VolumeMove> volumes = {};  // Only the fields about the source are set.
  std::vector<schema::Home> homes = {};
};

struct NodeData {
  std::vector<VolumeGroup> groups;
  std::vector<std::pair<std::string, std::string>> left_behind;  // Each has a namespace and a description.
};

// Takes all dynamic volumes, and the other volumes and host paths of homes. It leaves those of system jobs.
NodeData node_data(const state::Snapshot& snapshot, const schema::Node& node);
// The same without the paths of stopped jobs that the node's last drain has failed to move.
NodeData data_of_drain(const state::Snapshot& snapshot, const schema::Node& node);

// Returns a move with the fields about its source. A volume without an id is a named one.
schema::VolumeMove move_from(const std::string& node_id, const std::string& space, const std::string& name,
                             const std::string& id);
// The same for data without a row, of any kind that a home names.
schema::VolumeMove rowless_move_from(const std::string& node_id, const std::string& space, const std::string& kind,
                                     const std::string& name);
// Tells whether the node reports an outdated or unfinished copy of the move's data, which has no row.
bool has_unusable_copy(const schema::Node& node, const schema::VolumeMove& move);
// Tells whether the home's data is the volume of this move, or a host path inside it.
bool is_moved_data(const schema::VolumeMove& move, const schema::Home& home, const schema::HomeData& data);
// Tells whether a running move is taking this data from the home's newest copy.
bool is_on_its_way(const state::Snapshot& snapshot, const schema::Home& home, const schema::HomeData& data);

// Returns the id of the data's home if this node's copy is outdated, as after a failover. Otherwise returns nothing.
std::string node_with_newer_copy(const state::Snapshot& snapshot, std::string_view space, std::string_view node_id,
                                 const schema::HomeData& data);
std::string node_with_newer_copy(const state::Snapshot& snapshot, const schema::VolumeMove& move);

}  // namespace steppe::volumes
