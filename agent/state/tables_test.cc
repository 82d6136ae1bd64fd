#include "agent/state/tables/tables.h"

#include <gtest/gtest.h>

#include "agent/schema/volumes.pb.h"
#include "agent/state/sample_test.h"
#include "agent/state/store.h"
#include "agent/state/tables/item_index.h"
#include "init/base/rng.h"

namespace steppe::state {
namespace {

// Planted declarations: only the one that has an end and a rule for restores compiles.
template <class... Rest>
concept DeclaresTable =
    requires(Rest... rest) { ItemTable<std::string>{"planted", "Planted", Holds::kUserData, rest...}; };
static_assert(DeclaresTable<RowEnd, OnRestore>);
static_assert(!DeclaresTable<OnRestore> && !DeclaresTable<RowEnd> && !DeclaresTable<>);
static_assert(!std::is_default_constructible_v<RowEnd>);

template <class Table, class Row>
concept TakesRow = requires(Table table, Row row) { table.put("id", row); };
static_assert(TakesRow<decltype(tables::kHostVolumes), schema::HostVolume>);
static_assert(!TakesRow<decltype(tables::kHostVolumes), schema::StickyClaim>);
static_assert(!TakesRow<decltype(tables::kCsiSecrets), std::string>);  // It must be sealed.

class TypedTables : public testing::Test {
 protected:
  bool apply(schema::ItemWrite write) {
    schema::LogItems command;
    *command.add_writes() = std::move(write);
    const Result<Outcome> done = sample::apply(store_, ++index_, schema::LOG_ITEMS, command);
    return done.ok() && !done->refused;
  }

  bool put(const std::string& id, const std::string& node, ReadAt read_at = {}) {
    schema::HostVolume volume;
    volume.set_id(id);
    volume.set_node_id(node);
    return apply(tables::kHostVolumes.put(id, volume, read_at));
  }

  static void expect_index_equals_scan(const Snapshot& snapshot, const std::string& node) {
    std::vector<std::string> scanned, indexed;
    for (const auto& volume : tables::kHostVolumes.list(snapshot)) {
      if (volume.node_id() == node) scanned.push_back(volume.id());
    }
    for (const auto& volume : tables::kHostVolumesByNode.list(snapshot, node)) indexed.push_back(volume.id());

    EXPECT_EQ(indexed, scanned);
    EXPECT_EQ(tables::kHostVolumesByNode.may_have(snapshot, node), !scanned.empty());
  }

  Store store_;
  uint64_t index_ = 0;
};

TEST_F(TypedTables, RefuseAnUpdateOfARowThatHasChanged) {
  ASSERT_TRUE(put("a", "n1", 0));
  const auto read = tables::kHostVolumes.find_or_new(store_.snapshot(), "a");
  EXPECT_EQ(read.row.modify_index(), read.index);

  EXPECT_TRUE(put("a", "n2", read.index));
  EXPECT_FALSE(put("a", "n3", read.index));
  EXPECT_EQ(tables::kHostVolumes.find_or_new(store_.snapshot(), "a").row.node_id(), "n2");
}

TEST_F(TypedTables, UseNothingOfADamagedRowAndKeepItsPlace) {
  schema::HostVolume volume;
  volume.set_node_id("n1");
  ASSERT_TRUE(apply(encoded_put(tables::kHostVolumes, "a", volume.SerializeAsString() + "\xff")));

  const Snapshot snapshot = store_.snapshot();
  EXPECT_FALSE(tables::kHostVolumes.find(snapshot, "a"));
  EXPECT_TRUE(tables::kHostVolumes.list(snapshot).empty());
  EXPECT_FALSE(tables::kHostVolumes.read(snapshot, "a", volume));
  EXPECT_EQ(volume.node_id(), "");

  EXPECT_FALSE(put("a", "n1", 0));
  EXPECT_TRUE(put("a", "n1", tables::kHostVolumes.row_index(snapshot, "a")));
}

TEST_F(TypedTables, AnIndexEqualsAScanInEverySnapshot) {
  SeededRng rng(7);
  std::vector<Snapshot> snapshots;
  for (int step = 0; step < 400; ++step) {
    const std::string id = std::to_string(rng.below(20));
    const uint64_t action = rng.below(6);
    if (action == 0) ASSERT_TRUE(apply(tables::kHostVolumes.erase(id)));
    else if (action == 1) ASSERT_TRUE(apply(encoded_put(tables::kHostVolumes, id, "\xff")));
    else ASSERT_TRUE(put(id, std::to_string(rng.below(5))));
    snapshots.push_back(store_.snapshot());
  }

  for (const Snapshot& snapshot : snapshots) {
    for (const char* node : {"0", "1", "2", "3", "4", ""}) expect_index_equals_scan(snapshot, node);
  }
}

// Servers of all releases must apply a restore alike.
TEST(TableDeclarations, KeepTheReleasedRulesForRestores) {
  std::map<OnRestore, std::string> names;
  for (const ItemKind& table : tables::all()) names[table.restore].append(table.name).append(" ");

  EXPECT_EQ(names[OnRestore::kKept], "server ");
  EXPECT_EQ(names[OnRestore::kDropped], "restore backup_writer ");
  EXPECT_EQ(names[OnRestore::kKeptInOwnCluster], "member member_notice member_horizon join_token public_addresses ");
}

}  // namespace
}  // namespace steppe::state
