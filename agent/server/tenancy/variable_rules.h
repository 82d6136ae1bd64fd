#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "agent/schema/tenancy.pb.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/snapshot.h"

// Variables as rows of tables::kVariables, and what is allowed of them.
namespace steppe::server {

// Valid as long as the snapshot that gave it.
struct VariableRow {
  state::ItemView item;

  std::string_view space() const { return item.id().substr(0, item.id().find('\0')); }
  std::string_view path() const { return item.id().substr(space().size() + 1); }
  schema::VariableRecord record() const;  // what stands in the clear
  enum class Lock : uint8_t { kHidden, kShown };
  schema::Variable metadata(Lock lock) const;
};

std::string variable_id(std::string_view space, std::string_view path);
std::optional<VariableRow> find_variable(const state::Snapshot& snapshot, std::string_view space,
                                         std::string_view path);

struct VariableRange {
  std::string_view space;  // "*": all
  std::string_view prefix;
  state::Order order = state::Order::kForward;
};
// By namespace and path. The visitor returns false to stop.
void each_variable(const state::Snapshot& snapshot, const VariableRange& range,
                   const std::function<bool(const VariableRow&)>& visit);

// Decrypts the row's items into `out`. Errors as Keyring::open.
Result<> open_variable(Keyring& keyring, const VariableRow& row, schema::Variable& out);
schema::VariableLock lock_of_record(const schema::VariableRecord& record);

// kInvalid, with the texts that programs know.
Result<> check_variable_path(std::string_view path);
Result<> check_variable_size(const schema::Variable& variable);
// Fills in the lock of `record` from what was asked, with defaults for what was not.
Result<> read_lock_terms(const schema::VariableLock& asked, schema::VariableRecord& record);

}  // namespace steppe::server
