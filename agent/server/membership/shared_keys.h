#pragma once

#include <functional>
#include <map>
#include <string>

#include "agent/schema/gossip.pb.h"
#include "agent/server/membership/federation.h"

namespace steppe::server {

// Core::shared_keys, which seal gossip and prove a server at the greeting, as operators change them on the servers of all
// regions (`operator gossip keyring`). No step can lock a server out:
//
//   install   is done where it can be; an error names who was missed
//   use       only when each server answers and has the key
//   remove    only when each server answers and uses another
//
// They begin as `encrypt`, and once changed they are kept on disk. An `encrypt` that the owner sets to a key outside the ring
// takes the ring's place. Loop thread only.
class SharedKeys {
 public:
  // What is handed in outlives it. `connection pool` has the configured key.
  SharedKeys(Core& core, connections::Pool& conn_pool, io::Directory& directory, Federation& federation);
  void add_methods(endpoint::Dispatcher& dispatcher);

  // Before the first connection.
  io::Task<Result<>> read();
  // A machine that waits to be needed as a server keeps up with the ring of the one that it works for, until it is one.
  io::Task<void> follow(std::stop_token stop);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Verb = schema::GossipKeyOrder::Verb;
  using Answers = std::multimap<std::string, endpoint::Outcome<schema::GossipKeyList>>;  // by member name

  void take(gossip::Keyring ring);
  io::Task<Result<>> keep(gossip::Keyring ring);
  io::Task<Answers> order_all(Verb verb, const Secret& key);
  io::Task<void> order_one(ServerInfo server, const schema::GossipKeyOrder& order, Answers& answers);
  Done answer_operator(Verb verb, const schema::AgentKeyringRequest& request, schema::AgentKeyringReply& reply);
  Done answer_order(const schema::GossipKeyOrder& order, schema::GossipKeyList& reply);
  Done answer_watch(const schema::GossipKeyWatch& request, io::Deadline deadline, schema::GossipKeyList& reply);

  Core& core_;
  connections::Pool& conn_pool_;
  io::Directory& directory_;
  Federation& federation_;
  const Secret configured_;
  io::Permits changing_;
  io::Event changed_;
};

}  // namespace steppe::server
