#pragma once

#include <string_view>

#include "agent/schema/csi.pb.h"
#include "agent/schema/volumes.pb.h"

// Between the API's words and those of the CSI specification.
namespace steppe::volumes {

csi::VolumeCapability csi_capability(std::string_view access_mode, std::string_view attachment_mode,
                                     const schema::CSIMountOptions& options);
schema::CSIControllerInfo controller_info(const csi::Capabilities& capabilities);
schema::CSINodeInfo node_info(const csi::NodeInfo& info, const csi::Capabilities& capabilities);
void set_plugin_capabilities(const csi::Capabilities& capabilities, schema::CSIPluginInstance& instance);

// Whether a node with this topology reaches the volume: it has all segments of one of the volume's topologies.
bool reaches(const schema::CSITopology& node, const schema::CSIVolume& volume);

}  // namespace steppe::volumes
