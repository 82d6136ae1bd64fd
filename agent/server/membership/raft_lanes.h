#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "agent/cluster/connections/pool.h"
#include "agent/raft/node.h"
#include "agent/raft/transport.h"
#include "agent/server/core/servers.h"

namespace steppe::server {

// Raft's messages over the connections between servers: one channel to each member, which begins with the cluster's id
// and who sends. A server of another cluster, or one that is not a member, is not listened to. Loop thread only.
class RaftLanes final : public raft::Transport {
 public:
  // Who is who; asked for each message. Null: unknown.
  struct Members {
    std::function<const ServerInfo*(raft::PeerId)> by_raft_id;
    std::function<const ServerInfo*(std::string_view)> by_server_id;
    std::function<ServerInfo()> own;
    std::function<void(ServerInfo)> met;  // a server of this cluster, as it says itself
  };
  static constexpr const char* kChannel = "Raft";

  RaftLanes(io::Loop& loop, connections::Pool& conn_pool, log::Logger logger, Members members);
  ~RaftLanes() override;

  // From now on messages are exchanged within this cluster. `node` outlives the time until stop().
  void attach(raft::Node& node, std::string cluster_id);
  void send(raft::PeerId to, std::string bytes) override;
  io::Task<void> stop();

  uint64_t dropped() const { return dropped_; }

 private:
  struct Lane;

  io::Task<void> receive(const connections::Peer& peer, std::unique_ptr<rpc::Channel> channel);
  void deliver(const connections::Peer& peer, std::string message);
  io::Task<void> drive(std::shared_ptr<Lane> lane);
  io::Task<Result<>> open(Lane& lane);

  io::Loop& loop_;
  connections::Pool& conn_pool_;
  log::Logger logger_;
  Members members_;
  raft::Node* node_ = nullptr;
  std::string cluster_id_;
  io::Scope scope_;
  std::map<raft::PeerId, std::shared_ptr<Lane>> lanes_;
  uint64_t dropped_ = 0;
};

}  // namespace steppe::server
