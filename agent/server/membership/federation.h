#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/cluster/connections/pool.h"
#include "agent/cluster/gossip/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// The servers of all regions, each region a cluster with a quorum of its own. They are one gossip pool: to have met one
// server of another region is to know all. Gossip is a hint, it never changes Raft's members.
//
//   with whom states are exchanged                          when
//   a server, of any region, that gossip does not hear      at once, then with growing pauses up to a minute
//   an address to join that is none of a known server       likewise, until it has answered once
//
// Other regions are kept on disk. One whose servers have all failed stays known until they are forced to leave.
// Loop thread only.
class Federation {
 public:
  struct Parts {
    Core& core;
    connections::Pool& conn_pool;
    io::Directory& directory;
    const ServerInfo& own;
    std::function<io::Task<std::vector<connections::ServerAddress>>()> to_join;  // empty: none
  };

  // What is handed in outlives it.
  explicit Federation(Parts parts);
  void add_methods(endpoint::Dispatcher& dispatcher);

  // Gossips once this server is in a cluster. `advertised` is where others reach the socket; no host: that of the RPC address.
  void start(std::unique_ptr<io::DatagramSocket> socket, connections::ServerAddress advertised);
  io::Task<void> stop();

  io::Task<endpoint::Outcome<>> join(connections::ServerAddress address);
  // False: no server of another region has that name.
  io::Task<endpoint::Outcome<bool>> force_leave(std::string name);

  bool knows(std::string_view region) const;
  // To any server of another region.
  io::Task<endpoint::Outcome<std::shared_ptr<endpoint::Caller>>> way_to(std::string region, io::Deadline deadline);

  // Of all regions, without this one.
  std::vector<ServerInfo> others() const;
  // Over the connection that stands, or over one for this call.
  template <endpoint::Method M>
  auto ask(ServerInfo server, const typename endpoint::Messages<M>::Request& request)
      -> io::Task<endpoint::Outcome<std::unique_ptr<typename endpoint::Messages<M>::Reply>>> {
    const connections::ConnectionPtr held = parts_.conn_pool.server(server.id);
    Result<connections::ConnectionPtr> there = held;
    if (held == nullptr) there = co_await dial(std::move(server));
    if (!there.ok()) co_return there.error();
    auto reply = co_await (*there)->caller->call<M>(request, {.home = &core_.loop, .deadline = soon()});
    if (held == nullptr) (*there)->session->close();
    co_return reply;
  }

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  // Growing pauses between tries.
  struct Pace {
    MonoTime next{};
    Duration pause = std::chrono::seconds(1);
    bool due(MonoTime now);
  };
  struct Way {
    explicit Way(io::Loop& loop) : dialling(loop, 1) {}
    io::Permits dialling;
    connections::ConnectionPtr connection;
    MonoTime failed{};
  };

  io::Deadline soon() const;
  io::Task<Result<connections::ConnectionPtr>> dial(ServerInfo server);
  io::Task<void> run();
  io::Task<void> read_regions();
  io::Task<void> keep_regions();
  io::Task<Result<>> describe();
  void learn();
  void look_for_the_missing();
  io::Task<void> join_the_named();
  io::Task<void> exchange(ServerInfo server);
  schema::GossipExchangeRequest own_state() const;
  void forget(const std::string& name);
  Done answer_exchange(const schema::GossipExchangeRequest& request, schema::GossipExchangeReply& reply);
  Done answer_forget(const schema::ServerForceLeaveRequest& request);

  Parts parts_;
  Core& core_;
  io::Scope scope_;
  std::unique_ptr<io::DatagramSocket> socket_;
  connections::ServerAddress advertised_;
  std::unique_ptr<gossip::Pool> pool_;
  ServerInfo described_;  // no id: the pool cannot meet others yet
  std::set<std::string> heard_;  // ids of the servers that gossip holds for alive
  std::map<std::string, Pace> missing_;  // the others
  std::map<std::string, MonoTime> left_;  // names that were forced to leave, while gossip may still tell of them
  std::vector<ServerInfo> kept_;  // on disk
  std::map<std::string, Way> routes_;  // by region
};

}  // namespace steppe::server
