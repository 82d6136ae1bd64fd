#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/services/erased_keys.h"

namespace steppe::server {

// The key-value store behind Consul's /v1/kv: sealed items of a kind of their own. A policy grants a key as the variable
// path "kv:KEY" of the default namespace, which no variable can have.
class KvEndpoint {
 public:
  explicit KvEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  Done read(const schema::KvReadRequest& request, const endpoint::Call& call, schema::KvReadReply& reply);
  Done write(const schema::KvWriteRequest& request, const endpoint::Call& call, schema::KvWriteReply& reply);
  Done erase_tree(const schema::KvWriteRequest& request, const endpoint::Call& call, schema::KvWriteReply& reply);

  // Of the last change of what the request reads. Never 0, which would not block.
  uint64_t index_of(const state::Snapshot& snapshot, const schema::KvReadRequest& request);

  Core& core_;
  ErasedKeys erased_;
};

}  // namespace steppe::server
