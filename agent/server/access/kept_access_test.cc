#include "agent/server/access/kept_access.h"

#include <gtest/gtest.h>

#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

void apply_writes(state::Store& store, const schema::LogItems& writes) {
  const std::string entry = writes.SerializeAsString();
  ASSERT_FALSE(store.apply(store.snapshot().index() + 1, schema::LOG_ITEMS, as_bytes(entry)).value().refused);
}

void put_row(state::Store& store, std::string_view table, std::string_view id, std::string value) {
  schema::LogItems writes;
  *writes.add_writes() = state::encoded_put(table, id, std::move(value));
  apply_writes(store, writes);
}

std::string sealed_by_key(const std::string& key_id) {
  schema::SealedItem item;
  item.set_sealed(key_id + "secret");
  return item.SerializeAsString();
}

TEST(KeptAccess, TheSavedStateGetsThePresentAccessControlAndNothingElse) {
  const std::string old_key(36, 'a'), new_key(36, 'b'), unused_key(36, 'c');
  schema::RootKeyRecord active;
  active.set_state(std::string(root_key::kActive));

  state::Store saved, living;
  put_row(saved, tables::kRootKeys, old_key, active.SerializeAsString());
  put_row(saved, tables::kAclTokens, "leaked", sealed_by_key(old_key));
  put_row(saved, tables::kAclPolicies, "team", "wide");
  put_row(saved, tables::kIntentions, "db/web", "allow");
  put_row(saved, tables::kVariables, "lost", sealed_by_key(old_key));
  for (const std::string& id : {new_key, unused_key})
    put_row(living, tables::kRootKeys, id, active.SerializeAsString());
  put_row(living, tables::kAclTokens, "later", sealed_by_key(new_key));
  put_row(living, tables::kAclPolicies, "team", "narrow");

  apply_writes(saved, writes_to_keep_access(living.snapshot(), saved.snapshot()));
  const state::Snapshot restored = saved.snapshot();
  EXPECT_FALSE(restored.item(tables::kAclTokens, "leaked"));
  EXPECT_FALSE(restored.item(tables::kIntentions, "db/web"));
  EXPECT_TRUE(restored.item(tables::kAclTokens, "later"));
  EXPECT_TRUE(restored.item(tables::kVariables, "lost"));
  EXPECT_EQ(restored.item(tables::kAclPolicies, "team")->value(), "narrow");
  EXPECT_EQ(tables::kRootKeys.find(restored, old_key)->state(), root_key::kActive);
  EXPECT_EQ(tables::kRootKeys.find(restored, new_key)->state(), root_key::kInactive);
  EXPECT_FALSE(restored.item(tables::kRootKeys, unused_key));

  const state::Snapshot before = living.snapshot();
  put_row(living, tables::kVariables, "other", "");
  EXPECT_FALSE(access_has_changed(before, living.snapshot()));
  put_row(living, tables::kAclRoles, "role", "");
  EXPECT_TRUE(access_has_changed(before, living.snapshot()));
}

}  // namespace
}  // namespace steppe::server
