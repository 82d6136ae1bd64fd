#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/volumes.pb.h"
#include "agent/state/snapshot.h"

// The items of the state that are about volumes. Any thread.
namespace steppe::volumes {

// The states of a host volume in which no allocation is placed on it: the source of a move, its target, and the source
// afterwards.
inline constexpr const char *kMoving = "moving", *kIncoming = "incoming", *kMoved = "moved";
inline bool is_fenced(std::string_view state) { return state == kMoving || state == kIncoming || state == kMoved; }

inline constexpr std::string_view kController = "controller", kNodePlugin = "node";

// The parts with a zero byte between them. With an empty last part it is the prefix of all keys below the others.
std::string key_of(std::initializer_list<std::string_view> parts);
std::string sticky_key(const schema::StickyClaim& claim);
std::string_view role_of(const schema::CSIPluginInstance& instance);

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
