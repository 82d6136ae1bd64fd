#include "agent/server/volumes/transfer_endpoint.h"

#include <climits>
#include <format>
#include <ranges>

#include "agent/endpoint/denial.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/sets/data_set.h"
#include "agent/volumes/together_homes.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using endpoint::VolumeAccess;

namespace {

// The unfinished copy of a failed move can be exported, because it may be all that is left.
bool is_being_filled(const state::Snapshot& snapshot, const schema::HostVolume& volume) {
  return volume.state() == volumes::kIncoming && is_in_running_move(snapshot, volume.id());
}

Outcome<> check_offered(const state::Snapshot& snapshot, const endpoint::Call& call, VolumeAccess access,
                        const std::string& node_id, const std::string& name) {
  const auto view = volumes::find_node(snapshot, node_id);
  if (!view) return endpoint::not_found("node");

  const schema::Node node = view->decode();
  const auto* offered = volumes::find_offer(node, call.space(), name);
  if (offered == nullptr) {
    const std::string advice = access == VolumeAccess::kReadWrite
                                   ? CommandLine("volume create").in(call.space()).quoted() + " makes one"
                                   : CommandLine("volume status").in(call.space()).quoted() + " lists the volumes";
    return Error(Code::kNotFound, std::format("node {} offers no volume {}: {}", node.name(), name, advice));
  }
  if (access == VolumeAccess::kReadWrite && offered->read_only()) return bad_request("the volume is read-only");
  if (offered->id().empty()) return {};

  const auto volume = tables::kHostVolumes.find(snapshot, offered->id());
  if (!volume || volume->namespace_() != call.space()) return endpoint::not_found("volume");
  if (access == VolumeAccess::kReadWrite ? volumes::is_fenced(volume->state()) : is_being_filled(snapshot, *volume))
    return bad_request(std::format("the volume is part of a move: its state is {}", volume->state()));
  return {};
}

Outcome<> check_rowless_name(std::string_view kind, std::string_view name) {
  if (kind == model::kHostPath) {
    if (name.starts_with('/') && !name.contains('\0') && name.size() < PATH_MAX) return {};
    return bad_request(std::format("\"{}\" is not an absolute path", name));
  }

  if (name.empty() || name.starts_with('.') || name.contains('/') || name.contains('\0') || name.size() > NAME_MAX)
    return bad_request(std::format("\"{}\" is not the name of a volume", name));
  return {};
}

template <class Request>
Outcome<> authorise_archive(const state::Snapshot& snapshot, const endpoint::Call& call, VolumeAccess access,
                            const Request& request) {
  const std::string kind = request.kind().empty() ? model::kHostVolume : request.kind();
  if (kind != model::kHostVolume && kind != model::kNamedVolume && kind != model::kHostPath)
    return bad_request("kind must be \"host volume\", \"named volume\" or \"host path\"");

  const auto use = access == VolumeAccess::kReadWrite ? endpoint::DataUse::kWrite : endpoint::DataUse::kRead;
  STEPPE_TRY_VOID(endpoint::authorise_data(
      call.identity(), use, data_piece(snapshot, call.space(), request.node_id(), kind, request.name())));

  if (const Result<> current = state::check_floor(snapshot, request.node_id()); !current.ok())
    return bad_request(current.error().message());

  if (kind == model::kHostVolume) {
    if (request.name().contains('\0')) return bad_request("a volume's name has no zero byte");
    return check_offered(snapshot, call, access, request.node_id(), request.name());
  }
  STEPPE_TRY_VOID(check_rowless_name(kind, request.name()));

  if (!volumes::find_node(snapshot, request.node_id())) return endpoint::not_found("node");
  return {};
}

// Callers repeat what fails with 500.
Outcome<> with_final_status(Outcome<> done) {
  if (done.ok() || is_passing(done.error())) return done;
  return endpoint::Failure(done.error().code() == Code::kExists ? 409 : 400, done.error().code(),
                           done.error().message());
}

// A request calls a named volume NODE:NAME, a host path NODE:/PATH, and a configured volume NODE:host-volume/NAME.
std::optional<schema::VolumeMove> rowless_of_request(std::string_view space, std::string_view id) {
  const size_t colon = id.find(':');
  if (colon == std::string_view::npos) return std::nullopt;

  std::string_view name = id.substr(colon + 1);
  const char* kind = name.starts_with('/') ? model::kHostPath : model::kNamedVolume;
  if (name.starts_with(volumes::kConfiguredVolumePrefix)) {
    kind = model::kHostVolume;
    name.remove_prefix(volumes::kConfiguredVolumePrefix.size());
  }
  return volumes::rowless_move_from(std::string(id.substr(0, colon)), std::string(space), kind, std::string(name));
}

Outcome<> authorise_move(const state::Snapshot& snapshot, const endpoint::Call& call, const schema::VolumeMove& move) {
  const std::string kind = volumes::moved_kind(move);
  if (move.space() != call.space())
    return endpoint::denied_because(call.identity(), "the move involves a volume of another namespace");

  endpoint::DataPiece piece = data_piece(snapshot, move.space(), move.target_node_id(), kind, move.name());
  if (kind == model::kHostVolume)
    piece.kind = move.named() ? endpoint::DataKind::kConfiguredVolume : endpoint::DataKind::kDynamicVolume;
  STEPPE_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kMove, piece));
  if (move.delete_source())
    STEPPE_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kDelete, piece));
  return kind == model::kHostVolume ? Outcome<>() : check_rowless_name(kind, move.name());
}

// Returns the volumes that the instances of this one use, with their homes.
volumes::VolumeGroup group_around(const state::Snapshot& snapshot, const schema::VolumeMove& move) {
  const auto node = volumes::find_node(snapshot, move.source_node_id());
  if (!node) return {{move}};

  for (volumes::VolumeGroup& group : volumes::node_data(snapshot, node->decode()).groups) {
    if (std::ranges::contains(group.volumes, move.source_id(), &schema::VolumeMove::source_id)) return std::move(group);
  }
  return {{move}};
}

// A home follows its first path, so a path takes all other data of its instances along. So does any volume of groups
// that stay together.
Outcome<MoveWrites> begin_with_group(const state::Snapshot& snapshot, const endpoint::Call& call,
                                     schema::VolumeMove& move, Core& core) {
  const volumes::VolumeGroup group = group_around(snapshot, move);
  const bool together = std::ranges::any_of(group.homes, [&](const schema::Home& home) {
    return volumes::keeps_groups_together(snapshot, home.namespace_(), home.job_id());
  });
  if ((together || !move.kind().empty()) && group.volumes.size() > 1) move.set_group_id(Uuid::random(core.rng).text());
  STEPPE_TRY(MoveWrites all, begin_writes(snapshot, move, core.rng, core.loop.wall()));

  if (const std::string why = why_jobs_cannot_follow(snapshot, group, move.target_node_id()); !why.empty()) {
    return bad_request(std::format("node {} cannot run the volume's jobs: {}. Stop them to move the volume anyway",
                                   node_for_people(snapshot, move.target_node_id()), why));
  }

  for (schema::VolumeMove other : group.volumes) {
    if (move.group_id().empty() || other.source_id() == move.source_id()) continue;
    other.set_target_node_id(move.target_node_id());
    STEPPE_TRY_VOID(authorise_move(snapshot, call, other));
    other.set_group_id(move.group_id());
    STEPPE_TRY(MoveWrites writes, begin_writes(snapshot, other, core.rng, core.loop.wall()));
    std::ranges::move(writes, std::back_inserter(all));
  }
  return all;
}

Outcome<schema::VolumeMove> volume_to_move(const state::Snapshot& snapshot, const endpoint::Call& call,
                                           const schema::VolumeMoveRequest& request) {
  std::optional<schema::VolumeMove> move = rowless_of_request(call.space(), request.id());
  if (!move) {
    const auto volume = host_volume_row(snapshot, request.id());
    if (!volume || volume->namespace_() != call.space()) return endpoint::not_found("volume");
    move = volumes::move_from(volume->node_id(), volume->namespace_(), volume->name(), request.id());
  }

  move->set_target_node_id(request.target_node_id());
  move->set_delete_source(request.delete_source());
  STEPPE_TRY_VOID(authorise_move(snapshot, call, *move));
  return *std::move(move);
}

Outcome<> check_import(const state::Snapshot& snapshot, std::string_view space, const std::string& node_id,
                       const schema::HomeData& volume) {
  schema::Home none;
  none.set_namespace_(std::string(space));
  for (const volumes::DataSet& set :
       volumes::data_sets(snapshot, volumes::namesakes_on(snapshot, node_id, none, volume))) {
    if (!set.allows(volumes::DataAction::kImport))
      return endpoint::bad_request(std::format("{} takes no import now: {}", set.name, set.cause));
  }
  return {};
}

}  // namespace

void TransferEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kHostVolumeExport>(&TransferEndpoint::export_range);
  methods.add<kHostVolumeImport>(&TransferEndpoint::import_range);
  methods.add<kHostVolumeMove>(&TransferEndpoint::begin_move);
  methods.add<kHostVolumeCancelMove>(&TransferEndpoint::cancel_move);
  methods.add<kHostVolumeGetMove>(&TransferEndpoint::get_move);
}

TransferEndpoint::Done TransferEndpoint::export_range(const schema::VolumeExportRequest& request, const Call& call,
                                                      schema::VolumeExportReply& reply) {
  STEPPE_CO_TRY_VOID(authorise_archive(core_.store.snapshot(), call, VolumeAccess::kReadOnly, request));

  schema::VolumeExportRequest order = request;
  order.clear_query();  // it may hold the caller's token
  order.mutable_query()->set_namespace_(std::string(call.space()));
  if (order.kind().empty()) order.set_kind(model::kHostVolume);
  co_return with_final_status(
      co_await context_.call_node(endpoint::Method::kClientHostVolumeExport, order, reply, call.deadline().stop));
}

TransferEndpoint::Done TransferEndpoint::import_range(const schema::VolumeImportRequest& request, const Call& call,
                                                      schema::VolumeImportReply& reply) {
  STEPPE_CO_TRY_VOID(authorise_archive(core_.store.snapshot(), call, VolumeAccess::kReadWrite, request));

  schema::HomeData volume;
  volume.set_kind(request.kind().empty() ? model::kHostVolume : request.kind());
  volume.set_name(request.name());
  STEPPE_CO_TRY_VOID(check_import(core_.store.snapshot(), call.space(), request.node_id(), volume));

  schema::VolumeImportRequest order = request;
  order.clear_write();
  order.mutable_write()->set_namespace_(std::string(call.space()));
  order.clear_moving();  // UPGRADE-FROM(0.3.0): with this field, its nodes do not verify the upload.
  order.clear_order();
  STEPPE_CO_TRY_VOID(with_final_status(
      co_await context_.call_node(endpoint::Method::kClientHostVolumeImport, order, reply, call.deadline().stop)));
  if (!reply.done()) co_return Outcome<>();

  // An import restores the volume for the instances that have lost it.
  const auto make = [&](const state::Snapshot& snapshot) -> Outcome<MoveWrites> {
    STEPPE_TRY_VOID(check_import(snapshot, call.space(), request.node_id(), volume));
    return volumes::writes_after_import(snapshot, call.space(), request.node_id(), volume);
  };
  STEPPE_CO_TRY_VOID(co_await core_.data.begin(make, call.deadline()));
  co_return Outcome<>();
}

TransferEndpoint::Done TransferEndpoint::begin_move(const schema::VolumeMoveRequest& request, const Call& call,
                                                    schema::VolumeMoveReply& reply) {
  schema::VolumeMove& move = *reply.mutable_move();
  STEPPE_CO_TRY(move, volume_to_move(core_.store.snapshot(), call, request));
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("host " + move.name(), call.deadline()));

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto earlier = move_row(snapshot, move.source_id()).value_or(schema::VolumeMove());
  if (earlier.status() == volumes::kMoveRunning && earlier.target_node_id() == request.target_node_id() &&
      earlier.delete_source() == request.delete_source()) {
    move = earlier;
    co_return Outcome<>();
  }

  // The old copy of a path has no other command that deletes it.
  if (!move.kind().empty() && request.delete_source() && earlier.status() == volumes::kMoveComplete &&
      earlier.target_node_id() == request.target_node_id() &&
      node_has_attribute(snapshot, move.source_node_id(), volumes::copy_attribute(move))) {
    move = earlier;
    move.set_delete_source(true);
    move.set_unsettled(true);
    STEPPE_CO_TRY_VOID(co_await context_.commit(put_move(move)));
    co_return Outcome<>();
  }

  if (const auto source = host_volume_row(snapshot, move.source_id()); source && source->state() != "ready")
    co_return bad_request(std::format("the volume is {}, and only a ready one can be moved", source->state()));
  if (const auto node = volumes::find_node(snapshot, move.source_node_id());
      node && volumes::has_unusable_copy(node->decode(), move))
    co_return bad_request("this copy of the volume is outdated or unfinished: move the one on the other node");

  const auto make = [&, asked = move](const state::Snapshot& latest) {
    move = asked;
    return begin_with_group(latest, call, move, core_);
  };
  co_return co_await core_.data.begin(make, call.deadline());
}

// The old copy can be used again only when all newer ones are deleted.
TransferEndpoint::Done TransferEndpoint::check_revertible(const schema::VolumeMove& move, std::stop_token stop) {
  const std::vector<schema::VolumeMove> chain = chain_of_moves(core_.store.snapshot(), move);
  for (const schema::VolumeMove& later : chain | std::views::reverse) {
    bool exists = host_volume_row(core_.store.snapshot(), later.target_id()).has_value();
    if (later.named()) {
      const MoveLink link{context_, later, stop};
      schema::MoveAnswer target;
      STEPPE_CO_TRY_VOID(co_await link.inspect(MoveLink::End::kTarget, target));
      exists = !copy_is_gone(volumes::copy_state_named(target.state()));
    }

    if (exists || move.delete_source()) {
      co_return bad_request(std::format("the move is complete, and the data is now in volume {} on node {}",
                                        later.named() ? later.name() : later.target_id(),
                                        node_for_people(core_.store.snapshot(), later.target_node_id())));
    }
  }
  co_return Outcome<>();
}

TransferEndpoint::Done TransferEndpoint::cancel_move(const schema::VolumeMoveRequest& request, const Call& call,
                                                     schema::VolumeMoveReply&) {
  STEPPE_CO_TRY(const schema::VolumeMove volume, volume_to_move(core_.store.snapshot(), call, request));
  auto move = move_row(core_.store.snapshot(), volume.source_id());
  if (!move || move->status() == volumes::kMoveFailed) co_return bad_request("the volume is not being moved");

  move->set_given_up(true);
  move->set_reverted(move->status() == volumes::kMoveComplete);
  if (move->reverted()) STEPPE_CO_TRY_VOID(co_await check_revertible(*move, call.deadline().stop));
  co_return co_await mover_.fail(*move, "the move was cancelled");
}

Outcome<> TransferEndpoint::show_node_data(const std::string& node_id, const Call& call,
                                           schema::VolumeMoveReply& reply) const {
  if (!call.identity().allows(endpoint::Capability::kNodeRead, call.space()))
    return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kNodeRead}));
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto view = volumes::find_node(snapshot, node_id);
  if (!view) return endpoint::not_found("node");

  const schema::Node node = view->decode();
  const volumes::NodeData data = volumes::data_of_drain(snapshot, node);
  for (const volumes::VolumeGroup& group : data.groups)
    reply.set_volumes_left(reply.volumes_left() + group.volumes.size());
  if (const Result<> current = state::check_floor(snapshot, node_id); !current.ok() && !data.groups.empty())
    reply.add_left_behind("all volumes, because " + current.error().message());
  for (const auto& [space, what] : data.left_behind) {
    if (call.allows(space)) reply.add_left_behind(what);
  }

  for (auto& move : tables::kVolumeMoves.list(snapshot)) {
    const bool failed = move.status() == volumes::kMoveFailed;
    const int64_t since =
        failed && node.has_drain_strategy() ? node.last_drain().updated_at() : node.last_drain().started_at();
    if (move.source_node_id() != node_id || move.superseded() || !call.allows(move.space())) continue;
    const int64_t time = move.drain_time() != 0 ? move.drain_time() : move.end_time();
    if (time < since && move.status() != volumes::kMoveRunning) continue;

    mover_.add_progress(move);
    *reply.add_moves() = std::move(move);
  }
  return {};
}

TransferEndpoint::Done TransferEndpoint::get_move(const schema::VolumeReadRequest& request, const Call& call,
                                                  schema::VolumeMoveReply& reply) {
  if (request.id().empty()) co_return show_node_data(request.node_id(), call, reply);

  const auto rowless = rowless_of_request(call.space(), request.id());
  const auto move = move_row(core_.store.snapshot(), rowless ? rowless->source_id() : request.id());
  if (move && move->space() == call.space()) {
    *reply.mutable_move() = *move;
    mover_.add_progress(*reply.mutable_move());
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
