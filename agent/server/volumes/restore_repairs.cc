#include "agent/server/volumes/restore_repairs.h"

#include <algorithm>

#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/node_data.h"

namespace steppe::server {
namespace {

// Returns the rows of the copies that moves have made of one volume, which share its creation time.
std::vector<schema::HostVolume> other_copies_of(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  auto copies = tables::kHostVolumesByName.list(snapshot, volume.name());
  std::erase_if(copies, [&](const schema::HostVolume& other) {
    return other.id() == volume.id() || other.namespace_() != volume.namespace_() ||
           other.create_time() != volume.create_time();
  });
  return copies;
}

bool is_home_volume(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  const auto is_there = [&](const schema::Home& home) {
    const schema::HomeCopy& newest = home.copies(0);
    return newest.node_id() == volume.node_id() && !newest.released() &&
           std::ranges::contains(newest.data(), volume.id(), &schema::HomeData::volume_id);
  };
  return std::ranges::any_of(volumes::homes_on(snapshot, volume.node_id()), is_there);
}

// A source retires before its target opens, so a copy whose record admits tasks has no successor. A copy without a
// record may also be what a failed move has left, and counts only if an instance has written to it last.
bool is_current_copy(const state::Snapshot& snapshot, const schema::HostVolume& volume,
                     const schema::MoveAnswer& records) {
  for (const schema::CopyRecord& record : records.records()) {
    if (record.move().named() || record.move().name() != volume.name()) continue;
    if (record.move().space() != volume.namespace_()) continue;
    const volumes::CopyState state = volumes::copy_state_named(record.state());
    if (state == volumes::CopyState::kArrived) return record.move().target_id() == volume.id();
    if (state != volumes::CopyState::kLive) return false;
  }
  return is_home_volume(snapshot, volume);
}

bool is_decided_by_moves(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), [&](const schema::VolumeMove& move) {
    if (move.source_id() != volume.id() && move.target_id() != volume.id()) return false;
    const bool is_given_up = move.reverted() && move.target_id() == volume.id();
    return is_given_up || move.id().empty() || volumes::has_work_left(move);
  });
}

// A restored row may be from before the move stopped its instances, and then does not name them.
bool has_left(const state::Snapshot& snapshot, const schema::Node& node, const schema::VolumeMove& move,
              const state::AllocView& alloc) {
  return move.status() == volumes::kMoveComplete && move.source_node_id() == node.id() && move.space() == alloc.ns() &&
         volumes::has_unusable_copy(node, move) &&
         (std::ranges::contains(move.instances(), alloc.name()) || has_moved_data(snapshot, move, alloc));
}

}  // namespace

MoveWrites revived_volume_writes(const state::Snapshot& snapshot, const std::string& node_id,
                                 const schema::MoveAnswer& records) {
  MoveWrites writes;
  for (const schema::HostVolume& volume : tables::kHostVolumesByNode.list(snapshot, node_id)) {
    if (volume.state() != volumes::kMoved || is_decided_by_moves(snapshot, volume)) continue;
    const std::vector<schema::HostVolume> others = other_copies_of(snapshot, volume);
    if (!is_current_copy(snapshot, volume, records) ||
        std::ranges::contains(others, std::string("ready"), &schema::HostVolume::state))
      continue;

    writes.push_back(put_in_state(volume, "unavailable"));
    const auto undone = move_row(snapshot, volume.id());
    if (undone && undone->status() == volumes::kMoveComplete)
      writes.push_back(tables::kVolumeMoves.erase(volume.id(), undone->modify_index()));

    for (const schema::HostVolume& other : others) {
      for (schema::StickyClaim& claim : tables::kStickyClaimsByVolume.list(snapshot, other.id())) {
        claim.set_volume_id(volume.id());
        writes.push_back(tables::kStickyClaims.put(volumes::sticky_key(claim), claim, claim.modify_index()));
      }
    }
  }
  return writes;
}

MoveWrites overdue_home_writes(const state::Snapshot& snapshot, const std::string& node_id,
                               const schema::MoveAnswer& records) {
  for (const schema::CopyRecord& record : records.records()) {
    const auto move = move_row(snapshot, record.move().source_id());
    if (volumes::copy_state_named(record.state()) != volumes::CopyState::kMoved || !move ||
        move->id() != record.move().id() || move->status() != volumes::kMoveComplete ||
        move->source_node_id() != node_id)
      continue;

    const auto is_behind = [&](const schema::Home& home) {
      const auto is_unmoved = [&](const schema::HomeData& data) {
        return data.moved_to().empty() && volumes::is_moved_data(*move, home, data);
      };
      const schema::HomeCopy& newest = home.copies(0);
      return newest.node_id() == node_id && !newest.released() && std::ranges::any_of(newest.data(), is_unmoved);
    };
    if (std::ranges::any_of(volumes::homes_on(snapshot, node_id), is_behind)) return rehome_writes(snapshot, *move);
  }
  return {};
}

bool has_moved_data(const state::Snapshot& snapshot, const schema::VolumeMove& move, const state::AllocView& alloc) {
  const std::optional<schema::Home> home = volumes::find_home(snapshot, alloc);
  const schema::HomeCopy* copy = home ? volumes::copy_on(*home, move.source_node_id()) : nullptr;
  if (copy == nullptr) return false;

  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  const auto is_it = [&](const schema::HomeData& data) { return volumes::is_moved_data(move, *home, data); };
  return group != nullptr && std::ranges::any_of(volumes::used_data(snapshot, *copy, job, *group), is_it);
}

std::vector<state::AllocView> stranded_allocs(const state::Snapshot& snapshot, const state::NodeView& node) {
  std::vector<state::AllocView> stranded;
  for (const schema::HostVolume& volume : tables::kHostVolumesByNode.list(snapshot, node.id().text())) {
    if (volume.state() != volumes::kMoved && volume.state() != volumes::kIncoming) continue;
    std::ranges::move(host_volume_users(snapshot, volume), std::back_inserter(stranded));
  }

  const schema::Node decoded = node.decode();
  const auto moves = tables::kVolumeMoves.list(snapshot);
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    const auto is_its_move = [&](const schema::VolumeMove& move) { return has_left(snapshot, decoded, move, alloc); };
    if (std::ranges::any_of(moves, is_its_move)) stranded.push_back(alloc);
  }

  std::erase_if(stranded, [](const state::AllocView& alloc) {
    return alloc.terminal() || alloc.migrate() || alloc.client_status() != state::ClientStatus::kPending;
  });
  return stranded;
}

}  // namespace steppe::server
