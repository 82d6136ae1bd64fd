#include "agent/server/volumes/adoption.h"

#include <algorithm>

#include "agent/schema/node.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/volumes/move_link.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/server/volumes/restore_repairs.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"

namespace steppe::server {

using endpoint::Outcome;
using volumes::CopyState;

namespace {

constexpr Duration kAdoptionPause = std::chrono::milliseconds(20);
constexpr size_t kNodesBetweenPauses = 64;

const char* adopted_state(const state::Snapshot& snapshot, const std::string& id, CopyState copy) {
  if (copy == CopyState::kIncoming) return volumes::kIncoming;

  const auto supersedes = [&](const schema::VolumeMove& move) {
    return move.status() == volumes::kMoveComplete ? move.source_id() == id : move.reverted() && move.target_id() == id;
  };
  const bool outdated =
      copy == CopyState::kMoved || std::ranges::any_of(tables::kVolumeMoves.list(snapshot), supersedes);
  return outdated ? volumes::kMoved : "unavailable";
}

// A node speaks only for moves that it takes part in, and cannot give other volumes a new place.
bool is_plausible_move(const state::Snapshot& snapshot, const schema::VolumeMove& move, const std::string& reporter) {
  const auto fits = [&](const std::string& id, const std::string& node_id) {
    if (move.named()) return id == volumes::rowless_id(node_id, move);
    const auto row = host_volume_row(snapshot, id);
    if (!row) return Uuid::parse(id).ok();
    return row->node_id() == node_id && row->name() == move.name() && row->namespace_() == move.space();
  };
  return Uuid::parse(move.id()).ok() && (reporter == move.source_node_id()) != (reporter == move.target_node_id()) &&
         fits(move.source_id(), move.source_node_id()) && fits(move.target_id(), move.target_node_id());
}

// The move is stored as a failed one. The mover completes it if its source has retired, and otherwise undoes it.
MoveWrites adopted_move_writes(const state::Snapshot& snapshot, const schema::CopyRecord& record,
                               const std::string& reporter, WallTime now) {
  const CopyState state = volumes::copy_state_named(record.state());
  const schema::VolumeMove& told = record.move();
  if (state == CopyState::kLive || !is_plausible_move(snapshot, told, reporter)) return {};

  const auto latest = move_row(snapshot, told.source_id());
  if (auto known = latest && latest->id() == told.id() ? latest : move_row(snapshot, told.id())) {
    const bool agrees =
        state == CopyState::kArrived || (state == CopyState::kMoved && known->status() == volumes::kMoveComplete);
    if (agrees || volumes::has_work_left(*known)) return {};
    known->set_unsettled(true);
    return {put_move(*known)};
  }

  // The record of an arrival outlives the move's row, and matters only while the source still counts as usable.
  const auto source = host_volume_row(snapshot, told.source_id());
  if (state == CopyState::kArrived && (!source || source->state() == volumes::kMoved)) return {};

  schema::VolumeMove move = volumes::move_from(told.source_node_id(), told.space(), told.name(), told.source_id());
  move.set_named(told.named());
  move.set_kind(told.kind());
  move.set_base_move_id(told.base_move_id());
  move.set_id(told.id());
  move.set_target_id(told.target_id());
  move.set_target_node_id(told.target_node_id());
  *move.mutable_instances() = told.instances();
  move.set_status(volumes::kMoveFailed);
  move.set_error("the servers had lost track of the move");
  move.set_end_time(now.unix_ns);
  move.set_unsettled(true);

  // An unfinished copy on a target may be older than the volume's latest move.
  const bool is_later = !latest || reporter == move.source_node_id() ||
                        (state == CopyState::kArrived && latest->status() == volumes::kMoveFailed);
  if (is_later) return put_latest_move(snapshot, std::move(move));

  move.set_superseded(true);
  return {put_move(move)};
}

}  // namespace

void Adoption::note(const NodeId& id) {
  noted_.insert(id);
  core_.duties.wake(Duty::kVolumeAdoption);
}

io::Task<Outcome<>> Adoption::adopt_noted(DutyPass& pass) {
  Outcome<> all;
  size_t count = 0;
  for (const NodeId& id : std::exchange(noted_, {})) {
    if (count++ % kNodesBetweenPauses == 0) (void)co_await io::sleep_for(core_.loop, kAdoptionPause, pass.stop);
    if (pass.stop.stop_requested()) break;

    const Outcome<> done = co_await look_at(id, pass.stop);
    if (done.ok()) continue;
    all = done;
    noted_.insert(id);
  }
  co_return all;
}

Adoption::Done Adoption::look_at(NodeId id, std::stop_token stop) {
  const bool was_restored = core_.store.snapshot().restored_index() != 0;
  if (was_restored && core_.store.snapshot().item_index(tables::kVolumeMoves) != 0) {
    const state::Snapshot snapshot = core_.store.snapshot();
    if (const auto view = snapshot.node(id))
      STEPPE_CO_TRY_VOID(co_await replace_allocs(core_, stranded_allocs(snapshot, *view)));
  }

  const auto node = core_.store.snapshot().node(id).transform(&state::NodeView::decode);
  if (!node || node->status() != "ready" || !state::check_floor(core_.store.snapshot(), node->id()).ok())
    co_return Outcome<>();

  std::set<std::string> unknown;
  for (const auto& [name, offered] : node->host_volumes()) {
    if (!offered.id().empty() && !core_.store.snapshot().item(tables::kHostVolumes, offered.id())) unknown.insert(name);
  }
  for (const std::string& key : unknown) STEPPE_CO_TRY_VOID(co_await adopt_volume(*node, key, stop));

  const auto is_record = [](const auto& attribute) { return attribute.first.starts_with(volumes::kCopyAttributes); };
  const bool has_records = std::any_of(node->attributes().begin(), node->attributes().end(), is_record);
  if (has_records) STEPPE_CO_TRY_VOID(co_await adopt_moves(node->id(), stop));

  const auto rows = tables::kHostVolumesByNode.list(core_.store.snapshot(), node->id());
  const bool has_moved_rows = std::ranges::contains(rows, std::string(volumes::kMoved), &schema::HostVolume::state);
  if (was_restored && (has_records || has_moved_rows)) co_return co_await repair_rows(node->id(), stop);
  co_return Outcome<>();
}

// The writes fail if a row has changed since the node was asked.
Adoption::Done Adoption::repair_rows(std::string node_id, std::stop_token stop) {
  const state::Snapshot before = core_.store.snapshot();
  MoveLink link{context_, {}, std::move(stop)};
  link.move.set_target_node_id(node_id);
  schema::MoveAnswer answer;
  STEPPE_CO_TRY_VOID(co_await link.order(MoveLink::End::kTarget, volumes::order::kList, answer));

  MoveWrites writes = revived_volume_writes(before, node_id, answer);
  std::ranges::move(overdue_home_writes(before, node_id, answer), std::back_inserter(writes));
  if (writes.empty()) co_return Outcome<>();

  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  core_.log.info("rows about moved volumes are corrected by their node's records", {{"node_id", node_id}});
  co_return Outcome<>();
}

Adoption::Done Adoption::adopt_volume(const schema::Node& node, std::string key, std::stop_token stop) {
  const std::string name = volumes::name_in_key(key);
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("host " + name, {.stop = stop}));
  MoveLink link{context_, {}, stop};
  link.move.set_name(name);
  link.move.set_space(node.host_volumes().at(key).namespace_());
  link.move.set_target_node_id(node.id());
  schema::MoveAnswer answer;
  STEPPE_CO_TRY_VOID(co_await link.order(MoveLink::End::kTarget, volumes::order::kList, answer));

  const state::Snapshot snapshot = core_.store.snapshot();
  schema::HostVolume volume;
  const bool sound = volume.ParseFromString(answer.volume()) && Uuid::parse(volume.id()).ok() &&
                     volume.name() == name && volumes::check_name("name", name).ok();
  if (!sound || host_volume_row(snapshot, volume.id())) co_return Outcome<>();

  volume.set_node_id(node.id());
  volume.set_node_pool(node.node_pool());
  volume.clear_modify_index();
  const char* state = adopted_state(snapshot, volume.id(), volumes::copy_state_named(answer.state()));
  STEPPE_CO_TRY_VOID(co_await context_.commit(put_in_state(volume, state)));
  core_.log.info("a volume that only its node knew is adopted", {{"volume", name}, {"node_id", node.id()}});
  co_return Outcome<>();
}

Adoption::Done Adoption::adopt_moves(std::string node_id, std::stop_token stop) {
  MoveLink link{context_, {}, std::move(stop)};
  link.move.set_target_node_id(node_id);
  const uint64_t asked_at = core_.store.snapshot().item_index(tables::kVolumeMoves);
  schema::MoveAnswer answer;
  STEPPE_CO_TRY_VOID(co_await link.order(MoveLink::End::kTarget, volumes::order::kList, answer));

  for (const schema::CopyRecord& record : answer.records()) {
    MoveWrites writes = adopted_move_writes(core_.store.snapshot(), record, node_id, core_.loop.wall());
    const auto latest = move_row(core_.store.snapshot(), record.move().source_id());
    if (!writes.empty() && latest && latest->modify_index() > asked_at)
      co_return Error(Code::kUnavailable, "the move has changed since the node answered");
    STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
