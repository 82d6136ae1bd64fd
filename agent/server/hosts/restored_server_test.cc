#include "agent/server/hosts/restored_server.h"

#include <gtest/gtest.h>

#include "agent/cluster/enrollment/succession.h"
#include "agent/server/keyring/members.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/state/packed.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::server {
namespace {

using Purpose = RestoredServer::Purpose;

std::string read_fixture(const std::string& name) {
  return io::read_path("tests/data/secure-cluster-3/" + name, Bytes::mib(1)).value();
}

std::unique_ptr<state::Writer> saved_state() {
  state::PersistReader reader;
  const std::vector<std::string> slices = SnapshotFileReader().feed(as_bytes(read_fixture("snapshot"))).value();
  for (const std::string& slice : slices) EXPECT_TRUE(reader.feed(as_bytes(state::unpack_slice(slice).value())).ok());
  return reader.finish().value();
}

class Restoring : public testing::Test {
 protected:
  schema::ClusterAuthority take_over(const char* name, Purpose purpose) {
    EXPECT_TRUE(server_.unlock({Secret(unbase64(trim(read_fixture("recovery-key"))).value())}).ok());
    return server_.take_over({.name = name}, purpose, {1'800'000'000'000'000'000}).value().grant().authority();
  }

  int rows_of(std::string_view kind) {
    int count = 0;
    server_.snapshot().each_item(kind, "", state::Order::kForward, [&](const state::ItemView&) { return ++count > 0; });
    return count;
  }

  int replaced_clusters() {
    const state::Snapshot snapshot = server_.snapshot();
    const auto row = snapshot.item(tables::kClusterRecord, "cluster");
    schema::ClusterRecord cluster;
    EXPECT_TRUE(row && cluster.ParseFromString(row->value()));
    return cluster.replaces_size();
  }

  SeededRng rng_{1};
  RestoredServer server_{rng_, saved_state(), "global"};
  schema::ClusterAuthority old_ = server_.old_cluster().grant().authority();
};

TEST_F(Restoring, NeedsTheSnapshotsOwnKey) {
  EXPECT_EQ(server_.unlock({}).error().code(), Code::kDenied);
  EXPECT_EQ(server_.unlock({Secret(std::string(32, 'x'))}).error().code(), Code::kDenied);
  EXPECT_EQ(server_.unlock({Secret("short")}).error().code(), Code::kInvalid);
}

TEST_F(Restoring, AReplacementKeepsAuthorityAndMembers) {
  const schema::ClusterAuthority authority = take_over("new", Purpose::kReplacement);
  EXPECT_TRUE(enrollment::succeeds(authority, old_));
  EXPECT_EQ(authority.certificate(), old_.certificate());

  EXPECT_EQ(replaced_clusters(), 1);
  EXPECT_EQ(present_members(server_.snapshot()).size(), 2U);
  EXPECT_EQ(rows_of(tables::kServers), 1);
  EXPECT_EQ(rows_of("backup_schedule"), 1);
  EXPECT_EQ(server_.snapshot().restored_index(), server_.snapshot().index());
}

TEST_F(Restoring, ALostServersNamePassesOn) {
  take_over("fixture", Purpose::kReplacement);
  EXPECT_EQ(present_members(server_.snapshot()).size(), 1U);
}

TEST_F(Restoring, ADrillSharesNothingWithTheLivingCluster) {
  const schema::ClusterAuthority authority = take_over("new", Purpose::kDrill);
  EXPECT_FALSE(enrollment::continues(authority, old_));
  EXPECT_NE(authority.certificate(), old_.certificate());

  EXPECT_EQ(replaced_clusters(), 0);
  EXPECT_EQ(rows_of(tables::kMembers), 1);
  for (const char* kind : {"cluster_ca", "join_token", "backup_schedule", "channel"})
    EXPECT_EQ(rows_of(kind), 0) << kind;
}

}  // namespace
}  // namespace steppe::server
