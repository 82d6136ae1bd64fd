#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/server/core/servers.h"

namespace steppe::schema {
class ServerJoinReply;
}

// How servers that are in no cluster yet come into one. Pure: what was seen goes in, what to do comes out.
//
//   seen                                             to do
//   a server of a cluster                            join it; a founder that missed its founding takes its place there
//   enough others (bootstrap_expect) without one     the lowest ids found a cluster; the lowest of them leads that. Servers
//                                                    without bootstrap_expect count, last, and never lead a founding
//   fewer                                            wait, and look again
//
// A server sees those that it is told to join, those that have asked it, and all that these see: any connected graph of joins
// shows every server to every other.
//
// Every server sees the same when all see each other, so one of them leads. When not all do, two may try at once: a server
// promises itself to one founding at a time (promise.h), and a founding needs the promise of all its founders.
namespace steppe::server {

struct SeenServer {
  ServerInfo info;
  std::string cluster_id;  // empty: in none
  int64_t expects = 0;  // bootstrap_expect
  std::vector<ServerInfo> known = {};  // with Raft ids, when it is in a cluster
  bool founds_with_any = false;  // it has no bootstrap_expect, and never was in a cluster
  bool stays = false;  // it does not give up its cluster, or the founding that it leads
};

struct FoundingStep {
  enum class Kind : uint8_t { kWait, kJoin, kFound, kTakePlace } kind = Kind::kWait;
  size_t at = 0;  // kJoin, kTakePlace: which of the seen
  std::vector<ServerInfo> founders;  // kFound: with their Raft ids, this server first
  std::string why;  // kWait: for people
};

FoundingStep next_step(const ServerInfo& own, int64_t expects, const std::vector<SeenServer>& seen);

// Who a server is by the answer to its wish to join. kInvalid for one that no leader gives.
inline constexpr int kMostServers = 64;
Result<ServerIdentity> identity_by(const schema::ServerJoinReply& reply, const std::string& own_id);

}  // namespace steppe::server
