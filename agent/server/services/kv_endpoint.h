#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/services/erased_keys.h"
#include "agent/server/services/session_clocks.h"

namespace steppe::server {

// The key-value store behind Consul's /v1/kv and /v1/txn: sealed items of a kind of their own.
class KvEndpoint {
 public:
  KvEndpoint(Core& core, KeyCommits& commits, const SessionClocks& clocks)
      : core_(core), commits_(commits), clocks_(clocks) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  Done read(const schema::KvReadRequest& asked, const endpoint::Call& call, schema::KvReadReply& reply);
  Done write(const schema::KvWriteRequest& request, const endpoint::Call& call, schema::KvWriteReply& reply);
  Done transact(const schema::KvTransactRequest& asked, const endpoint::Call& call, schema::KvTransactReply& reply);
  Done erase_tree(const schema::KvWriteRequest& request, const endpoint::Call& call, schema::KvWriteReply& reply);

  // Of the last change of what the request reads. Never 0, which would not block.
  uint64_t index_of(const state::Snapshot& snapshot, const schema::KvReadRequest& request);

  Core& core_;
  KeyCommits& commits_;
  const SessionClocks& clocks_;
  ErasedKeys erased_;
};

}  // namespace steppe::server
