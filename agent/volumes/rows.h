#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/volumes.pb.h"
#include "agent/state/item_kinds.h"
#include "agent/state/snapshot.h"

// The items of the state that are about volumes. Any thread.
namespace steppe::volumes {

inline constexpr std::string_view kHostVolumeItems = state::declared_kind("host_volume");  // HostVolume by id
// StickyClaim by sticky_key()
inline constexpr std::string_view kStickyClaimItems = state::declared_kind("host_volume_claim");
inline constexpr std::string_view kCsiVolumeItems = state::declared_kind("csi_volume");  // CSIVolume by {namespace, id}
// CSIPluginInstance by {plugin, role, node}
inline constexpr std::string_view kCsiPluginItems = state::declared_kind("csi_plugin");

inline constexpr std::string_view kMoveItems = state::declared_kind("volume_move");  // VolumeMove by its source's id

// The states of a host volume in which no allocation is placed on it: the source of a move, its target, and the source
// afterwards.
inline constexpr const char *kMoving = "moving", *kIncoming = "incoming", *kMoved = "moved";
inline bool is_fenced(std::string_view state) { return state == kMoving || state == kIncoming || state == kMoved; }

inline constexpr std::string_view kController = "controller", kNodePlugin = "node";

// The parts with a zero byte between them. With an empty last part it is the prefix of all keys below the others.
std::string key_of(std::initializer_list<std::string_view> parts);
std::string sticky_key(const schema::StickyClaim& claim);
std::string_view role_of(const schema::CSIPluginInstance& instance);

template <class Row>
Row row_of(const state::ItemView& item) {
  Row row;
  (void)row.ParseFromString(item.value());  // the servers wrote it, and the log has checksums
  if constexpr (requires { row.modify_index(); }) {
    row.set_create_index(item.create_index());
    row.set_modify_index(item.modify_index());
  }
  return row;
}

template <class Row>
std::optional<Row> find_row(const state::Snapshot& snapshot, std::string_view kind, std::string_view key) {
  const auto item = snapshot.item(kind, key);
  return item ? std::optional(row_of<Row>(*item)) : std::nullopt;
}

template <class Row>
std::vector<Row> rows_of(const state::Snapshot& snapshot, std::string_view kind, std::string_view prefix = {}) {
  std::vector<Row> rows;
  snapshot.each_item(kind, prefix, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.id().starts_with(prefix)) return false;
    rows.push_back(row_of<Row>(item));
    return true;
  });
  return rows;
}

std::optional<schema::CSIVolume> find_csi_volume(const state::Snapshot& snapshot, std::string_view space,
                                                 std::string_view id);
// The instances of a plugin in one role. One whose node is not ready, or whose allocation has ended, is not healthy.
std::vector<schema::CSIPluginInstance> instances_of(const state::Snapshot& snapshot, std::string_view plugin,
                                                    std::string_view role);
std::optional<schema::CSIPluginInstance> node_plugin(const state::Snapshot& snapshot, std::string_view plugin,
                                                     std::string_view node_id);
bool runs_plugin(const state::Snapshot& snapshot, const state::AllocView& alloc);

// By the text of an id; nothing for what is none.
std::optional<state::NodeView> find_node(const state::Snapshot& snapshot, std::string_view id);
std::optional<state::AllocView> find_alloc(const state::Snapshot& snapshot, std::string_view id);
// Its node has said that it ended, or the servers have given it up.
bool alloc_ended(const state::Snapshot& snapshot, std::string_view id);

bool has_volumes(const state::Snapshot& snapshot, std::string_view space);
std::vector<schema::CSIClaim> claims_on_node(const state::Snapshot& snapshot, std::string_view node_id);

}  // namespace steppe::volumes
