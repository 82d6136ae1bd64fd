#include "agent/server/volumes/mover.h"

#include <algorithm>
#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/volumes/emptied_source.h"
#include "agent/server/volumes/mirror_pass.h"
#include "agent/server/volumes/move_starts.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/server/volumes/restore_repairs.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr int kMostMoveFaults = 3;
constexpr Duration kMovePollPeriod = std::chrono::milliseconds(100), kMoveDownloadPoll = std::chrono::milliseconds(250);
// Passes beside the running job are repeated until one sends this little, or no longer halves what is left.
constexpr uint64_t kSmallPass = Bytes::mib(64).count;
// The target is asked for the images again before the job stops, so this need not cover the copy.
constexpr std::chrono::milliseconds kMoveDownloadsKept = std::chrono::hours(1);

std::vector<schema::VolumeMove> group_of_move(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  if (move.group_id().empty()) return {};
  auto moves = tables::kVolumeMoves.list(snapshot);
  std::erase_if(moves, [&](const auto& other) { return other.group_id() != move.group_id(); });
  return moves;
}

std::string why_abandoned(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  if (move.status() != volumes::kMoveRunning) return {};
  if (move.superseded()) return "the volume has another move";
  if (!move.named() && (!host_volume_row(snapshot, move.source_id()) || !host_volume_row(snapshot, move.target_id())))
    return "one of its volumes was deleted";

  // Once one volume of a group has moved, the others must follow.
  const std::vector<schema::VolumeMove> group = group_of_move(snapshot, move);
  if (std::ranges::contains(group, volumes::kMoveComplete, &schema::VolumeMove::status)) return {};
  for (const schema::VolumeMove& other : group) {
    if (other.status() == volumes::kMoveFailed)
      return std::format("volume {}, which the same job uses, did not move", other.name());
  }

  if (const Result<> able = check_nodes_can_move(snapshot, move); !able.ok()) return able.error().message();

  const auto node = volumes::find_node(snapshot, move.source_node_id());
  if (move.drain_time() == 0 || !node || node->draining()) return {};
  return node->decode().last_drain().status() == "canceled" ? "the drain was cancelled" : "";
}

// A step is given up when any of this changes.
auto grounds_of_step(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  return std::tuple(snapshot.restored_index(), node_is_up(snapshot, move.source_node_id()),
                    node_is_up(snapshot, move.target_node_id()), why_abandoned(snapshot, move));
}

bool move_has_changed(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  const auto row = snapshot.item(tables::kVolumeMoves, volumes::move_key(move));
  return !row || row->modify_index() != move.modify_index();
}

// The node knows who uses the path, and the servers know who is on the way there.
std::set<std::string> users_of_source(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                      const schema::MoveAnswer& of_node) {
  std::set<std::string> ids(of_node.user_ids().begin(), of_node.user_ids().end());
  if (const auto source = host_volume_row(snapshot, move.source_id())) {
    for (const state::AllocView& alloc : host_volume_users(snapshot, *source)) ids.insert(alloc.id().text());
  }

  // A restore brings back allocations that the node has yet to hear of.
  const auto node = volumes::find_node(snapshot, move.source_node_id());
  if (!node || !move.named() || move.status() != volumes::kMoveComplete) return ids;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node->id())) {
    if (alloc.terminal() || alloc.create_index() > snapshot.restored_index()) continue;
    if (has_moved_data(snapshot, move, alloc)) ids.insert(alloc.id().text());
  }
  return ids;
}

// Returns the encoded allocations of the services that will start on the target.
std::vector<std::string> allocs_to_follow(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  const auto node = volumes::find_node(snapshot, move.source_node_id());
  if (!node) return {};

  const std::set<std::string> users = users_of_source(snapshot, move, {});
  std::vector<state::AllocView> services = snapshot.allocs_by_node(node->id());
  std::erase_if(services,
                [](const auto& alloc) { return alloc.terminal() || alloc.job().type() != state::JobType::kService; });
  const auto uses_it = [&](const state::AllocView& alloc) {
    return users.contains(alloc.id().text()) || has_moved_data(snapshot, move, alloc);
  };

  std::set<std::pair<std::string_view, std::string_view>> whole_jobs;
  for (const state::AllocView& alloc : services) {
    if (uses_it(alloc) && volumes::keeps_groups_together(snapshot, alloc.ns(), alloc.job_id()))
      whole_jobs.emplace(alloc.ns(), alloc.job_id());
  }

  std::vector<std::string> allocs;
  for (const state::AllocView& alloc : services) {
    if (whole_jobs.contains({alloc.ns(), alloc.job_id()}) || uses_it(alloc))
      allocs.push_back(alloc.decode(state::WithJob::kYes).SerializeAsString());
  }
  return allocs;
}

}  // namespace

DataPlan Mover::plan(const state::Snapshot& snapshot, const std::string& key) {
  const auto move = move_row(snapshot, key);
  if (!move || move->id().empty() || !volumes::has_work_left(*move)) {  // former_moves.h ends one without an id.
    progress_.erase(key);
    return {};
  }

  Progress& progress = progress_[key];
  if (progress.target_id != move->target_id() || progress.move_id != move->id())
    progress = {move->target_id(), move->id()};

  auto goes_on = [move = *move, grounds = grounds_of_step(snapshot, *move)](const state::Snapshot& later) {
    return !move_has_changed(later, move) && grounds == grounds_of_step(later, move);
  };
  return {DataOperation{DataOperation::Kind::kMove, "", std::bind_front(&Mover::advance, this, *move), goes_on}};
}

void Mover::add_progress(schema::VolumeMove& move) const {
  const auto found = progress_.find(volumes::move_key(move));
  if (found != progress_.end() && found->second.move_id == move.id()) move.MergeFrom(found->second.shown);
  add_starts(core_.store.snapshot(), core_.loop.wall(), move);
}

Mover::Done Mover::advance(schema::VolumeMove move, std::stop_token stop) {
  Progress& progress = progress_.at(volumes::move_key(move));
  const auto report = [&progress](const char* step, uint64_t done_bytes, uint64_t total_bytes) {
    progress.shown.clear_waiting();
    progress.shown.set_step(step);
    progress.shown.set_done_bytes(done_bytes);
    progress.shown.set_total_bytes(total_bytes);
  };

  const MoveLink link{context_, std::move(move), std::move(stop), report};
  const Outcome<> done = co_await take_step(link);
  if (done.ok()) progress.shown.clear_waiting();
  if (done.ok() || link.stop.stop_requested()) co_return done;

  progress.shown.set_waiting(to_utf8(done.error().message()));
  if (!is_passing(done.error())) ++progress.faults;
  if (link.move.status() != volumes::kMoveRunning || progress.faults < kMostMoveFaults) co_return done;
  co_return co_await fail(link.move, progress.shown.waiting());
}

Mover::Done Mover::take_step(const MoveLink& link) {
  using enum MoveLink::End;
  using enum MoveStep::Kind;
  const schema::VolumeMove& move = link.move;
  schema::MoveAnswer source, target;
  const Outcome<> heard = co_await link.side_by_side(link.inspect(kSource, source), link.inspect(kTarget, target));
  if (link.stop.stop_requested() || move_has_changed(core_.store.snapshot(), move)) co_return Outcome<>();

  std::set<std::string> users = users_of_source(core_.store.snapshot(), move, source);
  const auto target_row = host_volume_row(core_.store.snapshot(), move.target_id());
  const MoveFacts facts{.source = volumes::copy_state_named(source.state()),
                        .target = volumes::copy_state_named(target.state()),
                        .in_use = !users.empty(),
                        .target_is_new = target_row && target_row->state() == volumes::kIncoming,
                        .restored = was_restored(core_.store.snapshot(), move),
                        .abandoned = why_abandoned(core_.store.snapshot(), move)};

  const MoveStep step = next_move_step(move, facts);
  switch (step.kind) {
    case kCopy: co_return co_await copy(link);
    case kFreeze: co_return co_await link.order(kSource, volumes::order::kFreeze, source);
    case kStopUsers: co_return co_await stop_users(link, std::move(users));
    case kHandOver: co_return co_await hand_over(link);
    case kRetire: co_return co_await link.order(kSource, volumes::order::kRetire, source);
    case kComplete: co_return co_await complete(move, facts.target);
    case kFail: co_return co_await fail(move, step.why);
    case kOpen: co_return co_await link.order(kTarget, volumes::order::kOpen, target);
    case kThaw: co_return co_await link.order(kSource, volumes::order::kThaw, source);
    case kDiscardSource: co_return co_await link.order(kSource, volumes::order::kDiscard, source);
    case kDiscardTarget: co_return co_await link.order(kTarget, volumes::order::kDiscard, target);
    case kSettle: co_return co_await settle(move, facts);
    case kWait: break;
  }
  co_return heard.ok() ? Outcome<>(Error(Code::kUnavailable, step.why)) : heard;
}

Mover::Done Mover::make_target(const MoveLink& link) {
  auto target = host_volume_row(core_.store.snapshot(), link.move.target_id());
  if (!target || !target->host_path().empty()) co_return Outcome<>();

  schema::HostVolumeRequest order;
  order.set_node_id(target->node_id());
  *order.mutable_volume() = *target;
  schema::HostVolumeReply made;
  STEPPE_CO_TRY_VOID(co_await link.call(endpoint::Method::kClientHostVolumeCreate, order, made));

  target->set_host_path(made.volume().host_path());
  target->set_capacity_bytes(made.volume().capacity_bytes());
  STEPPE_CO_TRY_VOID(co_await context_.commit(put_in_state(*target, volumes::kIncoming)));
  co_return Outcome<>();
}

// One order has one allocation, since a job may be as large as a request.
Mover::Done Mover::await_downloads(const MoveLink& link) {
  for (const std::string& alloc : allocs_to_follow(core_.store.snapshot(), link.move)) {
    schema::MoveOrder details;
    details.add_allocs(alloc);
    details.set_keep_ms(kMoveDownloadsKept.count());

    for (schema::MoveAnswer answer;;) {
      STEPPE_CO_TRY_VOID(co_await link.order(MoveLink::End::kTarget, volumes::order::kDownload, answer, details));
      if (answer.downloaded()) break;
      link.report("downloading the images and artifacts of its jobs", 0, 0);
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kMoveDownloadPoll, link.stop));
    }
  }
  co_return Outcome<>();
}

Mover::Done Mover::copy(const MoveLink& link) {
  STEPPE_CO_TRY_VOID(co_await await_downloads(link));
  link.report("checking its files", 0, 0);
  STEPPE_CO_TRY_VOID(co_await make_target(link));

  schema::MoveAnswer answer;
  STEPPE_CO_TRY_VOID(co_await link.order(MoveLink::End::kTarget, volumes::order::kReceive, answer));
  for (uint64_t before = UINT64_MAX;;) {
    MirrorPass pass(link);
    STEPPE_CO_TRY_VOID(co_await pass.run(before == UINT64_MAX ? "copying while its jobs run" : "catching up"));
    STEPPE_CO_TRY_VOID(check_source_is_not_emptied(core_.store.snapshot(), link.move, pass.listed()));
    core_.log.info("a volume was copied while its jobs ran",
                   {{"volume", link.move.name()}, {"sent_bytes", pass.sent_bytes()}});
    if (pass.sent_bytes() <= kSmallPass || pass.sent_bytes() > before / 2) break;
    before = pass.sent_bytes();
  }

  // The job may have been updated meanwhile.
  STEPPE_CO_TRY_VOID(co_await await_downloads(link));
  STEPPE_CO_TRY_VOID(co_await wait_for_group(link, Stage::kCopied));
  STEPPE_CO_TRY_VOID(co_await context_.commit(stopping_writes(core_.store.snapshot(), link.move)));
  co_return Outcome<>();
}

// A job stops when all its volumes are copied, and none is handed over before all are verified.
Mover::Done Mover::wait_for_group(const MoveLink& link, Stage stage) {
  progress_[volumes::move_key(link.move)].stage = stage;
  const auto lags = [&](const schema::VolumeMove& other) {
    if (other.status() != volumes::kMoveRunning || (other.stopping() && stage == Stage::kCopied)) return false;
    const auto found = progress_.find(volumes::move_key(other));
    return found == progress_.end() || found->second.move_id != other.id() || found->second.stage < stage;
  };

  while (std::ranges::any_of(group_of_move(core_.store.snapshot(), link.move), lags)) {
    link.report("waiting for the other volumes of its jobs", 0, 0);
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kMovePollPeriod, link.stop));
  }

  const state::Snapshot snapshot = core_.store.snapshot();
  if (move_has_changed(snapshot, link.move) || was_restored(snapshot, link.move) ||
      !why_abandoned(snapshot, link.move).empty())
    co_return Error(Code::kCancelled, "the move has changed");
  co_return Outcome<>();
}

// The row names the instances first, so that their replacements wait for the move.
Mover::Done Mover::stop_users(const MoveLink& link, std::set<std::string> ids) {
  link.report("stopping the allocations that use it", 0, 0);
  schema::VolumeMove move = link.move;
  std::vector<state::AllocView> stopping;

  const state::Snapshot snapshot = core_.store.snapshot();
  for (const std::string& id : ids) {
    const auto alloc = volumes::find_alloc(snapshot, id);
    if (!alloc || alloc->node_id().text() != move.source_node_id() || alloc->migrate() || alloc->terminal()) continue;
    if (alloc->ns() != move.space())
      co_return Error(Code::kDenied,
                      std::format("allocation {} of another namespace uses the volume's path", id.substr(0, 8)));

    if (!std::ranges::contains(move.instances(), alloc->name())) move.add_instances(alloc->name());
    stopping.push_back(*alloc);
  }

  if (move.instances_size() != link.move.instances_size()) STEPPE_CO_TRY_VOID(co_await context_.commit(put_move(move)));
  STEPPE_CO_TRY_VOID(co_await replace_allocs(core_, std::move(stopping)));
  STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kMovePollPeriod, link.stop));
  co_return Outcome<>();
}

Mover::Done Mover::hand_over(const MoveLink& link) {
  MirrorPass pass(link);
  STEPPE_CO_TRY_VOID(co_await pass.run("sending what has changed, and verifying"));
  STEPPE_CO_TRY_VOID(check_source_is_not_emptied(core_.store.snapshot(), link.move, pass.listed()));
  core_.log.info("a volume's copy is verified", {{"volume", link.move.name()}, {"changed_bytes", pass.sent_bytes()}});

  STEPPE_CO_TRY_VOID(co_await wait_for_group(link, Stage::kVerified));
  schema::MoveAnswer answer;
  co_return co_await link.order(MoveLink::End::kSource, volumes::order::kRetire, answer);
}

Mover::Done Mover::complete(const schema::VolumeMove& move, volumes::CopyState target) {
  if (!move.named() && !copy_is_gone(target) && !host_volume_row(core_.store.snapshot(), move.target_id()))
    co_return Error(Code::kUnavailable, "the new node has not reported its copy yet");

  const auto make = [&](const state::Snapshot& snapshot) -> Outcome<MoveWrites> {
    if (move_has_changed(snapshot, move)) return Error(Code::kCancelled, "the move has changed");
    return complete_writes(snapshot, move, core_.loop.wall());
  };
  // The moves of a group change the same homes, and so they take turns.
  const Outcome<> written = co_await core_.data.begin(make);
  if (!written.ok()) co_return Error(Code::kUnavailable, written.error().message());

  core_.log.info("volume moved", {{"volume", move.name()}, {"node_id", move.target_node_id()}});
  co_return Outcome<>();
}

Mover::Done Mover::fail(schema::VolumeMove move, std::string why) {
  const auto make = [&](const state::Snapshot& snapshot) -> Outcome<MoveWrites> {
    if (move_has_changed(snapshot, move)) return Error(Code::kExists, "the move has changed: try again");
    return fail_writes(snapshot, move, why, core_.loop.wall());
  };
  STEPPE_CO_TRY_VOID(co_await core_.data.change(make));
  core_.log.warn("a volume stays on its node", {{"volume", move.name()}, {"why", why}});
  co_return Outcome<>();
}

Mover::Done Mover::settle(const schema::VolumeMove& move, const MoveFacts& facts) {
  STEPPE_CO_TRY_VOID(co_await context_.commit(settle_writes(core_.store.snapshot(), move, facts)));
  STEPPE_CO_TRY_VOID(co_await context_.commit(erase_old_moves(core_.store.snapshot(), core_.loop.wall())));
  co_return Outcome<>();
}

}  // namespace steppe::server
