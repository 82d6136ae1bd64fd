#pragma once

#include <map>
#include <span>
#include <string>

#include "agent/schema/services.pb.h"
#include "agent/server/core/batcher.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"

namespace steppe::server {

// Stores the set, or erases its row if it has no services.
void add_services_write(ItemBatch& batch, schema::ServiceSet set);

// Stores what nodes report, one log entry at a time. Reports that arrive meanwhile share the next entry, so that
// thousands of nodes with one change each do not cost every server an entry each.
class ServiceWrites {
 public:
  using Sets = std::map<std::string, schema::ServiceSet>;  // by id

  explicit ServiceWrites(Core& core);

  // Writes the sets that differ from the stored ones. Returns the entry's index, or 0 if no entry was needed.
  io::Task<endpoint::Outcome<uint64_t>> store(Sets sets);

 private:
  struct Report;
  io::Task<void> commit(std::span<Report* const> reports);

  Core& core_;
  Batcher<Report> batcher_;
};

}  // namespace steppe::server
