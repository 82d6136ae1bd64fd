#include "agent/server/volumes/data_pieces.h"

#include <algorithm>

#include "agent/model/group_data.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::server {

endpoint::DataPiece data_piece(const state::Snapshot& snapshot, std::string_view space, const std::string& node_id,
                               std::string_view kind, const std::string& name) {
  endpoint::DataPiece piece{endpoint::DataKind::kHostPath, std::string(space), name};
  if (kind == model::kNamedVolume) piece.kind = endpoint::DataKind::kNamedVolume;
  if (kind == model::kHostVolume) {
    const bool has_row = std::ranges::any_of(tables::kHostVolumesByNode.list(snapshot, node_id), [&](const auto& row) {
      return row.name() == name && row.namespace_() == space;
    });
    piece.kind = has_row ? endpoint::DataKind::kDynamicVolume : endpoint::DataKind::kConfiguredVolume;
  }

  const auto node = volumes::find_node(snapshot, node_id);
  piece.outside_own_pools = node && !namespace_admits_pool(snapshot, space, std::string(node->pool()));
  return piece;
}

bool predates_namespace(const state::Snapshot& snapshot, std::string_view space, int64_t unix_ns) {
  if (space.empty() || space == "default") return false;
  if (!snapshot.item(tables::kNamespaces, space)) return true;

  const std::optional<std::string> start = tables::kNamespaceStarts.find(snapshot, space);
  return start && unix_ns < parse_int(*start).value_or(0);
}

endpoint::Outcome<> authorise_installation(const state::Snapshot& snapshot, const endpoint::Identity& who,
                                           std::string_view space, const schema::MomentManifest& moment,
                                           const std::string& node_id) {
  for (const schema::MomentVolume& volume : moment.volumes()) {
    const endpoint::DataPiece piece =
        volume.bound_path().empty() ? data_piece(snapshot, space, node_id, volume.data().kind(), volume.data().name())
                                    : data_piece(snapshot, space, node_id, model::kHostPath, volume.bound_path());
    STEPPE_TRY_VOID(endpoint::authorise_data(who, endpoint::DataUse::kWrite, piece));

    const bool is_created = !volume.host_volume().empty() && piece.kind != endpoint::DataKind::kDynamicVolume;
    if (is_created) STEPPE_TRY_VOID(endpoint::authorise_data(who, endpoint::DataUse::kCreate, piece));
  }
  return {};
}

}  // namespace steppe::server
