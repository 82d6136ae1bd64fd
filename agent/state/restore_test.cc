#include "agent/state/restore.h"

#include <gtest/gtest.h>

#include "agent/schema/cluster.pb.h"
#include "agent/state/packed.h"
#include "agent/state/sample_test.h"
#include "agent/state/store.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"

namespace steppe::state {
namespace {

std::vector<std::string> slices_of(const Snapshot& snapshot, size_t size) {
  PersistWriter writer(snapshot);
  std::string all;
  for (std::string chunk = writer.next_chunk(); !chunk.empty(); chunk = writer.next_chunk()) all += chunk;
  std::vector<std::string> out;
  for (size_t at = 0; at < all.size(); at += size) out.push_back(pack_slice(std::string_view(all).substr(at, size)));
  return out;
}

// A cluster's state, written to by entries in order.
class Cluster {
 public:
  explicit Cluster(const std::string& id, uint32_t version = newest_cluster_version()) {
    schema::LogClusterVersion newest;
    newest.set_version(version);
    apply(schema::LOG_CLUSTER_VERSION, newest);
    schema::ClusterRecord record;
    record.set_id(id);
    put(tables::kClusterRecord, "cluster", record.SerializeAsString());
    put(tables::kServers, "server of " + id, id);
  }
  template <class Command>
  Outcome apply(schema::LogType type, const Command& command) {
    const uint64_t index = ++log_index + store.snapshot().log_offset();
    Result<Outcome> done = sample::apply(store, index, type, command);
    EXPECT_TRUE(done.ok());
    return *std::move(done);
  }
  void put(std::string_view kind, std::string id, std::string value) {
    schema::LogItems command;
    schema::ItemWrite& write = *command.add_writes();
    write.set_kind(std::string(kind));
    write.set_id(std::move(id));
    write.set_value(std::move(value));
    apply(schema::LOG_ITEMS, command);
  }
  void register_job(const std::string& id) {
    schema::LogJobRegister command;
    *command.mutable_job() = sample::job(id);
    apply(schema::LOG_JOB_REGISTER, command);
  }
  void stage(const std::vector<std::string>& slices) {
    for (uint32_t i = 0; i < slices.size(); ++i) put(tables::kRestoreSlices, restore_slice_id("try", i), slices[i]);
  }
  Outcome restore(size_t pieces) {
    schema::LogRestore command;
    command.set_attempt("try");
    command.set_pieces(static_cast<uint32_t>(pieces));
    return apply(schema::LOG_RESTORE, command);
  }
  bool has_job(const std::string& id) { return store.snapshot().job("default", id).has_value(); }

  Store store;
  uint64_t log_index = 0;
};

TEST(Restore, TakesTheStateAndLeavesTheServers) {
  Cluster old("old");
  old.register_job("saved");
  old.put("other", "kept with the state", "value");
  const std::vector<std::string> slices = slices_of(old.store.snapshot(), 200);
  ASSERT_GT(slices.size(), 2u);

  Cluster now("now");
  for (int i = 0; i < 40; ++i) now.register_job("later");
  now.stage(slices);
  const uint64_t before = now.store.snapshot().index();
  const Outcome done = now.restore(slices.size());
  ASSERT_FALSE(done.refused) << done.refused->message();
  const Snapshot state = now.store.snapshot();
  EXPECT_TRUE(now.has_job("saved"));
  EXPECT_FALSE(now.has_job("later"));
  EXPECT_TRUE(state.item("other", "kept with the state"));
  EXPECT_TRUE(state.item(tables::kServers, "server of now"));
  EXPECT_FALSE(state.item(tables::kServers, "server of old"));
  schema::ClusterRecord cluster;
  ASSERT_TRUE(cluster.ParseFromString(state.item(tables::kClusterRecord, "cluster")->value()));
  EXPECT_EQ(cluster.id(), "now");
  EXPECT_EQ(state.item_index(tables::kRestoreSlices), 0u) << "the slices have done their duty";
  EXPECT_EQ(state.index(), before + 1);
  EXPECT_EQ(state.log_offset(), 0u);
  EXPECT_EQ(state.restored_index(), before + 1);
  EXPECT_EQ(state.table_index(Table::kJobs), before + 1) << "whoever waits for a change has one";
}

TEST(Restore, IndexesGoOnFromTheSavedOnes) {
  Cluster old("old");
  for (int i = 0; i < 100; ++i) old.register_job("saved");
  const uint64_t saved = old.store.snapshot().index();
  const std::vector<std::string> slices = slices_of(old.store.snapshot(), kMaxSlice);
  Cluster fresh("fresh");
  fresh.stage(slices);
  ASSERT_FALSE(fresh.restore(slices.size()).refused);
  EXPECT_EQ(fresh.store.snapshot().index(), saved + 1);
  EXPECT_EQ(fresh.log_index + fresh.store.snapshot().log_offset(), saved + 1);
  fresh.register_job("next");
  EXPECT_EQ(fresh.store.snapshot().job("default", "next")->modify_index(), saved + 2);
  // The offset is a part of the state.
  PersistReader reader;
  for (const std::string& slice : slices_of(fresh.store.snapshot(), kMaxSlice))
    ASSERT_TRUE(reader.feed(as_bytes(*unpack_slice(slice))).ok());
  Store again;
  again.install(*reader.finish());
  EXPECT_EQ(again.snapshot().log_offset(), fresh.store.snapshot().log_offset());
  EXPECT_EQ(again.snapshot().restored_index(), saved + 1);
}

// One server was there when the slices came, another starts in between and has them as items only.
TEST(Restore, IsTheSameFromTheItemsAlone) {
  Cluster old("old");
  old.register_job("saved");
  const std::vector<std::string> slices = slices_of(old.store.snapshot(), 100);
  Cluster one("now");
  one.stage(slices);
  Cluster other("now");
  PersistReader reader;
  for (const std::string& slice : slices_of(one.store.snapshot(), kMaxSlice))
    ASSERT_TRUE(reader.feed(as_bytes(*unpack_slice(slice))).ok());
  other.store.install(*reader.finish());
  other.log_index = one.log_index;
  ASSERT_FALSE(one.restore(slices.size()).refused);
  ASSERT_FALSE(other.restore(slices.size()).refused);
  EXPECT_EQ(one.store.snapshot().digest(), other.store.snapshot().digest());
}

TEST(Restore, ChangesNothingWhenItIsRefused) {
  Cluster old("old");
  old.register_job("saved");
  std::vector<std::string> slices = slices_of(old.store.snapshot(), 100);
  Cluster now("now");
  now.register_job("later");
  now.stage(slices);
  Outcome refused = now.restore(slices.size() + 1);
  ASSERT_TRUE(refused.refused);
  EXPECT_EQ(refused.refused->message(), std::format("slice {} of the saved state is missing", slices.size()));
  slices[1] = pack_slice("something else");
  now.stage(slices);
  refused = now.restore(slices.size());
  ASSERT_TRUE(refused.refused);
  EXPECT_EQ(refused.refused->code(), Code::kCorrupt);
  EXPECT_TRUE(now.has_job("later"));
  EXPECT_FALSE(now.has_job("saved"));
  EXPECT_EQ(now.store.snapshot().index(), now.log_index);
  now.register_job("goes on");
  EXPECT_TRUE(now.has_job("goes on"));
}

TEST(Restore, OfANewerClusterIsRefused) {
  Cluster newer("newer", newest_cluster_version() + 1);
  const std::vector<std::string> slices = slices_of(newer.store.snapshot(), kMaxSlice);
  Cluster now("now");
  now.stage(slices);
  const Outcome refused = now.restore(slices.size());
  ASSERT_TRUE(refused.refused);
  EXPECT_EQ(refused.refused->code(), Code::kUnsupported);
}

TEST(Packed, OnlyWhatWasPackedUnpacks) {
  const std::string text(kMaxSlice, 'x');
  const std::string packed = pack_slice(text);
  EXPECT_LT(packed.size(), text.size() / 100);
  EXPECT_EQ(*unpack_slice(packed), text);
  EXPECT_EQ(*unpack_slice(pack_slice("")), "");
  EXPECT_FALSE(unpack_slice("").ok());
  EXPECT_FALSE(unpack_slice(packed + "x").ok());
  EXPECT_FALSE(unpack_slice(std::string_view(packed).substr(0, packed.size() - 1)).ok());
}

}  // namespace
}  // namespace steppe::state
