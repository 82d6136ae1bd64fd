#include "agent/server/volumes/volume_context.h"

#include <format>

#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

Error no_controller(std::string_view plugin) {
  return {Code::kUnavailable, std::format("CSI plugin \"{}\" has no healthy controller", plugin)};
}

}  // namespace

io::Task<Outcome<uint64_t>> VolumeContext::commit(std::vector<schema::ItemWrite> writes) {
  if (writes.empty()) co_return core.commands.applied_index();
  ItemBatch batch;
  for (schema::ItemWrite& write : writes) batch.add(std::move(write));
  const Outcome<uint64_t> done = co_await batch.commit(core);
  if (done.ok()) co_return *done;
  if (done.error().code() != Code::kExists) co_return done.error();
  co_return Error(Code::kExists, "the volume was changed at the same time: try again");
}

io::Task<Outcome<uint64_t>> VolumeContext::commit(schema::ItemWrite write) {
  return commit(std::vector{std::move(write)});
}

io::Task<Outcome<schema::CSIVolume>> VolumeContext::change(std::string space, std::string id, Edit edit) {
  while (true) {  // each further round follows somebody else's commit
    std::optional<schema::CSIVolume> found = volumes::find_csi_volume(core.store.snapshot(), space, id);
    if (!found) co_return Error(Code::kNotFound, std::format("volume not found: {}", id));
    schema::CSIVolume volume = *std::move(found);
    const std::string before = volume.SerializeAsString();
    STEPPE_CO_TRY_VOID(edit(volume));
    if (volume.SerializeAsString() == before) co_return volume;
    const Outcome<uint64_t> index =
        co_await commit(tables::kCsiVolumes.put(volumes::key_of({space, id}), volume, volume.modify_index()));
    if (!index.ok() && index.error().code() == Code::kExists) continue;
    if (!index.ok()) co_return index.error();
    volume.set_modify_index(*index);
    co_return volume;
  }
}

Result<> VolumeContext::unseal(schema::CSIVolume& volume) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(tables::kCsiSecrets, volumes::key_of({volume.namespace_(), volume.id()}));
  if (!item) return {};
  STEPPE_TRY(const Keyring::Opened opened, core.keyring->open_item(tables::kCsiSecrets, *item));
  schema::CSISecrets secrets;
  if (!secrets.ParseFromString(opened.secret.reveal())) return {Code::kCorrupt, "the volume's secrets do not decode"};
  *volume.mutable_secrets() = secrets.secrets();
  *volume.mutable_mount_options()->mutable_mount_flags() = secrets.mount_flags();
  return {};
}

io::Task<Outcome<>> VolumeContext::call_node(endpoint::Method method, const endpoint::Message& request,
                                             endpoint::Message& reply, std::stop_token stop, Duration limit) {
  const Error unreached(Code::kUnavailable, "no server has a connection to the node");
  if (nodes == nullptr) co_return unreached;
  endpoint::CallContext context{.home = &core.loop,
                                .peer = {.role = endpoint::CertificateRole::kServer},
                                .deadline = io::Deadline::in(core.loop, limit, std::move(stop))};
  const auto answer = co_await nodes->call(method, request, std::move(context));
  if (answer.ok()) {
    reply.CopyFrom(**answer);
    co_return Outcome<>();
  }
  if (answer.error().code() == Code::kNotHere) co_return unreached;
  // What a node or its plugin finds unavailable may have been done in part.
  const Code code = answer.error().code() == Code::kUnavailable ? Code::kUncertain : answer.error().code();
  co_return endpoint::Failure(code == Code::kInvalid ? 400 : 500, code, answer.error().message());
}

Result<schema::CSIControllerInfo> VolumeContext::controller(std::string_view plugin) const {
  for (const auto& instance : volumes::instances_of(core.store.snapshot(), plugin, volumes::kController)) {
    if (instance.healthy()) return instance.controller_info();
  }
  return no_controller(plugin);
}

io::Task<Outcome<>> VolumeContext::call_controller(std::string plugin, std::string method,
                                                   const endpoint::Message& request, endpoint::Message& reply,
                                                   std::stop_token stop) {
  schema::CSINodeRequest relayed;
  relayed.set_plugin_id(plugin);
  relayed.set_method(method);
  relayed.set_payload(request.SerializeAsString());
  const auto instances = volumes::instances_of(core.store.snapshot(), plugin, volumes::kController);
  for (const schema::CSIPluginInstance& instance : instances) {
    if (!instance.healthy()) continue;
    relayed.set_node_id(instance.node_id());
    schema::CSINodeReply answer;
    Outcome<> done = co_await call_node(endpoint::Method::kClientCSIController, relayed, answer, stop);
    if (!done.ok() && done.error().code() == Code::kUnavailable) continue;
    if (!done.ok() || reply.ParseFromString(answer.payload())) co_return done;
    co_return Error(Code::kCorrupt, std::format("CSI plugin \"{}\": its answer to {} does not decode", plugin, method));
  }
  co_return no_controller(plugin);
}

std::string node_for_people(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node ? std::format("{} ({})", node->name(), node_id.substr(0, 8)) : std::string(node_id.substr(0, 8));
}

bool node_is_gone(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return !node || node->status() == state::NodeStatus::kDown;
}

}  // namespace steppe::server
