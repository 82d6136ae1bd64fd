// The methods of VolumeEndpoint that are about plugins, and about what only a plugin stores: snapshots and its own list of
// volumes.
#include <algorithm>
#include <format>

#include "agent/model/update_kind.h"
#include "agent/schema/csi.pb.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using schema::CSIControllerInfo;

namespace {

csi::List page_for_plugin(const schema::QueryOptions& query) {
  csi::List list;
  list.set_max_entries(static_cast<int32_t>(std::clamp<int64_t>(query.per_page(), 0, INT32_MAX)));
  list.set_starting_token(query.next_token());
  return list;
}

schema::CSISnapshot shown_snapshot(const csi::Snapshot& made, const std::string& plugin) {
  schema::CSISnapshot out;
  out.set_id(made.snapshot_id());
  out.set_external_source_volume_id(made.source_volume_id());
  out.set_size_bytes(made.size_bytes());
  out.set_create_time(made.creation_time().value());
  out.set_is_ready(made.ready_to_use());
  out.set_plugin_id(plugin);
  return out;
}

// Controllers get volumes' secrets, so a node's word is not enough: a job must have asked for this plugin there.
bool job_declares(const state::Snapshot& snapshot, const schema::CSIPluginInstance& instance) {
  const auto alloc = volumes::find_alloc(snapshot, instance.alloc_id());
  if (!alloc || alloc->client_terminal() || alloc->node_id().text() != instance.node_id()) return false;
  const schema::Job job = alloc->job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc->task_group());
  return group != nullptr && std::ranges::any_of(group->tasks(), [&](const schema::Task& task) {
           const schema::TaskCSIPluginConfig& config = task.csi_plugin_config();
           return config.id() == instance.plugin_id() &&
                  (config.type() == "monolith" || config.type() == volumes::role_of(instance));
         });
}

}  // namespace

Outcome<> VolumeEndpoint::require(const std::string& plugin, bool (CSIControllerInfo::*supports)() const,
                                  std::string_view what) const {
  if (plugin.empty()) return bad_request("missing plugin id");
  STEPPE_TRY(const CSIControllerInfo controller, context_.controller(plugin));
  if ((controller.*supports)()) return {};
  return bad_request(std::format("CSI plugin \"{}\" does not support {}", plugin, what));
}

io::Task<Outcome<>> VolumeEndpoint::report(const schema::CSIPluginReport& request, const Call&,
                                           schema::GenericReply& reply) {
  std::vector<schema::ItemWrite> writes;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    const std::string node_id = node.id().text();
    std::set<std::string, std::less<>> reported;
    for (schema::CSIPluginInstance instance : request.instances()) {
      instance.set_node_id(node_id);
      if (!volumes::check_name("plugin id", instance.plugin_id()).ok() || !job_declares(snapshot, instance)) continue;
      const std::string key = volumes::key_of({instance.plugin_id(), volumes::role_of(instance), node_id});
      const auto old = tables::kCsiPlugins.find_or_new(snapshot, key);
      const bool same = old.index != 0 && old.row.alloc_id() == instance.alloc_id() &&
                        old.row.update_time() == instance.update_time();
      if (reported.insert(key).second && !same) writes.push_back(tables::kCsiPlugins.put(key, instance, old.index));
    }
    snapshot.each_item(tables::kCsiPlugins, {}, state::Order::kForward, [&](const state::ItemView& item) {
      if (item.id().ends_with(node_id) && !reported.contains(item.id()))
        writes.push_back(tables::kCsiPlugins.erase(std::string(item.id())));
      return true;
    });
  }
  STEPPE_CO_TRY(const uint64_t index, co_await context_.commit(std::move(writes)));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::list_external(const Read& request, const Call& call,
                                                  schema::CSIExternalListReply& reply) {
  STEPPE_CO_TRY_VOID(require(request.plugin_id(), &CSIControllerInfo::supports_list_volumes, "listing volumes"));
  const csi::List page = page_for_plugin(request.query());
  csi::ListVolumesReply listed;
  STEPPE_CO_TRY_VOID(
      co_await context_.call_controller(request.plugin_id(), "ListVolumes", page, listed, call.deadline().stop));
  for (const csi::VolumeEntry& entry : listed.entries()) {
    schema::CSIExternalVolume& out = *reply.add_volumes();
    out.set_external_id(entry.volume().volume_id());
    out.set_capacity_bytes(entry.volume().capacity_bytes());
    *out.mutable_volume_context() = entry.volume().volume_context();
    out.set_clone_id(entry.volume().content_source().volume().id());
    out.set_snapshot_id(entry.volume().content_source().snapshot().id());
    *out.mutable_published_external_node_ids() = entry.status().published_node_ids();
    out.set_is_abnormal(entry.status().volume_condition().abnormal());
    out.set_status(entry.status().volume_condition().message());
  }
  reply.mutable_meta()->set_next_token(listed.next_token());
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::list_snapshots(const Read& request, const Call& call,
                                                   schema::CSISnapshotReply& reply) {
  STEPPE_CO_TRY_VOID(require(request.plugin_id(), &CSIControllerInfo::supports_list_snapshots, "listing snapshots"));
  csi::List page = page_for_plugin(request.query());
  add_header_secrets(request.secrets_header(), *page.mutable_secrets());
  csi::ListSnapshotsReply listed;
  STEPPE_CO_TRY_VOID(
      co_await context_.call_controller(request.plugin_id(), "ListSnapshots", page, listed, call.deadline().stop));
  for (const auto& entry : listed.entries())
    *reply.add_snapshots() = shown_snapshot(entry.snapshot(), request.plugin_id());
  reply.mutable_meta()->set_next_token(listed.next_token());
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::create_snapshots(const schema::CSISnapshotRequest& request, const Call& call,
                                                     schema::CSISnapshotReply& reply) {
  STEPPE_CO_TRY_VOID(authorise_plugins(call));
  for (const schema::CSISnapshot& wanted : request.snapshots()) {
    auto volume = volumes::find_csi_volume(core_.store.snapshot(), call.space(), wanted.source_volume_id());
    if (!volume) co_return Error(Code::kNotFound, std::format("volume not found: {}", wanted.source_volume_id()));
    const std::string plugin = volume->plugin_id();
    STEPPE_CO_TRY_VOID(require(plugin, &CSIControllerInfo::supports_create_delete_snapshot, "snapshots"));
    STEPPE_CO_TRY_VOID(context_.unseal(*volume));
    csi::CreateSnapshot create;
    create.set_source_volume_id(volume->external_id());
    create.set_name(wanted.name().empty() ? std::format("{}-{}", volume->id(), Uuid::random(core_.rng).short_text())
                                          : wanted.name());
    *create.mutable_parameters() = wanted.parameters();
    *create.mutable_secrets() = volume->secrets();
    for (const auto& [key, value] : wanted.secrets()) (*create.mutable_secrets())[key] = value;
    csi::SnapshotEntry made;
    STEPPE_CO_TRY_VOID(co_await context_.call_controller(plugin, "CreateSnapshot", create, made, call.deadline().stop));
    if (made.snapshot().snapshot_id().empty())
      co_return endpoint::rpc_error("the plugin has made a snapshot without an id");
    schema::CSISnapshot& shown = *reply.add_snapshots() = shown_snapshot(made.snapshot(), plugin);
    shown.set_source_volume_id(wanted.source_volume_id());
    shown.set_name(create.name());
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::delete_snapshot(const Remove& request, const Call& call, schema::GenericReply&) {
  STEPPE_CO_TRY_VOID(authorise_plugins(call));
  if (request.id().empty()) co_return bad_request("missing snapshot id");
  STEPPE_CO_TRY_VOID(require(request.plugin_id(), &CSIControllerInfo::supports_create_delete_snapshot, "snapshots"));
  csi::Delete order;
  order.set_id(request.id());
  add_header_secrets(request.secrets_header(), *order.mutable_secrets());
  csi::Empty unused;
  co_return co_await context_.call_controller(request.plugin_id(), "DeleteSnapshot", order, unused,
                                              call.deadline().stop);
}

}  // namespace steppe::server
