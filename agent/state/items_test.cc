#include "agent/state/items.h"

#include <gtest/gtest.h>

#include "agent/state/persist.h"
#include "agent/state/sample_test.h"
#include "agent/state/scrub.h"
#include "agent/state/store.h"
#include "agent/state/writer.h"

namespace steppe::state {
namespace {

schema::ItemWrite write(std::string kind, std::string id, std::string value) {
  schema::ItemWrite out;
  out.set_kind(std::move(kind));
  out.set_id(std::move(id));
  out.set_value(std::move(value));
  return out;
}

class Items : public testing::Test {
 protected:
  Outcome apply(std::vector<schema::ItemWrite> writes) {
    schema::LogItems command;
    for (schema::ItemWrite& one : writes) *command.add_writes() = std::move(one);
    Result<Outcome> done = sample::apply(store_, ++index_, schema::LOG_ITEMS, command);
    EXPECT_TRUE(done.ok());
    return *std::move(done);
  }
  std::vector<std::string> ids(std::string_view kind, std::string_view from, Order order) {
    std::vector<std::string> out;
    store_.snapshot().each_item(kind, from, order, [&](const ItemView& item) {
      out.emplace_back(item.id());
      return true;
    });
    return out;
  }
  Store store_;
  uint64_t index_ = 0;
};

TEST_F(Items, OfEachKindButBookkeepingAreDataThatAServerHolds) {
  const auto holds_with = [](std::string_view kind) {
    Store store;
    schema::LogItems command;
    *command.add_writes() = write(std::string(kind), "1", "x");
    EXPECT_TRUE(sample::apply(store, 1, schema::LOG_ITEMS, command).ok());
    return store.snapshot().holds_user_data();
  };
  for (const char* kind :
       {"kv", "intention", "variable", "host_volume", "csi_volume", "acl_policy", "of-a-later-version"})
    EXPECT_TRUE(holds_with(kind)) << kind;
  for (const char* kind : {"server", "cluster", "root_key", "connect_ca"}) EXPECT_FALSE(holds_with(kind)) << kind;
}

TEST_F(Items, AreKeptByKindAndId) {
  apply({write("a", "2", "two"), write("a", "1", "one"), write("b", "1", "other")});
  apply({write("a", "2", "TWO")});
  const Snapshot now = store_.snapshot();
  ASSERT_TRUE(now.item("a", "2").has_value());
  EXPECT_EQ(now.item("a", "2")->value(), "TWO");
  EXPECT_EQ(now.item("a", "2")->create_index(), 1u);
  EXPECT_EQ(now.item("a", "2")->modify_index(), 2u);
  EXPECT_EQ(now.item("b", "1")->value(), "other");
  EXPECT_FALSE(now.item("c", "1").has_value());
  EXPECT_FALSE(now.item("a", "").has_value()) << "the kind's own row is nobody's";
  EXPECT_EQ(now.item_index("a"), 2u);
  EXPECT_EQ(now.item_index("b"), 1u);
  EXPECT_EQ(now.item_index("c"), 0u);
}

TEST_F(Items, AreListedWithinTheirKind) {
  apply({write("a", "1", ""), write("a", "2", ""), write("aa", "3", ""), write("b", "1", "")});
  using List = std::vector<std::string>;
  EXPECT_EQ(ids("a", "", Order::kForward), (List{"1", "2"}));
  EXPECT_EQ(ids("a", "2", Order::kForward), (List{"2"}));
  EXPECT_EQ(ids("a", "", Order::kReverse), (List{"2", "1"}));
  EXPECT_EQ(ids("a", "1", Order::kReverse), (List{"1"}));
  EXPECT_EQ(ids("aa", "", Order::kReverse), (List{"3"}));
  EXPECT_EQ(ids("none", "", Order::kForward), List{});
}

TEST_F(Items, KeepTheirOrderInEachSnapshotWhetherTheirKeysAreShortOrLong) {
  std::vector<std::string> all;
  for (size_t size = 1; size <= 2 * InlineKey::kMaxInline; ++size) {
    for (const char* start : {"a", "b", "é"}) all.push_back(start + std::string(size, 'x'));
  }
  for (const std::string& id : all) apply({write("kind", id, id)});
  std::ranges::sort(all);
  ASSERT_EQ(ids("kind", "", Order::kForward), all);

  const Snapshot before = store_.snapshot();
  std::vector<std::string> kept;
  for (const std::string& id : all) {
    schema::ItemWrite erasure = write("kind", id, "");
    erasure.set_erase(true);
    if (id.size() % 5 == 0) kept.push_back(id);
    else apply({erasure});
  }

  EXPECT_EQ(ids("kind", "", Order::kForward), kept);
  for (const std::string& id : all) EXPECT_EQ(before.item("kind", id).value().value(), id);
}

TEST_F(Items, AreWrittenTogetherOrNotAtAll) {
  apply({write("a", "1", "x")});
  schema::ItemWrite stale = write("a", "1", "y");
  stale.set_expected_index(7);
  const Outcome refused = apply({write("a", "2", "z"), stale});
  ASSERT_TRUE(refused.refused.has_value());
  EXPECT_EQ(refused.refused->code(), Code::kExists);
  EXPECT_EQ(refused.refused->message(), "a \"1\" has changed: its index is 1, not 7");
  EXPECT_FALSE(store_.snapshot().item("a", "2").has_value());
  schema::ItemWrite fresh = write("a", "1", "y");
  fresh.set_expected_index(0);
  EXPECT_TRUE(apply({fresh}).refused.has_value()) << "0: there must be none";
  fresh.set_expected_index(1);
  EXPECT_FALSE(apply({fresh}).refused.has_value());
}

TEST_F(Items, AreErased) {
  apply({write("a", "1", "x"), write("a", "2", "y")});
  schema::ItemWrite gone = write("a", "1", "");
  gone.set_erase(true);
  apply({gone});
  EXPECT_EQ(ids("a", "", Order::kForward), std::vector<std::string>{"2"});
  EXPECT_EQ(store_.snapshot().item_index("a"), 2u);
  EXPECT_FALSE(apply({gone}).refused.has_value()) << "it is gone already";
  EXPECT_EQ(store_.snapshot().item_index("a"), 2u) << "nothing changed";
}

TEST_F(Items, WakeWhoWaitsForTheKindOrTheRow) {
  apply({write("a", "1", "x")});
  int kind = 0;
  int row = 0;
  int other = 0;
  auto first = store_.watches().wait({WatchKey::item("a", "")}, [&](uint64_t) { ++kind; });
  auto second = store_.watches().wait({WatchKey::item("a", "2")}, [&](uint64_t) { ++row; });
  auto third = store_.watches().wait({WatchKey::item("b", "")}, [&](uint64_t) { ++other; });
  apply({write("a", "2", "x")});
  EXPECT_EQ(kind, 1);
  EXPECT_EQ(row, 1);
  EXPECT_EQ(other, 0);
}

std::string persisted(Store& store) {
  PersistWriter writer(store.snapshot());
  std::string bytes;
  for (std::string chunk = writer.next_chunk(); !chunk.empty(); chunk = writer.next_chunk()) bytes += chunk;
  return bytes;
}

TEST_F(Items, ComeBackFromASnapshot) {
  schema::LogClusterVersion version;
  version.set_version(2);
  ASSERT_TRUE(sample::apply(store_, ++index_, schema::LOG_CLUSTER_VERSION, version).ok());
  for (int i = 0; i < 2000; ++i) apply({write("many", std::to_string(i), std::string(200, 'v'))});
  apply({write("a", "1", "x")});
  const uint64_t digest = store_.snapshot().digest();
  PersistReader reader;
  ASSERT_TRUE(reader.feed(as_bytes(persisted(store_))).ok());
  auto restored = reader.finish();
  ASSERT_TRUE(restored.ok()) << restored.error().message();
  Store other;
  other.install(*std::move(restored));
  EXPECT_EQ(other.snapshot().digest(), digest);
  EXPECT_EQ(other.snapshot().item("a", "1")->value(), "x");
  EXPECT_EQ(other.snapshot().item("many", "1999")->create_index(), 2001u);
  EXPECT_EQ(other.snapshot().item_index("many"), 2001u);
  Scrub scrub(other.snapshot());
  auto whole = scrub.step(100'000);
  ASSERT_TRUE(whole.ok()) << whole.error().message();
  EXPECT_TRUE(*whole);
}

}  // namespace
}  // namespace steppe::state
