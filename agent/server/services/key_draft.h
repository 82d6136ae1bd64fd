#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/server/core/item_batch.h"
#include "agent/server/services/key_rows.h"

namespace steppe::server {

// Changes of keys and sessions on top of one snapshot, which become one log entry. Reads see the earlier changes. The
// entry is refused if anything that was read has changed by then. Pure.
class KeyDraft {
 public:
  // The indexes of a key that this draft writes, until the entry has its own.
  static constexpr uint64_t kPendingIndex = UINT64_MAX;
  // That one entry changes. It must fit kMaxCommand also if each key is of the longest kind, and has a lock's row.
  static constexpr size_t kMostKeys = 1750;

  KeyDraft(state::Snapshot snapshot, Keyring& keyring) : snapshot_(std::move(snapshot)), keyring_(keyring) {}

  std::optional<schema::KvPair> describe(const std::string& key);  // without its value
  Result<schema::KvPair> open(const std::string& key);  // requires that it exists
  std::vector<std::string> keys_below(const std::string& prefix, size_t most);
  // For other rows than keys.
  const state::Snapshot& rows();

  // Writing what a key has already changes nothing, not even its index.
  void put(schema::KvPair pair);
  void erase(const std::string& key);
  template <class Row>
  void put_row(const state::ItemTable<Row>& table, const std::string& id, const std::type_identity_t<Row>& row) {
    batch_.put(table, id, row);
  }
  void erase_row(std::string_view kind, const std::string& id);
  void discard();
  size_t changed_keys() const { return changed_.size(); }

  // Without writes if nothing changes.
  Result<ItemBatch> finish() &&;

 private:
  Result<> write_key(const std::string& key, const std::optional<schema::KvPair>& pair);

  state::Snapshot snapshot_;
  Keyring& keyring_;
  std::map<std::string, std::optional<schema::KvPair>> changed_;
  std::vector<std::string> read_keys_;
  bool read_more_ = false;  // than single keys
  ItemBatch batch_;
};

}  // namespace steppe::server
