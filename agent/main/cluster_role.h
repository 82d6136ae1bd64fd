#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/main/client_role.h"
#include "agent/main/settings.h"
#include "agent/main/whole_server/whole_server.h"
#include "agent/monitoring/changes/change_log.h"
#include "agent/os/netboot/service.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/routes.h"
#include "agent/telemetry/registry.h"
#include "init/base/log.h"
#include "init/io/disk.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::enrollment {
class Renewer;
}

namespace steppe::agent {

// In place of an exit code from run_agent(): the configuration is read again, and the agent runs anew in this process.
inline constexpr int kStartAgain = -1;

// What ties an agent to the others: its connections and, where it is a server, its place in the cluster. Main loop only.
class ClusterRole {
 public:
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    log::Logger logger;
    telemetry::Registry& metrics;
    endpoint::Dispatcher& dispatcher;
    endpoint::Caller& router;
    server::Routes& ways;
    changes::ChangeLog::Forward forward_change;
  };

  // (blocks) Opens the server's directories, which exist. Everything handed in outlives the role.
  static Result<std::unique_ptr<ClusterRole>> create(const Settings& settings, Parts parts,
                                                     std::function<void(const Error&)> failed);

  const conditions::Monitor* conditions() const { return whole_server_ ? &whole_server_->monitor() : nullptr; }
  server::Replica* server() { return server_.get(); }  // null: this agent is none
  changes::Ledger& ledger() { return *changes_; }  // requires a server
  // Recovers the server, then listens for other agents, or goes to the servers.
  io::Task<Result<>> start();
  // Until it is stopped: tells servers which node this agent's is once that is known, and others where this server is.
  io::Task<void> introduce(std::function<ClientRole::Standing()> node, io::Event& node_changed, std::stop_token stop);
  // Until it is stopped: nodes that were purged lose their connections, where only those that were introduced have any.
  io::Task<void> watch_nodes(std::stop_token stop);
  // Until it is stopped: tells others on the same network where this server is, if it is to find them there.
  io::Task<void> be_found(std::stop_token stop);
  // Returns at once, or once the time is over in which a server had to be met (`retry_max`): then the agent fails.
  io::Task<void> lose_patience(std::function<void(const Error&)> failed, std::stop_token stop);
  // After a reload: the certificate for connections that are made from now on, and what is asked of peers.
  void renew(tls::Credentials credentials, const JoinSettings& fresh);
  // The server has failed only to join as a new one, or the member's grant has changed: the agent starts again.
  bool starts_again() const { return restart_planned_ || (server_ != nullptr && server_->rejoins()); }
  void plan_restart() { restart_planned_ = true; }
  io::Event& turned_away() { return conn_pool_->turned_away(); }
  connections::Pool& pool() { return *conn_pool_; }
  // Is zero unless this agent is an edge node.
  Duration edge_pings() const { return settings_.edge.enabled ? settings_.edge.ping_interval : Duration::zero(); }
  // A client tries these API addresses when it reaches no RPC port.
  void hear_of_apis(const std::vector<std::string>& addresses);
  // Until it is stopped: calls `changed` when an edge node's connection has come or gone.
  io::Task<void> watch_edge_link(std::function<void()> changed, std::stop_token stop);
  // The addresses that heartbeats bring: a client finds its next server among them.
  void hear_of_servers(const std::vector<std::string>& addresses);
  // Until it is stopped: searches the local networks for moved servers, and lets the members find this one.
  io::Task<void> follow_moved_servers(enrollment::Renewer& renewer, std::stop_token stop);
  io::Task<void> stop();

 private:
  ClusterRole(const Settings& settings, Parts parts) : settings_(settings), parts_(std::move(parts)) {}
  Result<> open_server(std::function<void(const Error&)> failed);
  void open_machine_services(const resolver::CatalogLookup& find_service);
  Result<> listen();
  void gossip();
  std::string rpc_address() const;
  connections::NodeStanding standing_of(const ClientRole::Standing& node) const;
  void remember_introduction();
  bool has_seat() const { return server_ != nullptr && !server_->works_for_others(); }
  void use_found_servers(const std::vector<std::string>& addresses);
  io::Task<void> offer_api(std::string authority_id, std::stop_token stop);

  const Settings& settings_;
  Parts parts_;
  std::unique_ptr<io::Directory> directory_, raft_directory_, changes_directory_;
  std::unique_ptr<connections::Pool> conn_pool_;
  std::unique_ptr<server::Replica> server_;
  std::unique_ptr<WholeServer> whole_server_;
  std::unique_ptr<netboot::Service> netboot_;
  std::unique_ptr<changes::ChangeLog> changes_;
  io::Scope keeping_changes_{parts_.loop};
  bool restart_planned_ = false;
  std::vector<std::string> heard_servers_, found_servers_;  // by the last heartbeat, and by the last search
  bool rpc_listens_ = false;
  bool ports_taken_ = false;  // a server that is alone runs without them, and tries again
  bool introduced_ =
      false;  // the cluster takes introduced nodes alone: who does not prove to be of it is none of its servers
};

}  // namespace steppe::agent
