#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "agent/endpoint/caller.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/turns.h"

namespace steppe::server {

inline constexpr Duration kNodeCallLimit = std::chrono::seconds(150);  // a node gives its plugins two minutes

// What the leader's work on volumes has in common: writing rows, and calling nodes and the plugins on them. Loop thread.
class VolumeContext {
 public:
  explicit VolumeContext(Core& of_server) : core(of_server), turns(of_server.loop) {}

  Core& core;
  endpoint::Caller* nodes = nullptr;  // null: this server reaches none
  volumes::Turns turns;

  // All or nothing. Gives the index; kExists when a row has changed.
  io::Task<endpoint::Outcome<uint64_t>> commit(std::vector<schema::ItemWrite> writes);
  io::Task<endpoint::Outcome<uint64_t>> commit(schema::ItemWrite write);

  // Reads a CSI volume, lets `edit` change it and stores it, again and again until nobody has written in between. An edit
  // that changes nothing writes nothing. Gives the volume as stored.
  using Edit = std::function<endpoint::Outcome<>(schema::CSIVolume&)>;
  io::Task<endpoint::Outcome<schema::CSIVolume>> change(std::string space, std::string id, Edit edit);
  // Adds the volume's secrets and mount flags, which are sealed in a row of their own.
  Result<> unseal(schema::CSIVolume& volume);

  // Calls a row "Client…". kUnavailable when the node was not reached, and so has done nothing.
  io::Task<endpoint::Outcome<>> call_node(endpoint::Method method, const endpoint::Message& request,
                                          endpoint::Message& reply, std::stop_token stop,
                                          Duration limit = kNodeCallLimit);
  // What the plugin's controllers can do; kUnavailable without a healthy one.
  Result<schema::CSIControllerInfo> controller(std::string_view plugin) const;
  // Calls a method of CSI's Controller service on the first healthy controller that is reached.
  io::Task<endpoint::Outcome<>> call_controller(std::string plugin, std::string method,
                                                const endpoint::Message& request, endpoint::Message& reply,
                                                std::stop_token stop);
};

// "name (1a2b3c4d)"
std::string node_for_people(const state::Snapshot& snapshot, std::string_view node_id);
// Down, or not known any more.
bool node_is_gone(const state::Snapshot& snapshot, std::string_view node_id);

}  // namespace steppe::server
