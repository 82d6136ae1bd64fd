#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/state/snapshot.h"
#include "agent/state/tables/item_kind.h"

// Finds the rows that have ended by the declarations of agent/state/tables/tables.h. Pure, and for any thread.
namespace steppe::server {

struct FoundRow {
  const state::ItemKind* table;
  std::string id;
  uint64_t index;
};

bool has_ended(const state::Snapshot& snapshot, const state::ItemKind& table, const state::ItemView& item,
               WallTime now);

// Returns the rows that end with this job, without a scan.
std::vector<FoundRow> rows_of_job(const state::Snapshot& snapshot, std::string_view job_key);

// Reads all tables that the sweeper ends. A row may be written just before its node or its parent row, so such a row
// counts only if it has not changed since the index `settled`.
std::vector<FoundRow> ended_rows(const state::Snapshot& snapshot, uint64_t settled, WallTime now);

// Returns the rows that were written after the index `checked` and do not decode.
std::vector<FoundRow> damaged_rows(const state::Snapshot& snapshot, uint64_t checked);

}  // namespace steppe::server
