#pragma once

#include <string>

#include "agent/client/alloc/alloc_runner.h"
#include "agent/client/context/mount_probes.h"
#include "agent/client/context/node_volumes.h"
#include "agent/client/volumes/volume_settings.h"
#include "agent/endpoint/caller.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {

// What the parts of this room share. Loop thread of the client.
struct NodeLink {
  io::Loop& loop;
  log::Logger logger;
  endpoint::Caller& servers;
  const VolumeSettings settings;
  const std::string region;
  std::unique_ptr<NodeVolumes::Owner> client = {};  // from NodeVolumes::start() on
  std::unique_ptr<MountProbes> probes = std::make_unique<MountProbes>(loop);
  bool allocs_known = false;  // NodeVolumes::allocs_known()

  // Whether a task of the allocation runs here, or may start.
  bool runs(std::string_view alloc_id) const {
    const auto alloc = client->allocs.find(alloc_id);
    return alloc != client->allocs.end() && !alloc->second->finished();
  }
  // Calls a kNodeSelf row, whose request has the node's id and secret.
  template <endpoint::Method M, class Request>
  auto call(Request& request, const io::Deadline& deadline) const {
    request.mutable_write()->set_region(region);
    request.set_node_id(client->context.node->id());
    request.set_secret_id(client->context.node->secret_id());
    return servers.call<M>(request, {.home = &loop,
                                     .token = Secret(request.secret_id()),
                                     .peer = {.role = endpoint::CertificateRole::kClient},
                                     .deadline = deadline});
  }
};

}  // namespace steppe::client
