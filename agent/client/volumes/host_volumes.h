#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/client/volumes/node_link.h"
#include "agent/schema/volumes.pb.h"
#include "agent/volumes/turns.h"

namespace steppe::client {

// The dynamic host volumes of this node, each with a record on disk. Only remove() deletes data.
class HostVolumes {
 public:
  explicit HostVolumes(NodeLink& node) : node_(node), turns_(node.loop), made_(node.loop) {}

  // Reads the records, asks the plugins for their versions and restores each volume. Until `stop`, it then withdraws
  // volumes that vanish and offers those that return. `settled` is set after the first round.
  io::Task<void> run(io::Event& settled, std::stop_token stop);
  void describe(schema::Node& node) const;

  // The key under which the node offers the namespace's volume (agent/volumes/offers.h), or else the name.
  std::string key_of(std::string_view space, const std::string& name) const;
  // kUnavailable until the records are read. An empty `space` stands for the first volume of that name.
  Result<std::optional<schema::HostVolume>> find(std::string_view space, const std::string& name) const;

  // Makes, changes or, without a plugin, registers. Fills the volume's path and capacity.
  io::Task<Result<>> create(schema::HostVolume& volume, io::Deadline deadline);
  io::Task<Result<>> remove(schema::HostVolume volume, io::Deadline deadline);

  // Nothing: there is no dynamic volume of this name. kUnavailable: it is missing or hangs, or its single writer is another.
  io::Task<Result<std::optional<drivers::Mount>>> acquire(const schema::Allocation& alloc,
                                                          schema::VolumeRequest request, std::stop_token stop);

 private:
  struct Entry {
    schema::HostVolume volume;
    std::string fault = "it is not restored yet";  // "": it is offered
    std::set<std::string> holders = {};  // allocations that acquire() has given it to
  };

  io::Task<void> find_plugins(std::stop_token stop);
  io::Task<void> check(std::string key, std::stop_token stop);
  io::Task<Result<>> provision(schema::HostVolume& volume, std::stop_token stop);
  io::Task<Result<>> destroy(schema::HostVolume volume, std::stop_token stop);
  io::Task<Result<std::string>> run_plugin(std::string plugin, std::string operation, const schema::HostVolume* volume,
                                           std::stop_token stop);
  io::Task<Result<>> store(std::string key, schema::HostVolume volume);
  // The other allocations that may have the volume mounted.
  std::vector<const schema::Allocation*> users(const Entry& entry, std::string_view but) const;

  NodeLink& node_;
  volumes::Turns turns_;  // by name
  io::Event made_;  // set while there are volumes
  bool loaded_ = false;
  std::map<std::string, Entry> entries_;  // by key_of()
  std::map<std::string, std::string> plugins_;  // versions of the external ones
};

}  // namespace steppe::client
