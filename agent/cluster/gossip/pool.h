#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cluster/gossip/engine.h"
#include "agent/cluster/gossip/seal.h"
#include "init/base/log.h"
#include "init/io/scope.h"
#include "init/io/stream.h"

namespace steppe::gossip {

struct Member {
  std::string name;  // the same over restarts, and nobody else's
  io::Address address;  // of its datagram socket
  std::string tags;
  bool alive = true;
};

// One member of a gossip pool. It comes in by an exchange of state() and merge() with any member, over a connection that
// the caller trusts: a state holds the members' secrets (seal.h). Loop thread only.
class Pool {
 public:
  struct Parts {
    io::Loop& loop;
    Rng& rng;
    log::Logger logger;
    const Keyring& keyring;
    io::DatagramSocket& socket;
    std::function<void()> refused;  // a datagram was
  };

  // Everything handed in outlives the pool. Others can be met after describe().
  Pool(Parts parts, std::string name);

  // What the others are told from now on. kInvalid: longer than kLargestMember.
  Result<> describe(const io::Address& address, std::string_view tags);
  std::string state() const { return engine_.state(); }
  Result<> merge(std::string_view state);
  // Only one that is not alive.
  void forget(std::string_view name) { engine_.forget(name); }
  std::vector<Member> others() const;  // by name

  // Required before the destructor.
  io::Task<void> stop();

 private:
  io::Task<void> hear();
  io::Task<void> speak();
  void refuse(const io::Address& from, const Error& why);

  Parts parts_;
  const std::string name_;
  Seal seal_;
  Engine engine_;
  io::Scope scope_;
  io::Event work_;
  std::set<std::string> told_;  // IP addresses whose datagrams were refused
};

}  // namespace steppe::gossip
