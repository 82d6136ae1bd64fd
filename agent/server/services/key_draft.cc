#include "agent/server/services/key_draft.h"

#include <algorithm>

#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr const char* kFenceId = "fence";

std::string record_of_pair(const schema::KvPair& pair) {
  schema::KvRecord record;
  record.set_flags(pair.flags());
  record.set_lock_index(pair.lock_index());
  record.set_session(pair.session());
  return record.SerializeAsString();
}

}  // namespace

std::optional<schema::KvPair> KeyDraft::describe(const std::string& key) {
  if (const auto found = changed_.find(key); found != changed_.end()) {
    std::optional<schema::KvPair> pair = found->second;
    if (pair) pair->clear_value();
    return pair;
  }

  read_keys_.push_back(key);
  const auto item = snapshot_.item(tables::kKeys, key);
  return item ? std::optional(describe_key(*item)) : std::nullopt;
}

Result<schema::KvPair> KeyDraft::open(const std::string& key) {
  if (const auto found = changed_.find(key); found != changed_.end()) return found->second.value();

  read_keys_.push_back(key);
  return open_key(keyring_, snapshot_.item(tables::kKeys, key).value());
}

std::vector<std::string> KeyDraft::keys_below(const std::string& prefix, size_t most) {
  std::vector<std::string> keys;
  state::each_item_below(rows(), tables::kKeys, prefix, [&](const state::ItemView& item) {
    if (!changed_.contains(std::string(item.id()))) keys.emplace_back(item.id());
    return keys.size() < most;
  });
  for (const auto& [key, pair] : changed_) {
    if (pair && key.starts_with(prefix)) keys.push_back(key);
  }

  std::ranges::sort(keys);
  keys.resize(std::min(most, keys.size()));
  return keys;
}

const state::Snapshot& KeyDraft::rows() {
  read_more_ = true;
  return snapshot_;
}

void KeyDraft::put(schema::KvPair pair) {
  const std::string key = pair.key();
  if (const auto old = describe(key); old && record_of_pair(*old) == record_of_pair(pair)) {
    const Result<schema::KvPair> whole = open(key);
    if (whole.ok() && whole->value() == pair.value()) return;
  }

  const auto stored = snapshot_.item(tables::kKeys, key);
  pair.set_create_index(stored ? stored->create_index() : kPendingIndex);
  pair.set_modify_index(kPendingIndex);
  changed_[key] = std::move(pair);
}

void KeyDraft::erase(const std::string& key) {
  if (describe(key)) changed_[key] = std::nullopt;
}

void KeyDraft::erase_row(std::string_view kind, const std::string& id) { batch_.erase(kind, id); }

void KeyDraft::discard() {
  changed_.clear();
  batch_ = {};
}

Result<> KeyDraft::write_key(const std::string& key, const std::optional<schema::KvPair>& pair) {
  if (pair) {
    STEPPE_TRY(schema::ItemWrite sealed_row,
               keyring_.seal_item(tables::kKeys, key, record_of_pair(*pair), pair->value()));
    batch_.add(std::move(sealed_row));
  } else {
    erase_row(tables::kKeys, key);
  }
  const auto stored = snapshot_.item(tables::kKeys, key);
  batch_.if_index(stored ? stored->modify_index() : 0);

  const std::string old_holder = stored ? describe_key(*stored).session() : "";
  const std::string new_holder = pair ? pair->session() : "";
  if (old_holder == new_holder) return {};
  if (!old_holder.empty()) erase_row(tables::kSessionLocks, old_holder + "/" + key);
  if (!new_holder.empty()) put_row(tables::kSessionLocks, new_holder + "/" + key, "");
  return {};
}

Result<ItemBatch> KeyDraft::finish() && {
  for (const auto& [key, pair] : changed_) STEPPE_TRY_VOID(write_key(key, pair));
  if (batch_.empty()) return std::move(batch_);

  put_row(tables::kKeyFence, kFenceId, "");
  const auto is_written = [this](const std::string& key) { return changed_.contains(key); };
  if (read_more_ || !std::ranges::all_of(read_keys_, is_written)) {
    batch_.if_index(tables::kKeyFence.row_index(snapshot_, kFenceId));
  }
  return std::move(batch_);
}

}  // namespace steppe::server
