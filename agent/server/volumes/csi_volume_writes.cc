// The writes of VolumeEndpoint that are about CSI volumes.
#include <algorithm>
#include <format>

#include "agent/endpoint/data_rights.h"
#include "agent/model/update_kind.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/csi_messages.h"

namespace steppe::server {

using endpoint::bad_request;
using endpoint::Outcome;
using schema::CSIControllerInfo;
using schema::CSIVolume;

namespace {

constexpr const char* kRedacted = "[REDACTED]";

// What the user decides of a volume.
CSIVolume wanted_csi_volume(const CSIVolume& sent, const schema::WriteRequest& write) {
  CSIVolume volume;
  volume.set_id(sent.id());
  volume.set_name(sent.name().empty() ? sent.id() : sent.name());
  volume.set_namespace_(space_of_volume(sent.namespace_(), write));
  volume.set_external_id(sent.external_id());
  volume.set_plugin_id(sent.plugin_id());
  volume.set_clone_id(sent.clone_id());
  volume.set_snapshot_id(sent.snapshot_id());
  volume.set_requested_capacity_min(sent.requested_capacity_min());
  volume.set_requested_capacity_max(sent.requested_capacity_max());
  if (sent.has_requested_topologies()) *volume.mutable_requested_topologies() = sent.requested_topologies();
  if (sent.has_mount_options()) *volume.mutable_mount_options() = sent.mount_options();
  *volume.mutable_requested_capabilities() = sent.requested_capabilities();
  *volume.mutable_secrets() = sent.secrets();
  *volume.mutable_parameters() = sent.parameters();
  *volume.mutable_context() = sent.context();
  return volume;
}

Result<> check_csi_volume(const state::Snapshot& snapshot, const CSIVolume& volume) {
  STEPPE_TRY_VOID(volumes::check_name("volume id", volume.id()));
  STEPPE_TRY_VOID(volumes::check_name("plugin id", volume.plugin_id()));
  STEPPE_TRY_VOID(volumes::check_capacity(volume.requested_capacity_min(), volume.requested_capacity_max()));
  STEPPE_TRY_VOID(volumes::check_capabilities(volumes::Type::kCsi, volume.requested_capabilities()));
  if (volume.requested_capabilities().empty()) return {Code::kInvalid, "must include at least one capability block"};
  if (!volume.clone_id().empty() && !volume.snapshot_id().empty())
    return {Code::kInvalid, "only one of snapshot_id and clone_id is allowed"};
  if (!find_namespace(snapshot, volume.namespace_()))
    return {Code::kInvalid, std::format("no such namespace \"{}\"", volume.namespace_())};
  if (volumes::instances_of(snapshot, volume.plugin_id(), volumes::kController).empty() &&
      volumes::instances_of(snapshot, volume.plugin_id(), volumes::kNodePlugin).empty())
    return {Code::kInvalid, std::format("no CSI plugin named: {} could be found", volume.plugin_id())};
  return {};
}

// Takes over what an update cannot change.
Outcome<> continue_csi_volume(const CSIVolume& old, CSIVolume& volume) {
  if (volume.external_id().empty()) volume.set_external_id(old.external_id());
  if (volume.plugin_id() != old.plugin_id()) return bad_request("a volume's plugin cannot change");
  if (volume.external_id() != old.external_id()) return bad_request("a volume's external id cannot change");
  const int64_t most = volume.requested_capacity_max();
  if (most != 0 && most < old.capacity())
    return bad_request(std::format("capacity_max ({}) is less than the volume has ({})", most, old.capacity()));
  if (volume.context().empty()) *volume.mutable_context() = old.context();
  *volume.mutable_topologies() = old.topologies();
  volume.set_capacity(old.capacity());
  volume.set_create_time(old.create_time());
  volume.set_expand_on_nodes(old.expand_on_nodes());
  return {};
}

Outcome<> keep_csi_secrets(VolumeContext& context, const state::Snapshot& snapshot, CSIVolume& volume) {
  std::optional<CSIVolume> old = volumes::find_csi_volume(snapshot, volume.namespace_(), volume.id());
  if (!old) return {};

  STEPPE_TRY_VOID(context.unseal(*old));
  if (volume.secrets().empty()) *volume.mutable_secrets() = old->secrets();
  if (volume.mount_options().mount_flags().empty() && !old->mount_options().mount_flags().empty())
    *volume.mutable_mount_options()->mutable_mount_flags() = old->mount_options().mount_flags();
  return {};
}

template <class Request>
void add_csi_capabilities(const CSIVolume& volume, Request& request) {
  for (const schema::VolumeCapability& one : volume.requested_capabilities()) {
    *request.add_volume_capabilities() =
        volumes::csi_capability(one.access_mode(), one.attachment_mode(), volume.mount_options());
  }
  *request.mutable_parameters() = volume.parameters();
  *request.mutable_secrets() = volume.secrets();
}

csi::CapacityRange capacity_range_of(const CSIVolume& volume) {
  csi::CapacityRange range;
  range.set_required_bytes(volume.requested_capacity_min());
  range.set_limit_bytes(volume.requested_capacity_max());
  return range;
}

Outcome<> refuse_if_claimed(const state::Snapshot& snapshot, const CSIVolume& volume) {
  if (volume.claims().empty()) return {};
  const std::string why = claim_waits_for(snapshot, volume, volume.claims(0));
  return bad_request(std::format("volume in use: {} is claimed by allocation {}{}{}", volume.id(),
                                 volume.claims(0).alloc_id().substr(0, 8), why.empty() ? "" : ": ", why));
}

}  // namespace

io::Task<Outcome<>> VolumeEndpoint::create_external(CSIVolume& volume, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(require(volume.plugin_id(), &CSIControllerInfo::supports_create_delete, "creating volumes"));
  csi::CreateVolume create;
  create.set_name(volume.name());
  add_csi_capabilities(volume, create);
  if (const csi::CapacityRange range = capacity_range_of(volume); range.ByteSizeLong() != 0)
    *create.mutable_capacity_range() = range;
  if (!volume.snapshot_id().empty())
    create.mutable_volume_content_source()->mutable_snapshot()->set_id(volume.snapshot_id());
  if (!volume.clone_id().empty()) create.mutable_volume_content_source()->mutable_volume()->set_id(volume.clone_id());
  for (const schema::CSITopology& one : volume.requested_topologies().required())
    *create.mutable_accessibility_requirements()->add_requisite()->mutable_segments() = one.segments();
  for (const schema::CSITopology& one : volume.requested_topologies().preferred())
    *create.mutable_accessibility_requirements()->add_preferred()->mutable_segments() = one.segments();
  csi::VolumeEntry made;
  STEPPE_CO_TRY_VOID(co_await context_.call_controller(volume.plugin_id(), "CreateVolume", create, made, stop));
  if (made.volume().volume_id().empty()) co_return endpoint::rpc_error("the plugin has created a volume without an id");
  volume.set_external_id(made.volume().volume_id());
  volume.set_capacity(made.volume().capacity_bytes());
  for (const auto& [key, value] : made.volume().volume_context()) (*volume.mutable_context())[key] = value;
  for (const csi::Topology& one : made.volume().accessible_topology())
    *volume.add_topologies()->mutable_segments() = one.segments();
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::validate_external(const CSIVolume& volume, std::stop_token stop) {
  if (volumes::instances_of(core_.store.snapshot(), volume.plugin_id(), volumes::kController).empty())
    co_return Outcome<>();
  csi::ValidateVolume validate;
  validate.set_volume_id(volume.external_id());
  *validate.mutable_volume_context() = volume.context();
  add_csi_capabilities(volume, validate);
  csi::ValidateVolumeReply verdict;
  Outcome<> asked =
      co_await context_.call_controller(volume.plugin_id(), "ValidateVolumeCapabilities", validate, verdict, stop);
  if (!asked.ok() && asked.error().code() != Code::kUnsupported) co_return asked;
  // Many plugins confirm nothing, and object to nothing either.
  if (verdict.has_confirmed() || verdict.message().empty()) co_return Outcome<>();
  co_return bad_request("the plugin refuses the volume's capabilities: " + verdict.message());
}

io::Task<Outcome<>> VolumeEndpoint::expand(CSIVolume& volume, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(require(volume.plugin_id(), &CSIControllerInfo::supports_expand, "expanding volumes"));
  csi::ControllerExpand request;
  request.set_volume_id(volume.external_id());
  *request.mutable_capacity_range() = capacity_range_of(volume);
  *request.mutable_secrets() = volume.secrets();
  const schema::VolumeCapability& first = volume.requested_capabilities(0);
  *request.mutable_volume_capability() =
      volumes::csi_capability(first.access_mode(), first.attachment_mode(), volume.mount_options());
  csi::ControllerExpandReply grown;
  STEPPE_CO_TRY_VOID(
      co_await context_.call_controller(volume.plugin_id(), "ControllerExpandVolume", request, grown, stop));
  volume.set_capacity(grown.capacity_bytes());
  volume.set_expand_on_nodes(volume.expand_on_nodes() || grown.node_expansion_required());
  co_return Outcome<>();
}

// Where it is mounted now. Nodes that mount it later do it by themselves, until one has been seen to succeed here.
io::Task<Outcome<>> VolumeEndpoint::expand_on_nodes(const CSIVolume& volume, std::stop_token stop) {
  bool grown = false;
  for (const schema::CSIClaim& claim : volume.claims()) {
    if (!claim.writes() || claim.state() != "held") continue;
    csi::NodeExpand expand;
    *expand.mutable_capacity_range() = capacity_range_of(volume);
    *expand.mutable_secrets() = volume.secrets();
    *expand.mutable_volume_capability() =
        volumes::csi_capability(claim.access_mode(), claim.attachment_mode(), volume.mount_options());
    schema::CSINodeRequest request;
    request.mutable_write()->set_namespace_(volume.namespace_());
    request.set_node_id(claim.node_id());
    request.set_volume_id(volume.id());
    request.set_claimant(claim.alloc_id());
    request.set_payload(expand.SerializeAsString());
    schema::CSINodeReply unused;
    const Outcome<> done = co_await context_.call_node(endpoint::Method::kClientCSIExpand, request, unused, stop);
    if (!done.ok()) {
      co_return endpoint::rpc_error(
          std::format("the volume has grown, but not its file system on node {}: {}. Repeat "
                      "the command",
                      node_for_people(core_.store.snapshot(), claim.node_id()), done.error().message()));
    }
    grown = true;
  }
  const auto note = [grown](CSIVolume& stored) -> Outcome<> {
    if (grown) stored.set_expand_on_nodes(false);
    return {};
  };
  STEPPE_CO_TRY_VOID(co_await context_.change(volume.namespace_(), volume.id(), note));
  co_return Outcome<>();
}

// Keeps the claims that the row has by now.
io::Task<Outcome<>> VolumeEndpoint::store_csi(CSIVolume& volume) {
  const std::string key = volumes::key_of({volume.namespace_(), volume.id()});
  schema::CSISecrets secrets;
  *secrets.mutable_secrets() = volume.secrets();
  *secrets.mutable_mount_flags() = volume.mount_options().mount_flags();
  while (true) {  // each further round follows somebody else's commit
    const auto old = volumes::find_csi_volume(core_.store.snapshot(), volume.namespace_(), volume.id());
    if (old) *volume.mutable_claims() = old->claims();
    volume.set_controller_required(old && old->controller_required());
    CSIVolume row = volume;
    row.clear_secrets();
    if (!secrets.mount_flags().empty()) {
      row.mutable_mount_options()->clear_mount_flags();
      row.mutable_mount_options()->add_mount_flags(kRedacted);
    }
    std::vector writes{tables::kCsiVolumes.put(key, row, old ? old->modify_index() : 0),
                       tables::kCsiSecrets.erase(key)};
    if (secrets.ByteSizeLong() != 0) {
      STEPPE_CO_TRY(writes.back(), core_.keyring->seal_item(tables::kCsiSecrets, key, "", secrets.SerializeAsString()));
    }
    const Outcome<uint64_t> index = co_await context_.commit(std::move(writes));
    if (index.ok()) co_return Outcome<>();
    if (index.error().code() != Code::kExists) co_return index.error();
  }
}

io::Task<Outcome<>> VolumeEndpoint::put_one_csi(CSIVolume& volume, const Call& call) {
  const std::stop_token stop = call.deadline().stop;
  STEPPE_CO_TRY_VOID(check_csi_volume(core_.store.snapshot(), volume).wrap("volume validation failed"));
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("csi " + volume.plugin_id(), call.deadline()));
  const auto old = volumes::find_csi_volume(core_.store.snapshot(), volume.namespace_(), volume.id());
  volume.set_modify_time(core_.loop.wall().unix_ns);
  volume.set_create_time(volume.modify_time());
  if (old) {
    STEPPE_CO_TRY_VOID(continue_csi_volume(*old, volume));
    STEPPE_CO_TRY_VOID(co_await validate_external(volume, stop));
    if (volume.requested_capacity_min() > std::max(old->capacity(), old->requested_capacity_min()))
      STEPPE_CO_TRY_VOID(co_await expand(volume, stop));
  } else if (call.row().method == endpoint::Method::kCSIVolumeCreate) {
    STEPPE_CO_TRY_VOID(co_await create_external(volume, stop));
  } else {
    if (volume.external_id().empty()) volume.set_external_id(volume.id());
    *volume.mutable_topologies() = volume.requested_topologies().required();
    STEPPE_CO_TRY_VOID(co_await validate_external(volume, stop));
  }
  // Claims go by row. Two rows for one volume would let it have two writers, and CreateVolume gives the same volume for
  // the same name.
  const auto shared = [](const auto& one) {
    return one.access_mode().starts_with("multi-node-") && one.access_mode() != "multi-node-single-writer";
  };
  for (const auto& other : tables::kCsiVolumes.list(core_.store.snapshot())) {
    const bool itself = other.namespace_() == volume.namespace_() && other.id() == volume.id();
    if (itself || other.plugin_id() != volume.plugin_id() || other.external_id() != volume.external_id()) continue;
    if (std::ranges::all_of(volume.requested_capabilities(), shared) &&
        std::ranges::all_of(other.requested_capabilities(), shared))
      continue;
    co_return bad_request(
        std::format("the plugin's volume {} is registered already under another id or in another "
                    "namespace: give this one another name or external_id",
                    volume.external_id()));
  }
  STEPPE_CO_TRY_VOID(co_await store_csi(volume));
  if (volume.expand_on_nodes()) STEPPE_CO_TRY_VOID(co_await expand_on_nodes(volume, stop));
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::put_csi(const schema::CSIVolumeRequest& request, const Call& call,
                                            schema::CSIVolumeReply& reply) {
  call.absent();
  STEPPE_CO_TRY_VOID(authorise_plugins(call));
  if (request.volumes().empty()) co_return bad_request("missing volume definition");
  for (const CSIVolume& sent : request.volumes())
    STEPPE_CO_TRY_VOID(call.authorise(space_of_volume(sent.namespace_(), request.write())));
  for (const CSIVolume& sent : request.volumes()) {
    CSIVolume volume = wanted_csi_volume(sent, request.write());
    if (request.keeps_secrets()) STEPPE_CO_TRY_VOID(keep_csi_secrets(context_, core_.store.snapshot(), volume));
    STEPPE_CO_TRY_VOID(co_await put_one_csi(volume, call));
    const state::Snapshot snapshot = core_.store.snapshot();
    if (auto stored = volumes::find_csi_volume(snapshot, volume.namespace_(), volume.id()))
      show_csi_volume(snapshot, *reply.add_volumes() = *std::move(stored));
    reply.mutable_meta()->set_index(snapshot.index());
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::delete_external(CSIVolume volume, const Remove& request, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(require(volume.plugin_id(), &CSIControllerInfo::supports_create_delete, "deleting volumes"));
  STEPPE_CO_TRY_VOID(context_.unseal(volume));
  const auto close = [this](CSIVolume& stored) {
    stored.set_deleting(true);
    return refuse_if_claimed(core_.store.snapshot(), stored);
  };
  STEPPE_CO_TRY_VOID(co_await context_.change(volume.namespace_(), volume.id(), close));
  csi::Delete order;
  order.set_id(volume.external_id());
  *order.mutable_secrets() = volume.secrets();
  add_header_secrets(request.secrets_header(), *order.mutable_secrets());
  csi::Empty unused;
  const Outcome<> deleted = co_await context_.call_controller(volume.plugin_id(), "DeleteVolume", order, unused, stop);
  if (deleted.ok()) co_return deleted;
  co_return endpoint::rpc_error(
      std::format("{}. No job can claim the volume now: repeat `volume delete`, or keep it "
                  "with `volume register`",
                  deleted.error().message()));
}

io::Task<Outcome<>> VolumeEndpoint::remove_csi(const Remove& request, const Call& call, schema::GenericReply& reply) {
  const endpoint::DataPiece piece{endpoint::DataKind::kCsiVolume, std::string(call.space()), request.id()};
  STEPPE_CO_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kDelete, piece));
  const bool deletes = call.row().method == endpoint::Method::kCSIVolumeDelete;
  if (deletes) STEPPE_CO_TRY_VOID(authorise_plugins(call));
  const auto find = [&] { return volumes::find_csi_volume(core_.store.snapshot(), call.space(), request.id()); };
  const Error missing(Code::kNotFound, std::format("volume not found: {}", request.id()));
  const auto first = find();
  if (!first) co_return missing;
  STEPPE_CO_TRY(const auto turn, co_await context_.turns.take("csi " + first->plugin_id(), call.deadline()));
  if (deletes) STEPPE_CO_TRY_VOID(co_await delete_external(*first, request, call.deadline().stop));
  const auto volume = find();
  if (!volume) co_return missing;
  const auto ended = [&](const auto& claim) { return volumes::alloc_ended(core_.store.snapshot(), claim.alloc_id()); };
  if (!request.force() || !std::ranges::all_of(volume->claims(), ended))
    STEPPE_CO_TRY_VOID(refuse_if_claimed(core_.store.snapshot(), *volume));
  const std::string key = volumes::key_of({call.space(), request.id()});
  std::vector writes{tables::kCsiVolumes.erase(key, volume->modify_index()), tables::kCsiSecrets.erase(key)};
  STEPPE_CO_TRY(const uint64_t index, co_await context_.commit(std::move(writes)));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::detach(const Remove& request, const Call& call, schema::GenericReply& reply) {
  STEPPE_CO_TRY_VOID(authorise_plugins(call));
  if (request.node().empty()) co_return bad_request("detach requires node ID");
  const auto volume = volumes::find_csi_volume(core_.store.snapshot(), call.space(), request.id());
  if (!volume) co_return endpoint::not_found("volume");
  std::set<std::string> nodes;  // by prefix: one that is purged is in no list any more
  for (const schema::CSIClaim& claim : volume->claims()) {
    if (!claim.node_id().starts_with(request.node())) continue;
    nodes.insert(claim.node_id());
    const auto alloc = volumes::find_alloc(core_.store.snapshot(), claim.alloc_id());
    if (alloc && !alloc->terminal())
      co_return bad_request(std::format("allocation {} is meant to run: stop it first", alloc->id().short_text()));
  }
  if (nodes.size() > 1) co_return bad_request("the prefix matches several nodes that have claims");
  if (nodes.empty() && !volumes::find_node(core_.store.snapshot(), request.node()))
    co_return bad_request(std::format("the volume has no claim on a node {}", request.node()));
  for (const std::string& node : nodes) {
    const CsiClaims::Word word = request.force() ? CsiClaims::Word::kForce : CsiClaims::Word::kOperator;
    STEPPE_CO_TRY_VOID(co_await claims_.release({call.space(), request.id(), node}, word, call.deadline()));
  }
  reply.mutable_meta()->set_index(core_.commands.applied_index());
  co_return Outcome<>();
}

io::Task<Outcome<>> VolumeEndpoint::claim(const schema::CSIClaimRequest& request, const Call& call,
                                          schema::CSIClaimReply& reply) {
  CsiClaims::Place place;
  schema::VolumeRequest wanted;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    const auto alloc = volumes::find_alloc(snapshot, request.alloc_id());
    if (!alloc || alloc->node_id() != node.id()) co_return endpoint::not_found("allocation");
    const schema::Job job = alloc->job().decode();
    const schema::TaskGroup* group = model::find_group(job, alloc->task_group());
    if (group == nullptr || !group->volumes().contains(request.volume())) co_return endpoint::not_found("volume");
    wanted = group->volumes().at(request.volume());
    if (wanted.type() != "csi") co_return endpoint::not_found("volume");
    place = {std::string(alloc->ns()), volumes::source_of(wanted, alloc->name()), node.id().text()};
  }
  co_return co_await claims_.claim(place, request.alloc_id(), wanted, reply, call.deadline());
}

}  // namespace steppe::server
