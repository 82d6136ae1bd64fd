#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/connections/hello.h"
#include "agent/cluster/connections/link_record.h"
#include "agent/cluster/connections/server_address.h"
#include "agent/endpoint/caller.h"
#include "agent/lib/pace/pace.h"
#include "agent/rpc/session.h"
#include "init/base/ids.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/backoff.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::connections {

// An agent that can be called. It stays usable as a value: once the connection has ended, calls on it are kNotHere.
struct Connection {
  Peer peer;
  std::string address;  // as it was dialled, or where it came from
  MonoTime since;
  NodeId node;  // of the peer's card; nil: none
  std::shared_ptr<rpc::Session> session;
  std::shared_ptr<endpoint::Caller> caller;
};
using ConnectionPtr = std::shared_ptr<const Connection>;

// The connections of one agent: those it holds to servers, and those that others hold to it. Loop thread only.
//
//   hold(addresses)      -> one connection to each, made again when it ends (servers)
//   hold_one(addresses)  -> one connection to any, over which that server calls us, too (clients)
//
// The ingress's traffic gets a second connection beside any of these, for as long as it is used (relay_sessions.cc).
//
// Whoever calls us is served by `target`, with the role that hello.h found.
class Pool {
 public:
  struct Settings {
    tls::Credentials credentials;
    Trust trust;
    Card card;
    size_t connections_per_address = 100;  // that others may have here; 0: as many as come
    Duration handshake = std::chrono::seconds(5);  // on quick hardware
    std::function<void()> refused = [] {};  // a connection that came in was, or it broke the protocol
    Duration edge_pings{};  // makes the connection of hold_one() an edge node's (edge_link.h)
  };
  // A channel that is no method call: RAFT frames. The peer is a server.
  using Raw = std::function<io::Task<void>(const Peer& peer, std::unique_ptr<rpc::Channel> channel)>;

  // Everything handed in outlives the connection pool.
  Pool(io::Loop& loop, io::Network& network, Rng& rng, log::Logger logger, endpoint::Caller& target, Settings settings);
  ~Pool();  // after stop()

  Result<io::Address> listen(const io::Address& at);
  // Serves a connection that came to the API's port (shared_port.h). Only a client with a certificate gets in.
  void adopt(std::unique_ptr<io::Stream> stream, std::string first_bytes);
  // Channels of this name go to `handler`. Before listen().
  void serve_raw(std::string name, Raw handler) { raw_[std::move(name)] = std::move(handler); }

  void hold(std::vector<ServerAddress> addresses);
  void hold_one(std::vector<ServerAddress> addresses);
  // hold_one() tries these when none of its own addresses leads to a server.
  void set_api_addresses(std::vector<ServerAddress> addresses) { api_addresses_ = std::move(addresses); }
  const LinkRecord& link() const { return link_; }
  // The server of hold_one() cannot serve this client: the next one is tried. While none can, each gets some time.
  void try_another_server();
  // Whether the server of hold_one() has spoken within the interval of its heartbeats or pings.
  bool hears_server() const;
  // Greets a server of hold_one() over `via`, and hangs up. kNotFound: no server has been reached since the start, and
  // one's name does not resolve, so the failure says nothing of `via`.
  io::Task<Result<>> probe(io::Network& via, Duration limit, std::stop_token stop);
  // The host's routes have changed: the connection of hold_one() is made again.
  void redial();
  // This server cannot serve its clients: their connections are closed, and they go on to other servers. Returns how many.
  size_t release_clients();
  // A connection of its own, to a server of any region: whoever gets it closes its session.
  io::Task<Result<ConnectionPtr>> dial(ServerAddress address, io::Deadline deadline);

  // For new connections. Those that stand go on, unless certificates are required now and their peer has shown none,
  // or the authority that certified their peer is trusted no more.
  void renew(tls::Credentials credentials, CertificateRules rules);
  void set_keys(std::vector<Secret> keys) { settings_.trust.keys = std::move(keys); }
  const std::vector<Secret>& keys() const { return settings_.trust.keys; }
  void ping_nodes(Duration after) { settings_.card.pings = after; }
  // What new connections are told.
  void set_server(std::string server_id, std::string cluster_id) {
    settings_.card.server_id = std::move(server_id);
    settings_.card.cluster_id = std::move(cluster_id);
  }
  // Of the agent's client; hold_one() waits for it a moment.
  void set_node(std::string node_id, NodeStanding standing = {});
  // Ends the connections of those nodes that are older than `age`: they may come again, and are judged anew.
  void drop_nodes(Duration age, const std::function<bool(const std::string& node_id)>& which);
  // Ends the connections of peers that Trust::admits would refuse now.
  void drop_refused();
  const Card& card() const { return settings_.card; }

  // Those that are held and stand now. Null: none.
  ConnectionPtr server(std::string_view server_id) const;
  std::vector<ConnectionPtr> servers() const;
  ConnectionPtr node(std::string_view node_id);  // inside the connection that it holds to us
  // Tells `heard` when the node of each connection was last heard, and from then on whenever one is. Empty: nobody.
  using NodeHeard = std::function<void(const NodeId& node, MonoTime at)>;
  void report_nodes_to(NodeHeard heard);
  io::Network& network() const { return network_; }
  size_t incoming() const { return incoming_; }
  bool met_server() const { return met_server_; }  // another one, ever
  // One that knows this node, and takes only nodes that it knows.
  bool met_strict_server() const { return met_strict_server_; }

  // Of this agent. Its connections and its Raft node measure it.
  pace::Pace& pace() { return pace_; }
  // What a timeout of `usual` is at the present pace.
  Duration paced(Duration usual) const { return pace_.extend(usual, loop_.now()); }
  // For a Raw handler, with the peer that it was given: Session::closed_in_order() of its connection.
  bool closed_in_order(const Peer& peer) const;

  // Pulses when one of them came or went.
  io::Event& changed() { return changed_; }
  // Pulses when a server has turned this agent away.
  io::Event& turned_away() { return turned_away_; }

  io::Task<void> stop();

 private:
  struct Held;
  struct Door {
    const Connection* from = nullptr;
    std::unique_ptr<rpc::Channel> channel;
  };
  class RelayingCaller;
  // The other end of a connection, for making a relay to it.
  struct RelayPeer {
    std::string id;  // of the server that we have dialled, or of the node that has dialled us; the two never collide
    std::string dialled;  // empty for a node
    std::shared_ptr<rpc::Session> session;
  };
  enum class Ours : uint8_t { kDialled, kCalled };
  static constexpr std::string_view kDoor = "door", kRelayAsk = "relay";

  io::Task<void> accept(std::shared_ptr<io::Listener> listener);
  // `diverted` holds the first bytes of a connection to the API's port, and is empty for others.
  io::Task<void> receive(std::unique_ptr<io::Stream> stream, std::string diverted);
  io::Task<Result<ConnectionPtr>> let_in(std::unique_ptr<io::Stream> stream, std::string diverted);
  io::Task<void> carry(ConnectionPtr connection);
  io::Task<void> keep(std::shared_ptr<Held> held);
  io::Task<void> keep_one(std::stop_token stop);
  io::Task<void> work_for(ConnectionPtr server, ServerAddress address, std::stop_token stop);
  io::Task<void> be_called(ServerAddress address, std::stop_token stop);
  // A host that accepts the connection gets `overtime` beyond the deadline for its handshake.
  io::Task<Result<ConnectionPtr>> connect(const ServerAddress& address, Purpose purpose, io::Deadline deadline,
                                          Duration overtime = {});
  io::Task<Result<ConnectionPtr>> connect_by_api(Purpose purpose, std::stop_token stop);
  io::Task<Result<ConnectionPtr>> shake_hands(std::unique_ptr<io::Stream> stream, std::string dialled, Purpose purpose,
                                              io::Deadline deadline);
  // An address without a host stands for the API addresses.
  io::Task<Result<ConnectionPtr>> connect_in_region(const ServerAddress& address, Purpose purpose,
                                                    std::stop_token stop);
  Duration handshake_timeout() const;
  static rpc::SessionLimits limits_between(const Card& dialled, const Card& called, Ours ours);
  rpc::SessionLimits with_pace(rpc::SessionLimits limits, const Peer& peer, MonoTime handshake_began);
  ConnectionPtr join_up(std::unique_ptr<io::Stream> stream, Peer peer, std::string address, Ours ours,
                        rpc::Session::Side side, const rpc::SessionLimits& limits);
  io::Task<void> serve(const Connection& from, std::unique_ptr<rpc::Channel> channel);
  void note_connected(const Connection& server, const ServerAddress& address);
  void note_turned_away();
  io::Task<void> pause_before_dialling(io::Backoff& usual, std::stop_token stop);
  void tell(const std::string& address, const Error& error);

  // link_probe.cc
  void note_reached(const io::Address& address);
  io::Task<Result<std::unique_ptr<io::Stream>>> greet_once(std::unique_ptr<io::Stream> stream, io::Deadline deadline);

  // reverse_sessions.cc
  io::Task<void> offer_doors(ConnectionPtr server, std::stop_token stop);
  void take_door(const Connection& from, std::unique_ptr<rpc::Channel> channel);
  io::Task<void> carry_tunnel(ConnectionPtr connection);
  void forget_ways_over(const Connection& ended);

  // relay_sessions.cc
  std::shared_ptr<endpoint::Caller> with_relay(std::shared_ptr<endpoint::Caller> usual, RelayPeer peer);
  static std::string relay_key_of_node(std::string_view node_id) { return "node/" + std::string(node_id); }
  ConnectionPtr open_relay(std::string_view id) const;
  io::Task<Result<ConnectionPtr>> relay_to(RelayPeer peer);
  io::Task<Result<>> dial_relay(RelayPeer server, std::stop_token stop);
  io::Task<Result<>> ask_for_relay(RelayPeer node, io::Deadline deadline);
  io::Task<void> offer_relay(std::string server_id, std::unique_ptr<rpc::Channel> ask);
  io::Task<void> carry_relay(std::string id, ConnectionPtr relay);
  io::Task<void> carry_offered_relay(ConnectionPtr relay);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  log::Logger logger_;
  endpoint::Caller& target_;
  Settings settings_;
  pace::Pace pace_;
  pace::Peak handshakes_;  // how long those that this agent dialled took, or lasted until they failed
  std::map<std::string, Raw> raw_;
  NodeHeard node_heard_;
  io::Scope scope_;
  io::Event changed_;
  io::Event turned_away_{loop_};
  io::Event worth_dialling_{loop_};  // pulsed for a new node id, address or authority
  bool was_turned_away_ = false;  // since the last pause
  bool redials_ = false;  // The next pause is left out.
  io::Backoff after_refusal_{loop_, rng_, {std::chrono::milliseconds(300), std::chrono::minutes(2)}};
  std::map<std::string, std::shared_ptr<Held>> held_;  // by address
  std::vector<ServerAddress> any_of_;  // hold_one(), in the order in which this client tries them
  size_t moves_ = 0;  // by try_another_server(), since a connection last held
  std::vector<ServerAddress> api_addresses_;
  std::vector<ServerAddress> reached_at_;  // the IP addresses of the last servers, newest first
  LinkRecord link_;
  bool holds_one_ = false, listens_ = false;
  ConnectionPtr one_;
  ServerAddress one_address_;  // for a further connection to that server
  std::map<std::string, ConnectionPtr, std::less<>> relays_;  // by RelayPeer::id
  std::set<std::string> relays_in_making_;
  io::Event relays_changed_{loop_};
  std::pair<std::string, ConnectionPtr> misplaced_relay_;  // the server that has asked, and the relay to another
  std::map<std::string, ConnectionPtr, std::less<>> nodes_;  // that are called over connections which end here
  std::map<std::string, Door, std::less<>> doors_;  // by node
  std::map<uint64_t, ConnectionPtr> sessions_;  // as they came
  uint64_t next_session_ = 0;
  std::map<std::string, size_t> from_;  // connections by IP address
  std::map<std::string, std::string> told_;  // the last error of an address: said once
  size_t incoming_ = 0;
  bool met_server_ = false;
  bool met_strict_server_ = false;
};

}  // namespace steppe::connections
