#pragma once

#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/volumes/csi_claims.h"
#include "agent/server/volumes/volume_context.h"

namespace steppe::server {

// The methods of methods_volumes.h that servers answer.
class VolumeEndpoint {
 public:
  VolumeEndpoint(VolumeContext& context, CsiClaims& claims) : context_(context), core_(context.core), claims_(claims) {}
  void add_methods(endpoint::Dispatcher& dispatcher);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  using Read = schema::VolumeReadRequest;
  using Remove = schema::VolumeRemoveRequest;

  // volume_reads.cc
  Done list(const Read& request, const Call& call, schema::VolumeListReply& reply);
  Done get_host(const Read& request, const Call& call, schema::HostVolumeReply& reply);
  Done list_sticky(const Read& request, const Call& call, schema::StickyClaimListReply& reply);
  Done get_csi(const Read& request, const Call& call, schema::CSIVolumeReply& reply);
  Done read_plugins(const Read& request, const Call& call, schema::CSIPluginReply& reply);

  // host_volume_writes.cc
  Done put_host(const schema::HostVolumeRequest& request, const Call& call, schema::HostVolumeReply& reply);
  Done make_host(schema::HostVolume& volume, std::stop_token stop);
  Done delete_host(const Remove& request, const Call& call, schema::GenericReply& reply);
  Done delete_sticky(const Remove& request, const Call& call, schema::GenericReply& reply);

  // csi_volume_writes.cc
  Done put_csi(const schema::CSIVolumeRequest& request, const Call& call, schema::CSIVolumeReply& reply);
  Done put_one_csi(schema::CSIVolume& volume, const Call& call);
  Done create_external(schema::CSIVolume& volume, std::stop_token stop);
  Done validate_external(const schema::CSIVolume& volume, std::stop_token stop);
  Done expand(schema::CSIVolume& volume, std::stop_token stop);
  Done expand_on_nodes(const schema::CSIVolume& volume, std::stop_token stop);
  Done store_csi(schema::CSIVolume& volume);
  Done remove_csi(const Remove& request, const Call& call, schema::GenericReply& reply);
  Done delete_external(schema::CSIVolume volume, const Remove& request, std::stop_token stop);
  Done detach(const Remove& request, const Call& call, schema::GenericReply& reply);
  Done claim(const schema::CSIClaimRequest& request, const Call& call, schema::CSIClaimReply& reply);

  // csi_plugin_calls.cc
  Done report(const schema::CSIPluginReport& request, const Call& call, schema::GenericReply& reply);
  Done list_external(const Read& request, const Call& call, schema::CSIExternalListReply& reply);
  Done list_snapshots(const Read& request, const Call& call, schema::CSISnapshotReply& reply);
  Done create_snapshots(const schema::CSISnapshotRequest& request, const Call& call, schema::CSISnapshotReply& reply);
  Done delete_snapshot(const Remove& request, const Call& call, schema::GenericReply& reply);
  // 400 unless a healthy controller of the plugin has the capability.
  endpoint::Outcome<> require(const std::string& plugin, bool (schema::CSIControllerInfo::*supports)() const,
                              std::string_view what) const;

  VolumeContext& context_;
  Core& core_;
  CsiClaims& claims_;
};

// The allocations that use a host volume and have not ended.
std::vector<state::AllocView> host_volume_users(const state::Snapshot& snapshot, const schema::HostVolume& volume);
// 400 with the reason unless the node that a new volume names can have it.
endpoint::Outcome<> check_node_takes(const state::Snapshot& snapshot, const schema::HostVolume& volume);
// Fills what is derived from plugins and claims, but for the allocations.
void show_csi_volume(const state::Snapshot& snapshot, schema::CSIVolume& volume);
// Of X-Nomad-CSI-Secrets, over what `secrets` has.
void add_header_secrets(std::string_view header, google::protobuf::Map<std::string, std::string>& secrets);
// 403 without plugin:read.
endpoint::Outcome<> authorise_plugins(const endpoint::Call& call);
// The namespace of a volume in a request's body.
std::string space_of_volume(const std::string& of_volume, const schema::WriteRequest& write);

}  // namespace steppe::server
