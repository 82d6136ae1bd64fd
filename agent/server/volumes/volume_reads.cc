// The reads of VolumeEndpoint.
#include <algorithm>
#include <format>
#include <set>

#include "agent/endpoint/denial.h"
#include "agent/schema/codec.h"
#include "agent/server/core/page.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {

using endpoint::Capability;
using endpoint::Outcome;
using state::Snapshot;
using state::WatchKey;

namespace {

uint64_t watch_kinds(const Snapshot& snapshot, std::initializer_list<std::string_view> kinds,
                     std::vector<WatchKey>& keys) {
  uint64_t index = 1;
  keys.clear();
  for (const std::string_view kind : kinds) {
    keys.push_back(WatchKey::item(kind, {}));
    index = std::max(index, snapshot.item_index(kind));
  }
  return index;
}

bool asks_for_space(const endpoint::Call& call, std::string_view space) {
  return call.space() == "*" || call.space() == space;
}

bool may_list_volumes(const endpoint::Call& call, bool host, std::string_view space) {
  const auto allows = [&](Capability capability) {
    return space == "*" ? call.identity().allows_somewhere(capability) : call.identity().allows(capability, space);
  };
  if (host) return allows(Capability::kHostVolumeRead);
  return std::ranges::any_of(std::array{Capability::kCsiListVolume, Capability::kCsiReadVolume,
                                        Capability::kCsiMountVolume, Capability::kListJobs},
                             allows);
}

bool fits_if_given(const std::string& wanted, const std::string& value) { return wanted.empty() || wanted == value; }

schema::HostVolumeStub host_stub(const schema::HostVolume& volume) {
  schema::HostVolumeStub stub;
  stub.set_namespace_(volume.namespace_());
  stub.set_id(volume.id());
  stub.set_name(volume.name());
  stub.set_plugin_id(volume.plugin_id());
  stub.set_node_pool(volume.node_pool());
  stub.set_node_id(volume.node_id());
  stub.set_capacity_bytes(volume.capacity_bytes());
  stub.set_state(volume.state());
  stub.set_create_index(volume.create_index());
  stub.set_create_time(volume.create_time());
  stub.set_modify_index(volume.modify_index());
  stub.set_modify_time(volume.modify_time());
  return stub;
}

schema::CSIPlugin plugin_of(const Snapshot& snapshot, const std::string& id) {
  schema::CSIPlugin plugin;
  plugin.set_id(id);
  for (const std::string_view role : {volumes::kController, volumes::kNodePlugin}) {
    const bool controls = role == volumes::kController;
    int64_t healthy = 0, expected = 0;
    for (const schema::CSIPluginInstance& instance : volumes::instances_of(snapshot, id, role)) {
      ++expected;
      healthy += instance.healthy() ? 1 : 0;
      if (!instance.provider().empty()) plugin.set_provider(instance.provider());
      if (!instance.provider_version().empty()) plugin.set_version(instance.provider_version());
      if (controls) plugin.set_controller_required(true);
      (*(controls ? plugin.mutable_controllers() : plugin.mutable_nodes()))[instance.node_id()] = instance;
    }
    controls ? plugin.set_controllers_healthy(healthy) : plugin.set_nodes_healthy(healthy);
    controls ? plugin.set_controllers_expected(expected) : plugin.set_nodes_expected(expected);
  }
  plugin.set_modify_index(snapshot.item_index(tables::kCsiPlugins));
  return plugin;
}

std::set<std::string> plugin_ids(const Snapshot& snapshot, std::string_view prefix) {
  std::set<std::string> ids;
  snapshot.each_item(tables::kCsiPlugins, prefix, state::Order::kForward, [&](const state::ItemView& item) {
    if (item.id().starts_with(prefix)) ids.emplace(item.id().substr(0, item.id().find('\0')));
    return item.id().starts_with(prefix);
  });
  return ids;
}

// The rows of a page, each as JSON.
Outcome<std::vector<std::string>> volume_page(const Snapshot& snapshot, const schema::VolumeReadRequest& request,
                                              const endpoint::Call& call, schema::QueryMeta* meta) {
  const bool host = request.type() == "host";
  const std::string& prefix = request.query().prefix();
  const auto* type = host ? schema::HostVolumeStub::descriptor() : schema::CSIVolume::descriptor();
  STEPPE_TRY(Page page, Page::open(request.query(), *type, key_of_job_token));
  std::map<std::string, std::unique_ptr<endpoint::Message>> rows;
  const auto shown = [&](const std::string& space) {
    return asks_for_space(call, space) && may_list_volumes(call, host, space);
  };
  if (host) {
    for (const auto& one : tables::kHostVolumes.list(snapshot)) {
      if (shown(one.namespace_()) && (one.id().starts_with(prefix) || one.name().starts_with(prefix)) &&
          fits_if_given(request.node_id(), one.node_id()) && fits_if_given(request.node_pool(), one.node_pool()))
        rows[volumes::key_of({one.namespace_(), one.id()})] = std::make_unique<schema::HostVolumeStub>(host_stub(one));
    }
  } else {
    for (auto& one : tables::kCsiVolumes.list(snapshot)) {
      const bool on_node = request.node_id().empty() ||
                           std::ranges::contains(one.claims(), request.node_id(), &schema::CSIClaim::node_id);
      if (!shown(one.namespace_()) || !one.id().starts_with(prefix) || !on_node ||
          !fits_if_given(request.plugin_id(), one.plugin_id()))
        continue;
      show_csi_volume(snapshot, one);
      one.clear_parameters();  // these are for who may read the volume
      one.clear_context();
      one.clear_mount_options();
      rows[volumes::key_of({one.namespace_(), one.id()})] = std::make_unique<schema::CSIVolume>(one);
    }
  }
  std::vector<std::string> out;
  const auto take = [&](const auto& row) {
    std::string token = row.first;
    std::ranges::replace(token, '\0', '.');
    if (page.take(row.first, token, [&]() -> const endpoint::Message& { return *row.second; }))
      out.push_back(schema::write_json(*row.second));
  };
  if (page.reverse()) std::for_each(rows.rbegin(), rows.rend(), take);
  else std::ranges::for_each(rows, take);
  STEPPE_TRY_VOID(page.finish(meta));
  return out;
}

}  // namespace

void show_csi_volume(const Snapshot& snapshot, schema::CSIVolume& volume) {
  const schema::CSIPlugin plugin = plugin_of(snapshot, volume.plugin_id());
  volume.set_provider(plugin.provider());
  volume.set_provider_version(plugin.version());
  volume.set_controller_required(volume.controller_required() || plugin.controller_required());
  volume.set_controllers_healthy(plugin.controllers_healthy());
  volume.set_controllers_expected(plugin.controllers_expected());
  volume.set_nodes_healthy(plugin.nodes_healthy());
  volume.set_nodes_expected(plugin.nodes_expected());
  volume.set_schedulable(!volume.deleting() && plugin.nodes_healthy() > 0 &&
                         (!volume.controller_required() || plugin.controllers_healthy() > 0));
  for (schema::CSIClaim& claim : *volume.mutable_claims()) {
    (*(claim.writes() ? volume.mutable_write_allocs() : volume.mutable_read_allocs()))[claim.alloc_id()];
    volume.set_access_mode(claim.access_mode());
    volume.set_attachment_mode(claim.attachment_mode());
    claim.set_waiting(claim_waits_for(snapshot, volume, claim));
  }
  volume.set_current_readers(std::ssize(volume.read_allocs()));
  volume.set_current_writers(std::ssize(volume.write_allocs()));
}

io::Task<Outcome<>> VolumeEndpoint::list(const Read& request, const Call& call, schema::VolumeListReply& reply) {
  const std::string& type = request.type();
  if (!type.empty() && type != "host" && type != "csi") co_return endpoint::not_found("resource");
  if (!type.empty() && !may_list_volumes(call, type == "host", call.space()))
    co_return endpoint::denied(
        call.identity(),
        endpoint::lack_of({type == "host" ? Capability::kHostVolumeRead : Capability::kCsiListVolume}, call.space()));
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    std::vector<std::string> rows;
    if (!type.empty()) {
      STEPPE_TRY(rows, volume_page(snapshot, request, call, reply.mutable_meta()));
    }
    reply.set_stubs("[" + join(rows, ",") + "]");
    if (type == "host") return watch_kinds(snapshot, {tables::kHostVolumes}, keys);
    return watch_kinds(snapshot, {tables::kCsiVolumes, tables::kCsiPlugins}, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VolumeEndpoint::get_host(const Read& request, const Call& call, schema::HostVolumeReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_volume();
    keys = {WatchKey::item(tables::kHostVolumes, request.id())};
    const auto volume = tables::kHostVolumes.find(snapshot, request.id());
    if (!volume || !asks_for_space(call, volume->namespace_()) || !call.allows(volume->namespace_()))
      return snapshot.item_index(tables::kHostVolumes);
    *reply.mutable_volume() = *volume;
    for (const state::AllocView& alloc : host_volume_users(snapshot, *volume)) {
      if (call.identity().allows(Capability::kReadJob, alloc.ns()))
        alloc_stub(alloc, {}, reply.mutable_volume()->add_allocations());
    }
    return volume->modify_index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VolumeEndpoint::list_sticky(const Read& request, const Call& call,
                                                schema::StickyClaimListReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_claims();
    for (const auto& claim : tables::kStickyClaims.list(snapshot)) {
      if (asks_for_space(call, claim.namespace_()) && call.allows(claim.namespace_()) &&
          claim.id().starts_with(request.query().prefix()) && fits_if_given(request.id(), claim.id()) &&
          fits_if_given(request.job_id(), claim.job_id()) &&
          fits_if_given(request.task_group(), claim.task_group_name()) &&
          fits_if_given(request.volume_name(), claim.volume_name()))
        *reply.add_claims() = claim;
    }
    return watch_kinds(snapshot, {tables::kStickyClaims}, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VolumeEndpoint::get_csi(const Read& request, const Call& call, schema::CSIVolumeReply& reply) {
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_volume();
    if (auto found = volumes::find_csi_volume(snapshot, call.space(), request.id())) {
      schema::CSIVolume& volume = *reply.mutable_volume() = *std::move(found);
      show_csi_volume(snapshot, volume);
      for (const schema::CSIClaim& claim : volume.claims()) {
        const auto alloc = volumes::find_alloc(snapshot, claim.alloc_id());
        if (alloc && call.identity().allows(Capability::kReadJob, alloc->ns()))
          alloc_stub(*alloc, {}, volume.add_allocations());
      }
    }
    return watch_kinds(snapshot, {tables::kCsiVolumes, tables::kCsiPlugins}, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> VolumeEndpoint::read_plugins(const Read& request, const Call& call, schema::CSIPluginReply& reply) {
  const bool lists = call.row().method == endpoint::Method::kCSIPluginList;
  auto look = [&](const Snapshot& snapshot, std::vector<WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_plugin();
    reply.clear_plugins();
    for (const std::string& id : plugin_ids(snapshot, lists ? request.query().prefix() : request.id())) {
      if (lists ? request.type() != "csi" : id != request.id()) continue;
      schema::CSIPlugin& plugin = *(lists ? reply.add_plugins() : reply.mutable_plugin()) = plugin_of(snapshot, id);
      std::set<std::string> allocs;
      for (auto* instances : {plugin.mutable_controllers(), plugin.mutable_nodes()}) {
        if (lists) instances->clear();
        for (const auto& [node, instance] : *instances) allocs.insert(instance.alloc_id());
      }
      for (const std::string& alloc_id : allocs) {
        const auto alloc = volumes::find_alloc(snapshot, alloc_id);
        if (alloc && call.identity().allows(Capability::kReadJob, alloc->ns()))
          alloc_stub(*alloc, {}, plugin.add_allocations());
      }
    }
    return watch_kinds(snapshot, {tables::kCsiPlugins}, keys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

}  // namespace steppe::server
