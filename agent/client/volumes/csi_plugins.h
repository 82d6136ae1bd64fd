#pragma once

#include <list>
#include <string>

#include "agent/client/context/node_volumes.h"
#include "agent/client/volumes/node_link.h"
#include "agent/schema/volumes.pb.h"
#include "init/io/stream.h"

// The CSI plugins that run on this node as tasks. Below VolumeSettings::csi_dir:
//
//   run/ALLOC.N/csi.sock   a plugin task's socket; the task has the directory at its mount_dir
//   mounts/PLUGIN/         where a node plugin stages and publishes; the task has it at its stage_publish_base_dir
//   records/               csi_mounts.h
//
// None of it lies in an allocation's directory, so collecting garbage never meets a mounted volume.
namespace steppe::client {

class CsiPlugins final : public TaskPlugins {
 public:
  explicit CsiPlugins(NodeLink& node);

  // How to reach a plugin. A copy: the plugin may end while it is called.
  struct Plugin {
    std::string id, socket;  // below csi_dir
    std::string base;  // mounts/PLUGIN, as the plugin sees it
    std::optional<schema::CSIPluginInstance> controller = {}, node = {};
  };

  std::string endpoint(const Request& request) const override;
  Result<std::vector<drivers::Mount>> prepare(const Request& request) override;
  io::Task<Result<>> supervise(Request request, std::stop_token stop) override;
  // Tells the servers of each change, and removes the sockets of allocations that have ended, until `stop`.
  io::Task<void> report(std::stop_token stop);
  void describe(schema::Node& node) const;

  // The newest healthy one in the role (volumes::kController, kNodePlugin); kUnavailable without one.
  Result<Plugin> find(std::string_view id, std::string_view role) const;
  // `method` is "Service/Method". A call has two minutes.
  io::Task<Result<std::string>> call(Plugin plugin, std::string method, std::string request, io::Deadline deadline);
  io::Task<Result<>> call(const Plugin& plugin, std::string method, const endpoint::Message& request,
                          endpoint::Message& reply, io::Deadline deadline);

 private:
  io::Task<Result<>> probe(Plugin plugin, std::stop_token stop);
  io::Task<Result<>> interview(Plugin& plugin, std::stop_token stop);
  void set_health(Plugin& plugin, const Result<>& health);
  std::vector<schema::CSIPluginInstance> instances() const;
  void remove_old_sockets();

  NodeLink& node_;
  std::unique_ptr<io::Network> network_;
  std::list<Plugin> plugins_;  // the oldest first
  io::Event changed_;
};

}  // namespace steppe::client
