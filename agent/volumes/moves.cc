#include "agent/volumes/moves.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/model/group_data.h"

namespace steppe::volumes {
namespace {

constexpr std::array kCopyStateNames{"live", "empty",    "missing", "incoming", "arrived", "frozen", "moved",
                                     "busy", "outdated", "base",    "silent",   "down",    "purged"};
static_assert(kCopyStateNames.size() == static_cast<size_t>(CopyState::kPurged) + 1);

}  // namespace

const char* name_of(CopyState state) { return kCopyStateNames[static_cast<size_t>(state)]; }

CopyState copy_state_named(std::string_view name) {
  const auto found = std::ranges::find(kCopyStateNames, name);
  return found == kCopyStateNames.end() ? CopyState::kBusy : static_cast<CopyState>(found - kCopyStateNames.begin());
}

std::string copy_attribute(const schema::VolumeMove& move) {
  // Only a named volume belongs to a namespace on its node.
  const bool in_namespace = moved_kind(move) == model::kNamedVolume;
  return std::format("{}{}{}", kCopyAttributes, in_namespace ? move.space() + "/" : "", move.name());
}

std::string namesake_copy_attribute(const schema::VolumeMove& move) {
  return std::format("{}{}/dynamic/{}", kCopyAttributes, move.space(), move.name());
}

std::string named_volume_id(std::string_view node_id, std::string_view space, std::string_view name) {
  return std::format("{}:{}:{}", node_id, space, name);
}

std::string rowless_id(std::string_view node_id, const schema::VolumeMove& move) {
  const std::string_view prefix = move.kind() == model::kHostVolume ? kConfiguredVolumePrefix : "";
  return named_volume_id(node_id, move.space(), std::string(prefix) + move.name());
}

std::string moved_kind(const schema::VolumeMove& move) {
  if (!move.kind().empty()) return move.kind();
  return move.named() ? model::kNamedVolume : model::kHostVolume;
}

const std::string& move_key(const schema::VolumeMove& move) { return move.superseded() ? move.id() : move.source_id(); }

bool has_work_left(const schema::VolumeMove& move) { return move.status() == kMoveRunning || move.unsettled(); }

}  // namespace steppe::volumes
