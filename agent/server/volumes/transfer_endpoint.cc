#include "agent/server/volumes/transfer_endpoint.h"

#include <format>

#include "agent/schema/node.pb.h"
#include "agent/server/core/led.h"
#include "agent/server/volumes/volume_endpoint.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using endpoint::VolumeAccess;
using volumes::kHostVolumeItems;
using volumes::kMoveItems;

namespace {

constexpr Duration kMoveRowLifetime = std::chrono::hours(24);  // after its end, once its source is gone

// The same rules as for a job that mounts the volume.
Outcome<> authorise_transfer(const state::Snapshot& snapshot, const endpoint::Call& call, VolumeAccess access,
                             const std::string& node_id, const std::string& name) {
  if (!call.identity().allows_host_volume(access, name)) return endpoint::permission_denied();
  const auto view = volumes::find_node(snapshot, node_id);
  if (!view) return endpoint::not_found("node");

  const schema::Node node = view->decode();
  const auto offered = node.host_volumes().find(name);
  if (offered == node.host_volumes().end())
    return Error(Code::kNotFound, std::format("node {} offers no volume {}", node.name(), name));
  if (access == VolumeAccess::kReadWrite && offered->second.read_only()) return bad_request("the volume is read-only");
  if (offered->second.id().empty()) return {};

  const auto volume = volumes::find_row<schema::HostVolume>(snapshot, kHostVolumeItems, offered->second.id());
  if (!volume || volume->namespace_() != call.space()) return endpoint::not_found("volume");
  if (volume->state() == volumes::kIncoming ||
      (access == VolumeAccess::kReadWrite && volumes::is_fenced(volume->state())))
    return bad_request(std::format("the volume is part of a move: its state is {}", volume->state()));
  return {};
}

// Callers repeat what fails with 500.
Outcome<> with_final_status(Outcome<> done) {
  if (done.ok() || is_passing(done.error())) return done;
  return endpoint::Failure(done.error().code() == Code::kExists ? 409 : 400, done.error().code(),
                           done.error().message());
}

Outcome<schema::HostVolume> volume_to_move(const state::Snapshot& snapshot, const endpoint::Call& call,
                                           const std::string& id) {
  const auto volume = volumes::find_row<schema::HostVolume>(snapshot, kHostVolumeItems, id);
  if (!volume || volume->namespace_() != call.space()) return endpoint::not_found("volume");
  if (!call.identity().allows_host_volume(VolumeAccess::kReadWrite, volume->name()))
    return endpoint::permission_denied();
  return *volume;
}

// A registered volume becomes one that the built-in plugin makes.
Outcome<schema::HostVolume> move_target(const state::Snapshot& snapshot, const schema::HostVolume& source,
                                        const std::string& node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node) return endpoint::not_found("node");
  if (node_id == source.node_id()) return bad_request("the volume is on that node already");
  for (const auto& other : volumes::rows_of<schema::HostVolume>(snapshot, kHostVolumeItems)) {
    if (other.node_id() == node_id && other.name() == source.name())
      return bad_request(
          std::format("node {} has a volume of this name: {}, which is {}", node->name(), other.id(), other.state()));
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

std::vector<schema::ItemWrite> erase_old_moves(const state::Snapshot& snapshot, WallTime now) {
  std::vector<schema::ItemWrite> writes;
  for (const auto& move : volumes::rows_of<schema::VolumeMove>(snapshot, kMoveItems)) {
    const bool old = move.end_time() != 0 && now - WallTime{move.end_time()} > kMoveRowLifetime;
    if (old && move.leftover_id().empty() && !snapshot.item(kHostVolumeItems, move.source_id()))
      writes.push_back(VolumeContext::erase(kMoveItems, move.source_id()));
  }
  return writes;
}

}  // namespace

void TransferEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const auto add = [&]<endpoint::Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<kHostVolumeExport>(&TransferEndpoint::export_range);
  add.operator()<kHostVolumeImport>(&TransferEndpoint::import_range);
  add.operator()<kHostVolumeMove>(&TransferEndpoint::begin_move);
  add.operator()<kHostVolumeCancelMove>(&TransferEndpoint::cancel_move);
  add.operator()<kHostVolumeGetMove>(&TransferEndpoint::get_move);
}

TransferEndpoint::Done TransferEndpoint::export_range(const schema::VolumeExportRequest& request, const Call& call,
                                                      schema::VolumeExportReply& reply) {
  STEPPE_CO_TRY_VOID(
      authorise_transfer(core_.store.snapshot(), call, VolumeAccess::kReadOnly, request.node_id(), request.name()));

  schema::VolumeExportRequest order = request;
  order.clear_query();  // it may hold the caller's token
  co_return with_final_status(
      co_await context_.call_node(endpoint::Method::kClientHostVolumeExport, order, reply, call.deadline().stop));
}

TransferEndpoint::Done TransferEndpoint::import_range(const schema::VolumeImportRequest& request, const Call& call,
                                                      schema::VolumeImportReply& reply) {
  STEPPE_CO_TRY_VOID(
      authorise_transfer(core_.store.snapshot(), call, VolumeAccess::kReadWrite, request.node_id(), request.name()));

  schema::VolumeImportRequest order = request;
  order.clear_write();
  order.clear_moving();
  co_return with_final_status(
      co_await context_.call_node(endpoint::Method::kClientHostVolumeImport, order, reply, call.deadline().stop));
}

TransferEndpoint::Done TransferEndpoint::begin_move(const schema::VolumeMoveRequest& request, const Call& call,
                                                    schema::VolumeMoveReply& reply) {
  STEPPE_CO_TRY(schema::HostVolume source, volume_to_move(core_.store.snapshot(), call, request.id()));
  if (request.delete_source() && !call.identity().allows(endpoint::Capability::kHostVolumeDelete, call.space()))
    co_return endpoint::permission_denied();
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("host " + source.name(), call.deadline()));

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto earlier =
      volumes::find_row<schema::VolumeMove>(snapshot, kMoveItems, source.id()).value_or(schema::VolumeMove());
  schema::VolumeMove& move = *reply.mutable_move();
  if (earlier.status() == kMoveRunning && earlier.target_node_id() == request.target_node_id() &&
      earlier.delete_source() == request.delete_source()) {
    move = earlier;
    co_return Outcome<>();
  }

  if (source.state() != "ready")
    co_return bad_request(std::format("the volume is {}, and only a ready one can be moved", source.state()));
  if (snapshot.item(kHostVolumeItems, earlier.target_id()) && !earlier.leftover_id().empty())
    co_return bad_request(
        std::format("an earlier move's copy is not deleted yet: `volume delete -type host -force {}` forgets it",
                    earlier.target_id()));
  STEPPE_CO_TRY(schema::HostVolume target, move_target(snapshot, source, request.target_node_id()));
  target.set_id(Uuid::random(core_.rng).text());
  target.set_modify_time(core_.loop.wall().unix_ns);
  source.set_state(volumes::kMoving);

  move.set_space(source.namespace_());
  move.set_name(source.name());
  move.set_source_id(source.id());
  move.set_target_id(target.id());
  move.set_target_node_id(target.node_id());
  move.set_delete_source(request.delete_source());
  move.set_status(kMoveRunning);

  std::vector<schema::ItemWrite> writes = erase_old_moves(snapshot, core_.loop.wall());
  writes.push_back(VolumeContext::put(kHostVolumeItems, source.id(), source, source.modify_index()));
  writes.push_back(VolumeContext::put(kHostVolumeItems, target.id(), target, 0));
  writes.push_back(VolumeContext::put(kMoveItems, source.id(), move, earlier.modify_index()));
  STEPPE_CO_TRY_VOID(co_await context_.commit(std::move(writes)));
  co_return Outcome<>();
}

// After a complete move, the old copy can be used again once the new one is deleted.
TransferEndpoint::Done TransferEndpoint::cancel_move(const schema::VolumeMoveRequest& request, const Call& call,
                                                     schema::VolumeMoveReply&) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY_VOID(volume_to_move(snapshot, call, request.id()));
  const auto move = volumes::find_row<schema::VolumeMove>(snapshot, kMoveItems, request.id());
  if (!move || move->status() == kMoveFailed) co_return bad_request("the volume is not being moved");

  if (move->status() == kMoveComplete && (move->delete_source() || snapshot.item(kHostVolumeItems, move->target_id())))
    co_return bad_request(std::format("the move is complete, and the data is now in volume {}", move->target_id()));
  co_return co_await mover_.fail(*move, "the move was cancelled");
}

TransferEndpoint::Done TransferEndpoint::get_move(const schema::VolumeReadRequest& request, const Call& call,
                                                  schema::VolumeMoveReply& reply) {
  const auto move = volumes::find_row<schema::VolumeMove>(core_.store.snapshot(), kMoveItems, request.id());
  if (move && move->space() == call.space()) {
    *reply.mutable_move() = *move;
    mover_.add_progress(*reply.mutable_move());
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
