#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/cluster/connections/node_proof.h"
#include "agent/endpoint/method.h"
#include "agent/tls/mutual.h"
#include "init/base/secret.h"
#include "init/io/task.h"

// The first words on a connection between agents, before its session begins: each end says who it is and proves what the
// cluster asks for. The end that dialled speaks first.
//
//   trust here            the peer shows                          it may call as
//   own authority (tls)   a certificate over server.REGION.nomad  server
//                         a certificate over client.REGION.nomad  client
//     without role names  any certificate of the authority        server, or client, as it says
//     in upgrade mode     no certificate of the authority         as in the rows below
//   a key (encrypt)       a proof of the key                      server, or client, as it says
//                         none, and says that it is a client      client
//                         none, and says that it is a server      refused
//   neither               anything                                server, or client, as it says
//
// Between regions only servers talk, as kOtherRegion; REGION is the peer's. Of a keyring, any key that both have will do.
//
// The proof is an HMAC by the key over a secret that only the two ends of this very connection know (RFC 8446 7.5): nobody
// in between can pass it on. The end that was dialled proves the key as well, before anything is asked of it.
//
// A client without certificate or key may have to prove which node it is: node_proof.h.
namespace steppe::connections {

// What an agent says of itself.
struct Card {
  std::string region;
  std::string name;
  std::string server_id;  // empty: no server
  std::string cluster_id;  // of a server that belongs to one
  std::string node_id;  // of its client, once that has one
  Duration pings{};  // of a server: after so much silence it asks a node for a word; zero: by SessionLimits
  Duration edge_pings{};  // is an edge node's ping interval, and zero for other agents
  WallTime clock{};  // is a server's time at the greeting; 1970 if unknown
};

// Whether the end that has dialled calls methods on the connection, or is called. A relay carries the ingress's traffic.
enum class Purpose : uint8_t { kCalls = 0, kCalled = 1, kRelayCalled = 2, kRelayCalls = 3 };
constexpr bool is_called(Purpose purpose) { return purpose == Purpose::kCalled || purpose == Purpose::kRelayCalled; }
constexpr bool is_relay(Purpose purpose) { return purpose == Purpose::kRelayCalled || purpose == Purpose::kRelayCalls; }

struct CertificateRules {
  bool authority = false;  // certificates are checked against the owner's own authority
  bool role_names = true;  // false: tls.verify_server_hostname = false
  bool upgrade_mode = false;  // tls.rpc_upgrade_mode
};

struct Peer;

struct Trust {
  CertificateRules certificates;
  std::vector<Secret> keys;  // that servers share, the one in use first
  NodeRule rule;  // of a server
  NodeStanding node;  // of a client
  std::function<Result<>(const Peer&)> admits;  // a server's check of those who dial it; may be empty
};

struct Peer {
  Card card;
  Purpose purpose = Purpose::kCalls;
  endpoint::CertificateRole role = endpoint::CertificateRole::kAnyone;
  bool certified = false;  // by a certificate of our authority
  bool knows_node = false;  // a server that proved that it knows this node, or a node that proved itself
  bool nodes_prove = false;  // it takes only nodes that do
  bool takes_doors = false;  // a server that calls this node over this very connection (reverse_sessions.cc)
  std::string member_id;  // that its certificate names (member_id.h)
  std::string root_pin;  // of the authority that certified it
  bool false_node = false;  // its card names a known node, whose secret it has not proved
};

// Errors: kDenied for a peer that may not do this, kExists when it is this agent itself, kUnsupported for a newer protocol,
// each in words for both sides' logs; whatever else ends a connection.
io::Task<Result<Peer>> greet(tls::Link& link, const Card& own, Purpose purpose, const Trust& trust,
                             io::Deadline deadline);
io::Task<Result<Peer>> welcome(tls::Link& link, const Card& own, const Trust& trust, io::Deadline deadline);

// The table above. `proved`: the proof was there and right.
Result<endpoint::CertificateRole> judge(const tls::PeerCertificate& certificate, const Card& peer, const Card& own,
                                        const Trust& trust, bool proved);

}  // namespace steppe::connections
