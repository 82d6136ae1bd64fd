#include "agent/server/sweeper/sweeper.h"

#include <gtest/gtest.h>

#include "agent/schema/acl.pb.h"
#include "agent/schema/backups.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/keyring.pb.h"
#include "agent/schema/logs.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/schema/volumes.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using namespace std::chrono_literals;
using Cause = state::RowEnd::Cause;
using endpoint::Method;

std::string sealed_row(const std::string& shown = "") {
  schema::SealedItem row;
  row.set_shown(shown);
  return row.SerializeAsString();
}

class Sweeping : public testing::Test {
 protected:
  Sweeping() { cluster_.make_keys(); }

  io::Task<void> commit(schema::ItemWrite write) {
    const auto done = co_await ItemBatch().add(std::move(write)).commit(cluster_.server->core());
    EXPECT_TRUE(done.ok());
  }
  void write(schema::ItemWrite row) { cluster_.run(commit(std::move(row))); }
  void put(std::string_view table, std::string_view id, std::string value = "") {
    write(state::encoded_put(table, id, std::move(value)));
  }

  size_t rows_in(std::string_view table) {
    size_t count = 0;
    state::each_item_below(cluster_.snapshot(), table, "", [&](const state::ItemView&) { return ++count != 0; });
    return count;
  }

  void purge_job(const std::string& id) {
    schema::JobDeregisterRequest request;
    request.set_job_id(id);
    request.set_purge(true);
    cluster_.call<Method::kJobDeregister>(request);
  }

  void add_rows_of_job(const std::string& id) {
    cluster_.call<Method::kJobRegister>(registration(test_job(id, 0)));
    const std::string key = state::job_key("default", id);
    put(tables::kJobTags, key);
    put(tables::kJobSubmitters, key);
    put(tables::kJobReleases, key);
    put(tables::kJobScalingEvents, key);
    put(tables::kJobRestarts, "default/" + id);
    put(tables::kJobDenials, "default/" + id);
    put(tables::kJobGrants, "default/" + id);
    put(tables::kIngressRoutes, "default/" + id);

    schema::StickyClaim claim;
    claim.set_volume_id("volume");
    put(tables::kHostVolumes, "volume", volume_row());
    write(tables::kStickyClaims.put(key + '\0' + "instance", claim));
  }

  static std::string volume_row() {
    schema::HostVolume volume;
    volume.set_id("volume");
    volume.set_state("pending");
    return volume.SerializeAsString();
  }

  void add_rows_of_namespace(const std::string& space) {
    put(tables::kNamespaces, space);
    put(tables::kNamespaceStarts, space, "1");
    put(tables::kConnectNames, "db", space);
    put(tables::kContentBlobs, space + "/digest");
    put(tables::kContentTags, space + "/tag");

    schema::TaskFailure failure;
    failure.set_space(space);
    put(tables::kTaskFailures, "alloc/task", sealed_row(failure.SerializeAsString()));

    schema::VolumeMove move;
    move.set_space(space);
    move.set_status("complete");
    write(tables::kVolumeMoves.put("move", move));
  }

  void add_rows_that_expire(WallTime at) {
    schema::AgentRefusal refusal;
    refusal.set_at(at.unix_ns);
    write(tables::kAgentRefusals.put("agent", refusal));

    schema::JoinTokenRecord token;
    token.set_expires((at + -24h).unix_ns);
    write(tables::kJoinTokens.put("token", token));

    schema::NodeReplacementRecord approval;
    approval.set_expires_at(at.unix_ns);
    write(tables::kNodeReplacements.put("name", approval));

    schema::ACLOneTimeToken once;
    once.set_expires_at(at.unix_ns);
    write(tables::kOneTimeTokens.put("parent", once));

    schema::WakeTarget target;
    target.set_expires(at.unix_ns);
    write(tables::kWakeTargets.put("name", target));
  }

  TestCluster cluster_;
};

io::Task<void> expect_sweep(Core& core) { EXPECT_TRUE((co_await sweep_now(core)).ok()); }

io::Task<void> sweep_twice_at_once(Core& core) {
  io::Scope sweeps(core.loop);
  sweeps.spawn(expect_sweep(core));
  sweeps.spawn(expect_sweep(core));
  co_await sweeps.join();
}

TEST_F(Sweeping, ASweepSucceedsBesideAnotherOfTheSameRows) {
  put(tables::kContentTags, "deleted/image");
  cluster_.run(sweep_twice_at_once(cluster_.server->core()));
  EXPECT_EQ(rows_in(tables::kContentTags), 0U);
}

TEST_F(Sweeping, EveryTableKeepsItsRowUntilItsEndAndNoLonger) {
  const std::string node = cluster_.add_node();
  add_rows_of_job("web");
  add_rows_of_namespace("shop");
  add_rows_that_expire(cluster_.loop.wall() + 5min);
  put(tables::kMembers, "member");

  std::vector<std::string_view> parents;
  for (const state::ItemKind& table : tables::all()) {
    const Cause cause = table.end.cause;
    if (cause == Cause::kNode || cause == Cause::kAgent) put(table.name, node);
    if (cause == Cause::kMember) put(table.name, "member");
    if (cause != Cause::kParentRow) continue;

    if (rows_in(table.end.name) == 0) {
      put(table.end.name, "parent");
      parents.push_back(table.end.name);
    }
    put(table.name, "parent", table.end.owner == tables::stored_value ? "parent" : "");
  }

  cluster_.run_for(3min);
  for (const state::ItemKind& table : tables::all()) {
    if (table.end.is_swept()) EXPECT_EQ(rows_in(table.name), 1U) << table.name;
  }

  purge_job("web");
  write(tables::kNamespaces.erase("shop"));
  write(tables::kMembers.erase("member"));
  for (const std::string_view table : parents) write(state::item_erase(table, "parent"));
  schema::NodeDeregisterRequest removal;
  removal.add_node_ids(node);
  cluster_.call<Method::kNodeDeregister>(removal);

  cluster_.run_for(20min);
  for (const state::ItemKind& table : tables::all()) {
    if (table.end.is_swept()) EXPECT_EQ(rows_in(table.name), 0U) << table.name;
  }
}

TEST_F(Sweeping, TheRowsOfAPurgedJobEndBeforeTheNextScan) {
  for (const char* id : {"web", "web2", "web/child"}) add_rows_of_job(id);
  purge_job("web");
  cluster_.run_for(1s);

  for (const state::ItemKind& table : tables::all()) {
    if (table.end.cause == Cause::kJob) EXPECT_EQ(rows_in(table.name), 2U) << table.name;
  }
  EXPECT_FALSE(cluster_.snapshot().item(tables::kJobRestarts, "default/web"));
}

TEST_F(Sweeping, ARowMayWaitAWholePeriodForItsNode) {
  cluster_.run_for(50s);
  put(tables::kNodeHolders, Uuid::random(cluster_.rng).text());
  cluster_.run_for(59s);
  EXPECT_EQ(rows_in(tables::kNodeHolders), 1U);
  cluster_.run_for(62s);
  EXPECT_EQ(rows_in(tables::kNodeHolders), 0U);
}

TEST_F(Sweeping, AGrantMayWaitAWholePeriodForItsJob) {
  cluster_.run_for(50s);
  put(tables::kJobGrants, "default/never-submitted");
  cluster_.run_for(59s);
  EXPECT_EQ(rows_in(tables::kJobGrants), 1U);
  cluster_.run_for(62s);
  EXPECT_EQ(rows_in(tables::kJobGrants), 0U);
}

TEST_F(Sweeping, ADeletedNamespaceLeavesItsPoliciesAndNothingElse) {
  add_rows_of_namespace("shop");
  put(tables::kConnectNames, tables::kBindingSwitch, "on");
  put(tables::kConnectNames, "web", "default");
  schema::ACLPolicy policy;
  policy.mutable_job()->set_namespace_("shop");
  write(tables::kAclPolicies.put("written", policy));

  schema::DeleteByNameRequest request;
  request.set_name("shop");
  cluster_.call<Method::kNamespaceDeleteNamespaces>(request);
  EXPECT_EQ(rows_in(tables::kTaskFailures) + rows_in(tables::kVolumeMoves), 0U);

  cluster_.run_for(5min);
  EXPECT_EQ(tables::kConnectNames.list(cluster_.snapshot()), (std::vector<std::string>{"on", "default"}));
  EXPECT_EQ(rows_in(tables::kAclPolicies), 1U);
}

TEST_F(Sweeping, ADamagedRowIsFoundOnceAndStays) {
  put(tables::kQuotas, "broken", "\xff");
  cluster_.run_for(3min);

  const state::Snapshot snapshot = cluster_.snapshot();
  const std::vector<FoundRow> damaged = damaged_rows(snapshot, 0);
  ASSERT_EQ(damaged.size(), 1U);
  EXPECT_EQ(damaged[0].id, "broken");
  EXPECT_TRUE(damaged_rows(snapshot, snapshot.index()).empty());
}

}  // namespace
}  // namespace steppe::server
