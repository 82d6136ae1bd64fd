#include "agent/server/volumes/mover.h"

#include <format>

#include "agent/endpoint/router.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr auto kExport = endpoint::Method::kClientHostVolumeExport, kImport = endpoint::Method::kClientHostVolumeImport;
constexpr uint64_t kMovePiece = Bytes::mib(1).count, kComparedPiece = Bytes::mib(64).count;
constexpr int kMostMoveFaults = 3;
constexpr Duration kUsersPeriod = std::chrono::milliseconds(200);

bool has_work_left(const schema::VolumeMove& move) {
  return move.status() == kMoveRunning || !move.leftover_id().empty();
}

std::optional<schema::HostVolume> host_volume_row(Core& core, const std::string& id) {
  return volumes::find_row<schema::HostVolume>(core.store.snapshot(), volumes::kHostVolumeItems, id);
}

schema::ItemWrite put_move(const schema::VolumeMove& move) {
  return VolumeContext::put(volumes::kMoveItems, move.source_id(), move, move.modify_index());
}

// The upkeep turns "unavailable" into "ready" where the node offers the volume.
schema::ItemWrite put_in_state(schema::HostVolume volume, const char* state) {
  volume.set_state(state);
  return VolumeContext::put(volumes::kHostVolumeItems, volume.id(), volume, volume.modify_index());
}

schema::VolumeExportRequest reading_of(const schema::HostVolume& volume, const std::string& version = {}) {
  schema::VolumeExportRequest request;
  request.set_node_id(volume.node_id());
  request.set_name(volume.name());
  request.set_version(version);
  request.set_unused(true);
  return request;
}

io::Task<void> keep_outcome(io::Task<Outcome<>> task, Outcome<>& outcome) { outcome = co_await std::move(task); }

// The two nodes work at the same time, because the volume's jobs are down meanwhile.
io::Task<Outcome<>> side_by_side(io::Loop& loop, io::Task<Outcome<>> first, io::Task<Outcome<>> second) {
  Outcome<> of_first, of_second;
  io::Scope scope(loop);
  scope.spawn(keep_outcome(std::move(first), of_first));
  scope.spawn(keep_outcome(std::move(second), of_second));
  co_await scope.join();
  co_return of_first.ok() ? of_second : of_first;
}

}  // namespace

bool is_passing(const Error& error) {
  const Code code = error.code();
  return code == Code::kUnavailable || code == Code::kUncertain || code == Code::kTimeout || code == Code::kCancelled ||
         code == Code::kNotHere;
}

struct Mover::Attempt {
  schema::VolumeMove move;
  schema::HostVolume source, target;
  std::stop_token stop;
  schema::VolumeExportReply archive = {};  // of the source
};

void Mover::resume(io::Scope& duties, const std::stop_token& stop) {
  for (const auto& move : volumes::rows_of<schema::VolumeMove>(core_.store.snapshot(), volumes::kMoveItems)) {
    if (has_work_left(move) && progress_.try_emplace(move.source_id()).second)
      duties.spawn(drive(move.source_id(), stop));
  }
}

void Mover::add_progress(schema::VolumeMove& move) const {
  if (const auto found = progress_.find(move.source_id()); found != progress_.end()) move.MergeFrom(found->second);
}

Result<> Mover::report(const Attempt& attempt, const char* step, uint64_t done_bytes) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto row = snapshot.item(volumes::kMoveItems, attempt.move.source_id());
  if (!row || row->modify_index() != attempt.move.modify_index()) return {Code::kCancelled, "the move was cancelled"};

  schema::VolumeMove& progress = progress_[attempt.move.source_id()];
  progress.clear_waiting();
  progress.set_step(step);
  progress.set_done_bytes(done_bytes);
  progress.set_total_bytes(attempt.archive.size());
  return {};
}

Mover::Done Mover::call(endpoint::Method method, const endpoint::Message& request, endpoint::Message& reply,
                        std::stop_token stop) {
  Outcome<> done = co_await context_.call_node(method, request, reply, std::move(stop));
  if (done.ok()) co_return done;
  co_return done.error().wrap("node " +
                              node_for_people(core_.store.snapshot(), endpoint::text_field(request, "node_id")));
}

io::Task<void> Mover::drive(std::string source_id, std::stop_token stop) {
  io::Backoff backoff(core_.loop, core_.rng, {std::chrono::milliseconds(500), std::chrono::seconds(5)});
  int faults = 0;
  while (!stop.stop_requested()) {
    const auto move = volumes::find_row<schema::VolumeMove>(core_.store.snapshot(), volumes::kMoveItems, source_id);
    if (!move || !has_work_left(*move)) break;

    const bool running = move->status() == kMoveRunning;
    Done step = running ? try_once(*move, stop) : delete_leftover(*move, stop);
    const Outcome<> done = co_await std::move(step);
    if (done.ok()) continue;

    const std::string why = to_utf8(done.error().message());
    progress_[source_id].set_waiting(why);
    if (!is_passing(done.error())) ++faults;
    if (running && faults >= kMostMoveFaults) (void)co_await fail(*move, why);  // or after the next attempt
    (void)co_await backoff.wait(stop);
  }
  progress_.erase(source_id);
}

Mover::Done Mover::try_once(schema::VolumeMove move, std::stop_token stop) {
  const auto source = host_volume_row(core_, move.source_id()), target = host_volume_row(core_, move.target_id());
  if (!source || !target) co_return co_await fail(move, "one of its volumes was deleted");
  Attempt attempt{std::move(move), *source, *target, stop};

  if (attempt.target.host_path().empty()) STEPPE_CO_TRY_VOID(co_await make_target(attempt));
  STEPPE_CO_TRY_VOID(co_await stop_users(attempt));
  STEPPE_CO_TRY_VOID(co_await call(kExport, reading_of(*source), attempt.archive, stop));

  // An earlier attempt may have finished the copy.
  const Outcome<> equal = co_await compare(attempt);
  if (!equal.ok()) {
    if (is_passing(equal.error())) co_return equal;
    STEPPE_CO_TRY_VOID(co_await copy(attempt));
    STEPPE_CO_TRY_VOID(co_await compare(attempt));
  }
  co_return co_await switch_over(attempt);
}

Mover::Done Mover::make_target(Attempt& attempt) {
  STEPPE_CO_TRY_VOID(report(attempt, "creating the new volume"));
  schema::HostVolumeRequest order;
  order.set_node_id(attempt.target.node_id());
  *order.mutable_volume() = attempt.target;
  schema::HostVolumeReply made;
  STEPPE_CO_TRY_VOID(co_await call(endpoint::Method::kClientHostVolumeCreate, order, made, attempt.stop));

  attempt.target.set_host_path(made.volume().host_path());
  attempt.target.set_capacity_bytes(made.volume().capacity_bytes());
  STEPPE_CO_TRY(const uint64_t index, co_await context_.commit(put_in_state(attempt.target, volumes::kIncoming)));
  attempt.target.set_modify_index(index);
  co_return Outcome<>();
}

// As `alloc stop` does. Their replacements stay blocked until one of the two volumes is usable.
Mover::Done Mover::stop_users(Attempt& attempt) {
  while (true) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const std::vector<state::AllocView> users = host_volume_users(snapshot, attempt.source);
    if (users.empty()) co_return Outcome<>();
    STEPPE_CO_TRY_VOID(report(attempt, "stopping the allocations that use it"));

    schema::LogAllocDesiredTransition command;
    command.set_unix_ns(core_.loop.wall().unix_ns);
    for (const state::AllocView& alloc : users) {
      if (alloc.migrate() || alloc.terminal()) continue;
      (*command.mutable_transitions())[alloc.id().text()].set_migrate(true);
      *command.add_evals() = new_eval(core_, alloc.ns(), alloc.job_id(), state::text(alloc.job().type()),
                                      alloc.job().priority(), "alloc-stop");
    }

    if (!command.evals().empty())
      STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kUsersPeriod, attempt.stop));
  }
}

Mover::Done Mover::copy(Attempt& attempt) {
  schema::VolumeExportRequest read = reading_of(attempt.source, attempt.archive.version());
  read.set_length(kMovePiece);
  schema::VolumeImportRequest write;
  write.set_node_id(attempt.target.node_id());
  write.set_name(attempt.target.name());
  write.set_sha256(attempt.archive.version());
  write.set_size(attempt.archive.size());
  write.set_replace(true);
  write.set_moving(true);

  while (true) {
    schema::VolumeImportReply written;
    schema::VolumeExportReply next;
    read.set_offset(write.offset() + write.data().size());
    if (read.offset() >= write.size()) {
      STEPPE_CO_TRY_VOID(co_await call(kImport, write, written, attempt.stop));
    } else {
      STEPPE_CO_TRY_VOID(co_await side_by_side(core_.loop, call(kImport, write, written, attempt.stop),
                                               call(kExport, read, next, attempt.stop)));
    }
    if (written.done()) co_return Outcome<>();

    const bool whole = written.received() >= write.size();
    STEPPE_CO_TRY_VOID(report(attempt, whole ? "unpacking" : "copying", written.received()));
    if (write.offset() == 0 && write.data().empty() && written.received() > 0)
      core_.log.info("a volume's move resumes", {{"volume", write.name()}, {"offset", written.received()}});

    write.set_offset(written.received());
    write.set_data(read.offset() == written.received() ? std::move(*next.mutable_data()) : std::string());
  }
}

// Both nodes read their files again, so this covers contents, owners, links and attributes as they were written.
Mover::Done Mover::compare(Attempt& attempt) {
  const Error differs(
      Code::kCorrupt,
      "the copy differs from the source; the new node's file system may lack attributes or exact times");
  schema::VolumeExportReply copied;
  STEPPE_CO_TRY_VOID(co_await call(kExport, reading_of(attempt.target), copied, attempt.stop));
  if (copied.size() != attempt.archive.size()) co_return differs;

  std::array sides{reading_of(attempt.target, copied.version()), reading_of(attempt.source, attempt.archive.version())};
  for (uint64_t offset = 0; offset < copied.size(); offset += kComparedPiece) {
    STEPPE_CO_TRY_VOID(report(attempt, "verifying", offset));

    for (schema::VolumeExportRequest& side : sides) {
      side.set_digest(true);
      side.set_offset(offset);
      side.set_length(kComparedPiece);
    }

    schema::VolumeExportReply of_target, of_source;
    STEPPE_CO_TRY_VOID(co_await side_by_side(core_.loop, call(kExport, sides[0], of_target, attempt.stop),
                                             call(kExport, sides[1], of_source, attempt.stop)));
    if (of_target.sha256() != of_source.sha256()) co_return differs;
  }
  co_return Outcome<>();
}

Mover::Done Mover::switch_over(const Attempt& attempt) {
  if (!host_volume_users(core_.store.snapshot(), attempt.source).empty())
    co_return Error(Code::kUnavailable, "an allocation uses the volume again");

  schema::VolumeMove move = attempt.move;
  move.set_status(kMoveComplete);
  move.set_end_time(core_.loop.wall().unix_ns);
  if (move.delete_source()) move.set_leftover_id(move.source_id());

  std::vector writes{put_move(move), put_in_state(attempt.source, volumes::kMoved),
                     put_in_state(attempt.target, "unavailable")};
  for (auto& claim : volumes::rows_of<schema::StickyClaim>(core_.store.snapshot(), volumes::kStickyClaimItems)) {
    if (claim.volume_id() != move.source_id()) continue;
    claim.set_volume_id(move.target_id());
    writes.push_back(
        VolumeContext::put(volumes::kStickyClaimItems, volumes::sticky_key(claim), claim, claim.modify_index()));
  }

  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  core_.log.info("volume moved", {{"volume", move.name()}, {"node_id", move.target_node_id()}});
  co_return Outcome<>();
}

Mover::Done Mover::fail(schema::VolumeMove move, std::string why) {
  move.set_status(kMoveFailed);
  move.set_error(why);
  move.set_end_time(core_.loop.wall().unix_ns);
  move.set_leftover_id(move.target_id());

  std::vector writes{put_move(move)};
  if (const auto source = host_volume_row(core_, move.source_id()))
    writes.push_back(put_in_state(*source, "unavailable"));
  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  core_.log.warn("a volume stays on its node", {{"volume", move.name()}, {"why", why}});
  co_return Outcome<>();
}

Mover::Done Mover::delete_leftover(schema::VolumeMove move, std::stop_token stop) {
  std::vector<schema::ItemWrite> writes;
  if (const auto volume = host_volume_row(core_, move.leftover_id())) {
    schema::HostVolumeRequest order;
    order.set_node_id(volume->node_id());
    *order.mutable_volume() = *volume;
    schema::HostVolumeReply unused;
    STEPPE_CO_TRY_VOID(co_await call(endpoint::Method::kClientHostVolumeDelete, order, unused, std::move(stop)));
    writes.push_back(VolumeContext::erase(volumes::kHostVolumeItems, volume->id()));
  }

  move.clear_leftover_id();
  writes.push_back(put_move(move));
  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  co_return Outcome<>();
}

}  // namespace steppe::server
