#include "agent/server/volumes/move_writes.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/schema/node.pb.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/sets/data_set.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using state::Snapshot;

namespace {

constexpr Duration kMoveRowLifetime = std::chrono::hours(24);  // It counts from the end, once the source is gone.
// The upkeep turns this state into "ready" where the node offers the volume.
constexpr const char* kUsableAgain = "unavailable";

// A registered volume becomes one that the built-in plugin makes.
Outcome<schema::HostVolume> move_target(const state::Snapshot& snapshot, const schema::HostVolume& source,
                                        const std::string& node_id, const std::string& base_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  for (const auto& other : tables::kHostVolumesByNode.list(snapshot, node_id)) {
    if (other.id() == base_id) {
      schema::HostVolume base = other;
      base.set_state(volumes::kIncoming);
      *base.mutable_constraints() = source.constraints();
      *base.mutable_requested_capabilities() = source.requested_capabilities();
      return base;
    }

    if (other.name() == source.name() && other.namespace_() == source.namespace_())
      return bad_request(std::format(
          "node {0} has a volume of this name: {1}, which is {2}. {3} deletes it", node->name(), other.id(),
          other.state(), CommandLine("volume delete -type host").in(other.namespace_()).operand(other.id()).quoted()));
  }

  schema::HostVolume target = source;
  target.set_node_id(node_id);
  target.set_node_pool(std::string(node->pool()));
  target.set_state(volumes::kIncoming);
  target.clear_host_path();
  target.clear_capacity_bytes();
  if (source.plugin_id().empty()) {
    target.set_plugin_id("mkdir");
    target.clear_parameters();
  }

  STEPPE_TRY_VOID(check_node_takes(snapshot, target));
  return target;
}

std::string copy_state_on(const Snapshot& snapshot, const std::string& node_id, const schema::VolumeMove& move) {
  const auto view = volumes::find_node(snapshot, node_id);
  const schema::Node node = view ? view->decode() : schema::Node();
  auto found = node.attributes().find(volumes::copy_attribute(move));
  if (const auto own = node.attributes().find(volumes::namesake_copy_attribute(move));
      !move.named() && own != node.attributes().end())
    found = own;
  return found == node.attributes().end() ? "" : found->second;
}

// Data without a row keeps its id when it is deleted and made anew, but it then loses the record of its arrival.
bool has_arrived_by(const Snapshot& snapshot, const schema::VolumeMove& move, const schema::VolumeMove& last) {
  const std::string record = copy_state_on(snapshot, move.source_node_id(), move);
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), [&](const schema::VolumeMove& arrival) {
    return (move.named() || arrival.space() == move.space()) &&
           (arrival.id() == last.id() || !arrival.base_move_id().empty()) &&
           record == std::format("{} {}", volumes::name_of(volumes::CopyState::kArrived), arrival.id());
  });
}

bool has_same_capacity(const schema::HostVolume& a, const schema::HostVolume& b) {
  return a.requested_capacity_min_bytes() == b.requested_capacity_min_bytes() &&
         a.requested_capacity_max_bytes() == b.requested_capacity_max_bytes();
}

// A host path takes along those that lie inside it, under the names that their jobs give them.
std::vector<volumes::MovedVolume> moved_volumes(const Snapshot& snapshot, const schema::VolumeMove& move) {
  std::vector<volumes::MovedVolume> moved{{move.space(), volumes::moved_kind(move), move.name()}};
  if (move.kind() != model::kHostPath) return moved;

  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    for (const schema::HomeData& data : home.copies(0).data()) {
      if (volumes::is_moved_data(move, home, data)) moved.push_back({move.space(), data.kind(), data.name()});
    }
  }
  return moved;
}

// The new copy is deleted by now, so its home may not list the volume any more.
void bring_homes_back(const Snapshot& snapshot, const schema::VolumeMove& move, MoveWrites& writes) {
  for (schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    for (schema::HomeData& data : *volumes::copy_on(home, move.source_node_id())->mutable_data()) {
      if (!volumes::is_moved_data(move, home, data) || data.moved_to().empty()) continue;

      data.clear_moved_to();
      volumes::make_newest(home, move.source_node_id(), snapshot.index());
      std::ranges::move(volumes::home_writes(snapshot, home), std::back_inserter(writes));
      break;
    }
  }
}

Outcome<> check_sets_may_move(const Snapshot& snapshot, const schema::VolumeMove& move) {
  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    const auto is_it = [&](const schema::HomeData& data) { return volumes::is_moved_data(move, home, data); };
    if (std::ranges::none_of(home.copies(0).data(), is_it)) continue;

    const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
    if (!set.allows(volumes::DataAction::kMove))
      return bad_request(std::format("the volume belongs to {}, and {}: wait for that to end", set.name, set.cause));
  }
  return {};
}

}  // namespace

std::optional<schema::HostVolume> host_volume_row(const Snapshot& snapshot, const std::string& id) {
  return id.empty() ? std::nullopt : tables::kHostVolumes.find(snapshot, id);
}

std::optional<schema::VolumeMove> move_row(const Snapshot& snapshot, const std::string& key) {
  return key.empty() ? std::nullopt : tables::kVolumeMoves.find(snapshot, key);
}

bool is_in_running_move(const Snapshot& snapshot, const std::string& volume_id) {
  return std::ranges::any_of(tables::kVolumeMoves.list(snapshot), [&](const auto& move) {
    return move.status() == volumes::kMoveRunning && (move.source_id() == volume_id || move.target_id() == volume_id);
  });
}

bool was_restored(const Snapshot& snapshot, const schema::VolumeMove& move) {
  return move.modify_index() <= snapshot.restored_index();
}

bool node_has_attribute(const Snapshot& snapshot, const std::string& node_id, const std::string& name) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node && node->decode().attributes().contains(name);
}

Result<> check_nodes_can_move(const Snapshot& snapshot, const schema::VolumeMove& move) {
  STEPPE_TRY_VOID(state::check_floor(snapshot, move.source_node_id()));
  return state::check_floor(snapshot, move.target_node_id());
}

schema::ItemWrite put_move(const schema::VolumeMove& move) {
  return tables::kVolumeMoves.put(volumes::move_key(move), move, move.modify_index());
}

schema::ItemWrite put_in_state(schema::HostVolume volume, const char* state) {
  volume.set_state(state);
  return tables::kHostVolumes.put(volume.id(), volume, volume.modify_index());
}

MoveWrites put_latest_move(const Snapshot& snapshot, schema::VolumeMove move) {
  schema::VolumeMove earlier = move_row(snapshot, move.source_id()).value_or(schema::VolumeMove());
  move.set_modify_index(earlier.modify_index());
  if (!volumes::has_work_left(earlier)) return {put_move(move)};

  earlier.set_superseded(true);
  earlier.clear_modify_index();
  return {put_move(move), put_move(earlier)};
}

std::optional<schema::VolumeMove> move_that_retired(const Snapshot& snapshot, const schema::VolumeMove& move,
                                                    const std::string& node_id) {
  std::string copy_id = move.named() ? volumes::rowless_id(node_id, move) : "";
  if (const auto source = host_volume_row(snapshot, move.source_id())) {
    for (const auto& other : tables::kHostVolumesByNode.list(snapshot, node_id)) {
      if (other.name() == move.name() && other.namespace_() == move.space() && other.state() == volumes::kMoved &&
          has_same_capacity(other, *source))
        copy_id = other.id();
    }
  }

  auto retired = move_row(snapshot, copy_id);
  if (!retired || retired->id().empty() || retired->status() != volumes::kMoveComplete ||
      volumes::has_work_left(*retired))
    return std::nullopt;

  const schema::VolumeMove last = chain_of_moves(snapshot, *retired).back();
  if (last.target_id() != move.source_id()) return std::nullopt;
  if (!move.named()) return retired;

  const bool is_still_there = copy_state_on(snapshot, node_id, move) ==
                              std::format("{} {}", volumes::name_of(volumes::CopyState::kMoved), retired->id());
  return is_still_there && has_arrived_by(snapshot, move, last) ? retired : std::nullopt;
}

Outcome<MoveWrites> begin_writes(const Snapshot& snapshot, schema::VolumeMove& move, Rng& rng, WallTime now) {
  if (!volumes::find_node(snapshot, move.source_node_id()) || !volumes::find_node(snapshot, move.target_node_id()))
    return endpoint::not_found("node");
  if (move.target_node_id() == move.source_node_id()) return bad_request("the volume is on that node already");
  if (const Result<> able = check_nodes_can_move(snapshot, move); !able.ok())
    return bad_request(able.error().message());
  STEPPE_TRY_VOID(check_sets_may_move(snapshot, move));

  // On a third node, an outdated copy would become a second volume of that name.
  const std::string home = volumes::node_with_newer_copy(snapshot, move);
  if (!home.empty() && home != move.target_node_id())
    return bad_request(std::format("this copy is outdated: the volume is on node {}", node_for_people(snapshot, home)));

  const auto earlier = move_row(snapshot, move.source_id()).value_or(schema::VolumeMove());
  if (earlier.status() == volumes::kMoveRunning)
    return bad_request(
        std::format("the volume is being moved to node {}", node_for_people(snapshot, earlier.target_node_id())));

  move.set_id(Uuid::random(rng).text());
  move.set_status(volumes::kMoveRunning);

  const auto retired = move_that_retired(snapshot, move, move.target_node_id());
  if (retired) move.set_base_move_id(retired->id());

  if (move.named()) {
    move.set_target_id(volumes::rowless_id(move.target_node_id(), move));
    return put_latest_move(snapshot, move);
  }

  const auto source = host_volume_row(snapshot, move.source_id());
  if (!source) return endpoint::not_found("volume");
  STEPPE_TRY(schema::HostVolume target,
             move_target(snapshot, *source, move.target_node_id(), retired ? retired->source_id() : ""));
  if (!retired) target.set_id(Uuid::random(rng).text());
  target.set_modify_time(now.unix_ns);
  move.set_target_id(target.id());

  MoveWrites writes = put_latest_move(snapshot, move);
  writes.push_back(tables::kHostVolumes.put(target.id(), target, retired ? target.modify_index() : 0));
  return writes;
}

// An instance that is down at this moment must wait for the move too.
MoveWrites stopping_writes(const Snapshot& snapshot, schema::VolumeMove move) {
  move.set_stopping(true);
  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    const auto is_it = [&](const schema::HomeData& data) { return volumes::is_moved_data(move, home, data); };
    if (std::ranges::contains(move.instances(), home.name())) continue;
    const schema::HomeCopy& newest = home.copies(0);
    if (!home.job_id().empty() && newest.node_id() == move.source_node_id() &&
        std::ranges::any_of(newest.data(), is_it))
      move.add_instances(home.name());
  }

  MoveWrites writes{put_move(move)};
  if (const auto source = host_volume_row(snapshot, move.source_id()))
    writes.push_back(put_in_state(*source, volumes::kMoving));
  return writes;
}

std::vector<schema::VolumeMove> chain_of_moves(const Snapshot& snapshot, const schema::VolumeMove& first) {
  std::vector chain{first};
  while (const auto next = move_row(snapshot, chain.back().target_id())) {
    // A volume keeps its id when it returns to a node.
    const bool is_undone = !next->id().empty() && next->id() == chain.back().base_move_id();
    if (next->status() != volumes::kMoveComplete || is_undone ||
        std::ranges::contains(chain, next->target_id(), &schema::VolumeMove::source_id))
      break;
    chain.push_back(*next);
  }
  return chain;
}

MoveWrites rehome_writes(const Snapshot& snapshot, const schema::VolumeMove& move) {
  return volumes::rehome(snapshot, moved_volumes(snapshot, move), move.source_node_id(), move.target_node_id());
}

MoveWrites complete_writes(const Snapshot& snapshot, schema::VolumeMove move, WallTime now) {
  move.set_status(volumes::kMoveComplete);
  move.clear_error();
  move.set_end_time(now.unix_ns);
  move.set_unsettled(true);

  MoveWrites writes = rehome_writes(snapshot, move);
  writes.push_back(put_move(move));

  // The copy that the earlier move has retired is the current one again.
  const auto earlier = move_row(snapshot, move.target_id());
  const bool is_back = earlier && !move.base_move_id().empty() && earlier->id() == move.base_move_id();
  if (is_back) writes.push_back(tables::kVolumeMoves.erase(move.target_id(), earlier->modify_index()));

  const auto source = host_volume_row(snapshot, move.source_id()), target = host_volume_row(snapshot, move.target_id());
  if (source) writes.push_back(put_in_state(*source, volumes::kMoved));
  if (target && (target->state() == volumes::kIncoming || is_back))
    writes.push_back(put_in_state(*target, kUsableAgain));

  // After a restore, a later move may have been found first.
  for (auto& claim : tables::kStickyClaimsByVolume.list(snapshot, move.source_id())) {
    claim.set_volume_id(chain_of_moves(snapshot, move).back().target_id());
    writes.push_back(tables::kStickyClaims.put(volumes::sticky_key(claim), claim, claim.modify_index()));
  }
  return writes;
}

MoveWrites fail_writes(const Snapshot& snapshot, schema::VolumeMove move, const std::string& why, WallTime now) {
  move.set_status(volumes::kMoveFailed);
  move.set_error(why);
  move.set_end_time(now.unix_ns);
  move.set_unsettled(!move.id().empty());  // The nodes have no record of a stored move without an id.

  MoveWrites writes{put_move(move)};
  const auto source = host_volume_row(snapshot, move.source_id());
  if (source && !move.superseded() && (source->state() == volumes::kMoving || move.reverted()))
    writes.push_back(put_in_state(*source, kUsableAgain));
  if (move.reverted()) bring_homes_back(snapshot, move, writes);
  return writes;
}

MoveWrites settle_writes(const Snapshot& snapshot, schema::VolumeMove move, const MoveFacts& facts) {
  move.clear_unsettled();
  if (!source_is_deleted(move, facts)) move.clear_delete_source();
  MoveWrites writes{put_move(move)};

  // An outdated or unfinished copy that is still there stays out of use, and its owner can export or delete it.
  const bool complete = move.status() == volumes::kMoveComplete;
  const auto unused = host_volume_row(snapshot, complete ? move.source_id() : move.target_id());
  if (!unused || !volumes::is_fenced(unused->state())) return writes;
  if (copy_is_gone(complete ? facts.source : facts.target)) writes.push_back(tables::kHostVolumes.erase(unused->id()));
  else if (unused->state() == volumes::kIncoming) writes.push_back(put_in_state(*unused, volumes::kMoved));
  return writes;
}

// A move stays while an older copy needs it to find the newest one.
MoveWrites erase_old_moves(const Snapshot& snapshot, WallTime now) {
  const auto moves = tables::kVolumeMoves.list(snapshot);
  std::set<std::string> needed;
  for (const schema::VolumeMove& move : moves) {
    const bool has_source = move.named()
                                ? node_has_attribute(snapshot, move.source_node_id(), volumes::copy_attribute(move))
                                : host_volume_row(snapshot, move.source_id()).has_value();
    if (!has_source || (move.superseded() && move.status() == volumes::kMoveFailed)) continue;
    for (const schema::VolumeMove& link : chain_of_moves(snapshot, move)) needed.insert(volumes::move_key(link));
  }

  MoveWrites writes;
  for (const schema::VolumeMove& move : moves) {
    const bool old = !volumes::has_work_left(move) && now - WallTime{move.end_time()} > kMoveRowLifetime;
    if (old && !needed.contains(volumes::move_key(move)))
      writes.push_back(tables::kVolumeMoves.erase(volumes::move_key(move), move.modify_index()));
  }
  return writes;
}

}  // namespace steppe::server
