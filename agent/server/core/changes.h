#pragma once

#include <compare>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/state/store.h"
#include "agent/state/tables/row_keys.h"

// What a leader duty watches, and what it is told of the rows that were written or erased. Pure.
namespace steppe::server {

// A built-in table, or one of agent/state/tables/tables.h.
struct TableName {
  TableName(state::Table table) : table(table) {}
  template <class Items>
    requires requires(const Items& declared) { declared.kind(); }
  TableName(const Items& declared) : table(state::Table::kItems), items(declared.name()) {}

  // Is valid as long as `change`.
  static TableName of(const state::Change& change);
  friend auto operator<=>(const TableName&, const TableName&) = default;

  state::Table table;
  std::string_view items;
};

struct TableWatch {
  enum class Tells : uint8_t { kKeys, kJobs, kNodes };
  // Runs while each entry is applied, so it may only look up a few rows.
  using Filter = bool (*)(const state::Snapshot& before, const state::Snapshot& after, const state::Change& change);

  // Leaves out the changes that fail the filter. A full pass still gets all rows.
  TableWatch only_if(Filter test) const { return {table, tells, test, is_in_full_pass}; }
  // For a table whose rows would add nothing to a full pass.
  TableWatch changes_only() const { return {table, tells, filter, false}; }

  TableName table;
  Tells tells;
  Filter filter = nullptr;
  bool is_in_full_pass = true;
};

namespace watch {

inline TableWatch keys_of(TableName table) { return {table, TableWatch::Tells::kKeys}; }
// These two require that a table of items is a KeyedTable. A periodic or dispatched job also counts for its parent.
inline TableWatch jobs_of(TableName table) { return {table, TableWatch::Tells::kJobs}; }
inline TableWatch nodes_of(TableName table) { return {table, TableWatch::Tells::kNodes}; }

}  // namespace watch

struct Changes {
  // Items have their ids as keys, jobs their job_key(), pools their names, and the others their UUIDs as text.
  const std::set<std::string>& keys(TableName table) const;
  bool has_keys(TableName table) const { return !keys(table).empty(); }

  void add(const TableWatch& watched, const state::Change& change, const state::RowOwners& owners);
  void merge(Changes other);

  // After an election or a restore, every row counts as changed. Rows that have gone are not named, so the duty must
  // forget what it has derived from the state.
  bool is_full = false;
  std::set<state::JobName> jobs;
  std::set<NodeId> nodes;
  std::map<TableName, std::set<std::string>> keys_by_table;
};

// Returns none if `snapshot` lacks the row, unless that is a job or a node.
state::RowOwners owners_of_row(const state::Snapshot& snapshot, const state::Change& change);

// Lists up to `limit` rows as if they had just been written, beginning with `first` or, if that is empty, the table.
std::vector<state::Change> rows_as_changes(const state::Snapshot& snapshot, TableName table, const state::Change& first,
                                           size_t limit);

}  // namespace steppe::server
