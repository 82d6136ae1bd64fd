#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"

// Brings the rows that an earlier release has stored into today's form, so that no other code needs to know the old one.
//
// The row "migrations" of tables::kClusterFacts has the version of the last migration that is done. A leader runs the
// later ones before it takes requests. A snapshot has that row too, so they also run after a restore.
namespace steppe::server::migrations {

using Writes = std::vector<schema::ItemWrite>;

struct Migration {
  uint32_t version = 0;  // its place in the list, from 1
  std::string_view name;
  // Returns what is left to write, each write with the index that its row was read at. A leader may store only the first
  // few before it dies, and the next one asks again. The previous release must be able to run on the result. Pure.
  Writes (*writes)(const state::Snapshot&) = nullptr;
  std::string_view fixture;  // a snapshot or a row in tests/data that needs it
};

std::span<const Migration> all();

uint32_t last_done(const state::Snapshot& snapshot);

// For a new cluster, which has nothing to migrate.
schema::ItemWrite all_done();

// Costs one lookup if all are done. May be repeated after a failure. On the leader's loop thread.
io::Task<endpoint::Outcome<>> run_pending(Core& core);

}  // namespace steppe::server::migrations
