#pragma once

#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "agent/client/api/disk_giver.h"
#include "agent/client/client.h"
#include "agent/client/api/client_api.h"
#include "agent/client/node_meta.h"
#include "agent/client/link/endpoint_link.h"
#include "agent/client/services/service_host.h"
#include "agent/client/container_tools/model_endpoint.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/fetch/cluster_content.h"
#include "agent/main/settings.h"
#include "agent/main/task_environment.h"
#include "drivers/executor/host.h"
#include "init/base/log.h"
#include "init/io/epoll_loop.h"

namespace steppe::client {
struct ContainerTools;
class HardwareWatch;
class NodeBackups;
class NodeLogs;
class NodeSampler;
class StandbyOrders;
class VolumeHost;
}
namespace steppe::images {
class Neighbours;
}
namespace steppe::logs {
class HostFeeds;
}
namespace steppe::telemetry {
class Report;
}

namespace steppe::agent {

class NodeNeighbours;
class TaskApi;

// The client of an agent on a thread and loop of its own. Made, started and stopped by the main thread.
class ClientRole {
 public:
  struct Places {
    std::string state_dir, alloc_dir, run_dir;  // exist
    std::string forwarding_dir;
    logs::HostFeeds& host_logs;  // sent from the client's loop, which resolves the names of services
  };

  // (blocks) Opens the drivers and fingerprints the machine. Everything handed in outlives the role.
  static Result<std::unique_ptr<ClientRole>> create(const Settings& settings, const Places& places, TaskEnvironment environment, log::Logger logger, endpoint::Caller& servers);
  ~ClientRole();

  void add_methods(endpoint::Dispatcher& dispatcher);
  // `leave` says what becomes of the tasks at end(). `failed` is called on the client's thread when the client ended on
  // its own.
  void start(client::Client::Leave leave, std::function<void(const Error&)> failed);
  // Before start(): `heard` is called on the client's thread with the addresses of the servers, when they change.
  void on_servers(std::function<void(std::vector<std::string>)> heard);
  // Before start(): `changed` is called on the client's thread when node_id() or healthy() has changed.
  void on_standing(std::function<void()> changed) { standing_changed_ = std::move(changed); }
  // (blocks) Until the client has let go of its tasks, or ended them. `leave`: another way than start() was told. Calls of its
  // methods are still answered.
  void end(std::optional<client::Client::Leave> leave = {}, std::optional<Duration> limit = {});
  // (blocks) After end(), and when no call is under way.
  void stop();

  // Any thread. Passes Client::set_idle_pings() and link_changed() on.
  void link_changed(Duration idle_pings) {
    loop_->post([this, idle_pings] {
      client_->set_idle_pings(idle_pings);
      client_->link_changed();
    });
  }

  images::Neighbours& neighbours() const;
  // Any thread. Offers an extension's file to neighbours, also after a restart.
  void offer_extension(std::string digest, std::string path) const;

  const std::string& node_name() const { return node_name_; }
  // Any thread. As the client's loop left it a moment ago.
  struct Standing {
    std::string node_id;  // empty until the store told who we are, and once the servers have refused that
    Secret node_secret;
    std::vector<std::string> servers;
    std::string waiting;  // Client::waiting()
    std::string disk_trouble;  // Client::disk_trouble()
    size_t allocs = 0;
    bool registered = false;  // once at least
    Duration heartbeat_ttl{}, since_heartbeat{};
  };
  Standing standing() const;
  std::string node_id() const { return standing().node_id; }
  std::shared_ptr<const telemetry::Report> metrics() const;  // any thread
  io::Task<void> update_metrics(io::Loop& home) const;       // on the thread that called start(); comes back to `home`
  // Takes the update locks of all allocations, or says who holds one. It is called like update_metrics().
  io::Task<Result<std::vector<kernel::Fd>>> take_update_locks(io::Loop& home) const;
  bool healthy() const { return heartbeating_.load(); }
  // Any thread, but one only. Whether the client's loop has turned since the last question, or has no more to do.
  bool turned();

 private:
  Result<> open_drivers(const Settings& settings, const Places& places);
  void open_devices(const Settings& settings, const Places& places, schema::Node& node, endpoint::Caller& servers);
  client::docker::NodeContainers* open_docker_sockets(const Settings& settings, const Places& places);
  client::LogKeeper* open_logs(const Settings& settings, const Places& places, endpoint::Caller& servers);
  void open_link(const Settings& settings, endpoint::Caller& servers);
  void open_downloads(const Settings& settings, const Places& places, endpoint::Caller& servers);
  client::FloatingAddresses* open_floating_addresses(const Places& places, schema::Node& node, endpoint::Caller& servers);
  void open_endpoints(const Settings& settings, const Places& places);
  ClientRole();
  io::Task<void> life(client::Client::Leave leave, std::function<void(const Error&)> failed);
  void note_standing();
  io::Task<void> watch_health(std::stop_token stop);

  std::unique_ptr<io::EpollLoop> loop_;
  log::Logger logger_;
  std::shared_ptr<const executor::Host> host_;
  std::vector<std::unique_ptr<drivers::Driver>> drivers_;
  std::vector<std::unique_ptr<drivers::Driver>> refusing_;  // in the place of some of them
  client::DriverTable table_;
  std::unique_ptr<NodeNeighbours> neighbours_;
  std::unique_ptr<client::ClusterContent> content_;
  std::unique_ptr<client::ArtifactFetcher> artifacts_;
  std::unique_ptr<client::ContainerHost> containers_;
  std::unique_ptr<drivers::DeviceHost> devices_;
  std::function<io::Task<void>(std::stop_token)> follow_profiles_;
  std::unique_ptr<client::ServiceHost> services_;
  std::unique_ptr<io::Event> call_ended_;
  std::unique_ptr<endpoint::Caller> observed_servers_;
  std::unique_ptr<client::EndpointLink> link_;
  std::unique_ptr<TaskApi> task_api_;
  std::unique_ptr<client::VolumeHost> volumes_;
  std::unique_ptr<client::StandbyOrders> standby_;
  std::unique_ptr<client::NodeBackups> backups_;
  std::unique_ptr<client::docker::NodeContainers> docker_sockets_;
  std::unique_ptr<client::NodeLogs> logs_;
  std::unique_ptr<client::HardwareWatch> hardware_watch_;
  std::unique_ptr<client::FloatingAddresses> floating_addresses_;
  std::unique_ptr<client::Client> client_;
  std::unique_ptr<client::ClientApi> api_;
  std::unique_ptr<client::ContainerTools> container_tools_;
  std::unique_ptr<client::ModelEndpoint> models_;
  std::unique_ptr<client::NodeMeta> meta_;
  std::unique_ptr<client::DiskGiver> disks_;
  std::unique_ptr<client::NodeSampler> sampler_;
  std::string node_name_, region_;
  bool machine_debug_ = false;
  std::atomic<bool> heartbeating_ = false;
  std::atomic<bool> turned_ = true, ended_ = false;
  mutable std::mutex standing_mutex_;
  Standing standing_;  // guarded by standing_mutex_
  MonoTime last_heartbeat_;  // guarded by standing_mutex_
  std::function<void()> standing_changed_;
  std::stop_source stop_;
  std::thread thread_;
};

}  // namespace steppe::agent
