#pragma once

#include "agent/lib/cipher/cipher.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "init/base/assert.h"

// Fills a server's state without a log.
namespace steppe::bench {

inline void apply(server::Core& core, schema::LogType type, const google::protobuf::Message& command) {
  const auto done = core.store.apply(core.store.snapshot().index() + 1, type, as_bytes(command.SerializeAsString()));
  STEPPE_ASSERT(done.ok() && !done->refused);
  core.store.reclaim(SIZE_MAX);
}

// Leaves the batch empty.
inline void apply(server::Core& core, server::ItemBatch& batch) {
  apply(core, schema::LOG_ITEMS, batch.command());
  batch = {};
}

inline void make_keys(server::Core& core) {
  server::ItemBatch batch;
  const std::string recovery = core.keyring->learn(cipher::random_key(core.rng)).value();
  batch.add(core.keyring->new_root_key(recovery, server::root_key::kActive, core.loop.wall()).value());
  apply(core, batch);
}

}  // namespace steppe::bench
