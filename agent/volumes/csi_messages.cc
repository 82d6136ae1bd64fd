#include "agent/volumes/csi_messages.h"

#include <algorithm>
#include <array>

namespace steppe::volumes {
namespace {

// VolumeCapability.AccessMode.Mode, from 1 on.
constexpr std::array<std::string_view, 5> kCsiModes = {"single-node-writer", "single-node-reader-only",
                                                       "multi-node-reader-only", "multi-node-single-writer",
                                                       "multi-node-multi-writer"};

bool offers(const csi::Capabilities& all, int64_t type) {
  return std::ranges::any_of(all.capabilities(), [&](const auto& one) { return one.type().value() == type; });
}

}  // namespace

csi::VolumeCapability csi_capability(std::string_view access_mode, std::string_view attachment_mode,
                                     const schema::CSIMountOptions& options) {
  csi::VolumeCapability out;
  const auto* mode = std::ranges::find(kCsiModes, access_mode);
  out.mutable_access_mode()->set_value(mode == kCsiModes.end() ? 0 : mode - kCsiModes.begin() + 1);
  if (attachment_mode == "block-device") {
    out.mutable_block();
  } else {
    out.mutable_mount()->set_fs_type(options.fs_type());
    *out.mutable_mount()->mutable_mount_flags() = options.mount_flags();
  }
  return out;
}

// The numbers are those of ControllerServiceCapability.RPC.Type.
schema::CSIControllerInfo controller_info(const csi::Capabilities& capabilities) {
  schema::CSIControllerInfo out;
  out.set_supports_create_delete(offers(capabilities, 1));
  out.set_supports_attach_detach(offers(capabilities, 2));
  out.set_supports_list_volumes(offers(capabilities, 3));
  out.set_supports_get_capacity(offers(capabilities, 4));
  out.set_supports_create_delete_snapshot(offers(capabilities, 5));
  out.set_supports_list_snapshots(offers(capabilities, 6));
  out.set_supports_clone(offers(capabilities, 7));
  out.set_supports_read_only_attach(offers(capabilities, 8));
  out.set_supports_expand(offers(capabilities, 9));
  out.set_supports_list_volumes_attached_nodes(offers(capabilities, 10));
  out.set_supports_condition(offers(capabilities, 11));
  out.set_supports_get(offers(capabilities, 12));
  return out;
}

// The numbers are those of NodeServiceCapability.RPC.Type.
schema::CSINodeInfo node_info(const csi::NodeInfo& info, const csi::Capabilities& capabilities) {
  schema::CSINodeInfo out;
  out.set_id(info.node_id());
  out.set_max_volumes(info.max_volumes_per_node());
  if (info.has_accessible_topology())
    *out.mutable_accessible_topology()->mutable_segments() = info.accessible_topology().segments();
  out.set_requires_node_stage_volume(offers(capabilities, 1));
  out.set_supports_stats(offers(capabilities, 2));
  out.set_supports_expand(offers(capabilities, 3));
  out.set_supports_condition(offers(capabilities, 4));
  return out;
}

// The numbers are those of PluginCapability.Service.Type.
void set_plugin_capabilities(const csi::Capabilities& capabilities, schema::CSIPluginInstance& instance) {
  instance.set_requires_controller_plugin(offers(capabilities, 1));
  instance.set_requires_topologies(offers(capabilities, 2));
}

bool reaches(const schema::CSITopology& node, const schema::CSIVolume& volume) {
  const auto has = [&](const auto& segment) {
    const auto own = node.segments().find(segment.first);
    return own != node.segments().end() && own->second == segment.second;
  };
  const auto within = [&](const schema::CSITopology& one) {
    return std::all_of(one.segments().begin(), one.segments().end(), has);
  };
  return volume.topologies().empty() || std::ranges::any_of(volume.topologies(), within);
}

}  // namespace steppe::volumes
