#include "agent/server/access/kept_access.h"

#include <algorithm>

#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr std::string_view kAccessTables[] = {tables::kAclTokens,    tables::kTokenDigests, tables::kAclBootstrap,
                                              tables::kAclPolicies,  tables::kAclRoles,     tables::kAuthMethods,
                                              tables::kBindingRules, tables::kIntentions};

void add_table_writes(const state::Snapshot& living, const state::Snapshot& saved, std::string_view table,
                      schema::LogItems& out) {
  state::each_item_below(saved, table, "", [&](const state::ItemView& item) {
    if (!living.item(table, item.id())) *out.add_writes() = state::item_erase(table, item.id());
    return true;
  });
  state::each_item_below(living, table, "", [&](const state::ItemView& item) {
    const auto old = saved.item(table, item.id());
    if (!old || old->value() != item.value()) *out.add_writes() = state::encoded_put(table, item.id(), item.value());
    return true;
  });
}

bool seals_access(const state::Snapshot& living, std::string_view key_id) {
  bool seals = false;
  for (const std::string_view table : {tables::kAclTokens.name(), tables::kAuthMethods.name()}) {
    state::each_item_below(living, table, "", [&](const state::ItemView& item) {
      seals = seals || is_sealed_by(item, key_id);
      return !seals;
    });
  }
  return seals;
}

}  // namespace

schema::LogItems writes_to_keep_access(const state::Snapshot& living, const state::Snapshot& saved) {
  schema::LogItems out;
  for (const std::string_view table : kAccessTables) add_table_writes(living, saved, table, out);

  // The snapshot's active key stays the active one.
  const bool has_keys = saved.item_index(tables::kRootKeys) != 0;
  tables::kRootKeys.each(living, "", [&](const state::ItemView& item, schema::RootKeyRecord& key) {
    if (saved.item(tables::kRootKeys, item.id()) || (has_keys && !seals_access(living, item.id()))) return;
    if (has_keys) key.set_state(std::string(root_key::kInactive));
    *out.add_writes() = tables::kRootKeys.put(item.id(), key);
  });
  return out;
}

bool access_has_changed(const state::Snapshot& before, const state::Snapshot& after) {
  return std::ranges::any_of(
      kAccessTables, [&](std::string_view table) { return before.item_index(table) != after.item_index(table); });
}

}  // namespace steppe::server
