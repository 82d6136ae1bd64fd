#include <fstream>

#include "agent/monitoring/overview/checklist.h"
#include "agent/monitoring/overview/overview_endpoint.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/test_cluster.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"

namespace steppe::overview {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;

server::Settings with_acls() {
  server::Settings settings;
  settings.acl.enabled = true;
  return settings;
}

// A server with one node, which the test plays. Its callers have no token.
class Overview : public testing::Test {
 protected:
  Overview() {
    cluster.make_keys();
    methods.add_methods(*cluster.dispatcher);
    duties.spawn(submitters.run(duties.token()));
  }

  void TearDown() override {
    duties.request_stop();
    cluster.run(duties.join());
  }

  static io::Task<void> commit(server::Core& on, schema::ItemWrite row) {
    const auto done = co_await server::ItemBatch().add(std::move(row)).commit(on);
    EXPECT_TRUE(done.ok());
  }
  void write(schema::ItemWrite row) { cluster.run(commit(core, std::move(row))); }

  void submit() {
    cluster.call<Method::kJobRegister>(server::registration(job));
    cluster.settle();
  }

  schema::JobOverviewReply read(const std::string& id = "shop") {
    schema::JobSpecificRequest request;
    request.set_job_id(id);
    return cluster.call<Method::kJobOverview>(request);
  }
  std::string origin(const std::string& id = "shop") { return read(id).versions(0).origin(); }
  std::string summary() { return read().state() + ": " + read().detail(); }
  schema::ChecklistItem item(int position) { return cluster.call<Method::kChecklistGet>({}).items(position); }
  schema::JobSubmitters stored() {
    return tables::kJobSubmitters.find_or_new(cluster.snapshot(), state::job_key("default", "shop")).row;
  }

  void mark_restored() {
    schema::LogOriginRecord origin;
    origin.set_restored_index(cluster.snapshot().index());
    write(tables::kLogOrigin.put("log", origin));
  }

  void set_up_backups(schema::BackupSettings settings = {}) {
    if (settings.ByteSizeLong() == 0) settings.set_owner_has_secret(true);
    settings.set_interval(Duration(1h).count());
    write(*core.keyring->seal_item(tables::kBackupSettings, server::kBackupSettingsRow, settings.SerializeAsString(),
                                   ""));
    write(tables::kBackupWriter.put(server::kBackupSettingsRow, ""));
  }

  schema::Home submit_with_data() {
    schema::TaskGroup& group = *job.mutable_task_groups(0);
    (*group.mutable_volumes())["v"].set_type("host");
    (*group.mutable_volumes())["v"].set_source("pg");
    group.mutable_tasks(0)->add_volume_mounts()->set_volume("v");
    group.mutable_tasks(0)->mutable_volume_mounts(0)->set_destination("/pg");
    submit();

    schema::Home home;
    home.set_namespace_("default");
    home.set_job_id("shop");
    home.set_task_group("web");
    home.set_name("shop.web[0]");
    schema::HomeCopy& copy = *home.add_copies();
    copy.set_node_id(node);
    copy.set_node_name("pi");
    copy.add_data()->set_kind(model::kHostVolume);
    copy.mutable_data(0)->set_name("pg");
    copy.mutable_data(0)->set_path("/srv/pg");
    return home;
  }

  server::TestCluster cluster{1, with_acls()};
  server::Core& core = cluster.server->core();
  std::string node = cluster.add_node();
  std::vector<server::MemberHealth> members;
  Submitters submitters{core};
  OverviewEndpoint methods{core, submitters, [this] { return members; }};
  io::Scope duties{cluster.loop};
  schema::Job job = server::test_job("shop", 2);
};

TEST_F(Overview, TheStateFollowsTasksAndChecks) {
  submit();
  EXPECT_EQ(summary(), "starting: 0 of 2 running; 2 starting");
  const std::vector<schema::Allocation> allocs = cluster.allocs("shop");
  for (const schema::Allocation& alloc : allocs) cluster.report(node, alloc.id(), "running", true);
  EXPECT_EQ(summary(), "up: 2 of 2 running");

  schema::ServiceSet set;
  set.set_id(allocs[0].id());
  set.set_node_id(node);
  set.add_services()->add_checks()->set_status("critical");
  write(tables::kServices.put(set.id(), set));
  EXPECT_EQ(summary(), "degraded: 1 of 2 running; 1 unhealthy");

  cluster.report(node, allocs[1].id(), "failed");
  EXPECT_EQ(read().state(), "down");
}

TEST_F(Overview, ABatchJobIsCompleted) {
  job = server::test_job("shop", 1, "batch");
  submit();
  cluster.report(node, cluster.allocs("shop").at(0).id(), "complete");
  cluster.settle();
  EXPECT_EQ(read().state(), "completed");
}

TEST_F(Overview, EachWayToAVersionIsRecorded) {
  job = server::test_job("shop", 0, "batch");
  submit();
  EXPECT_EQ(origin(), "submitted by a caller without a token");

  schema::JobScaleRequest scale;
  scale.set_job_id("shop");
  scale.set_count(1);
  (*scale.mutable_target())["Group"] = "web";
  cluster.call<Method::kJobScale>(scale);
  EXPECT_TRUE(origin().starts_with("scaled by a caller"));

  schema::JobRevertRequest revert;
  revert.set_job_id("shop");
  cluster.call<Method::kJobRevert>(revert);
  EXPECT_TRUE(origin().starts_with("reverted by a caller"));

  // The same count makes no version.
  scale.set_count(0);
  cluster.call<Method::kJobScale>(scale);
  EXPECT_TRUE(origin().starts_with("reverted by a caller"));

  schema::JobDeregisterRequest stop;
  stop.set_job_id("shop");
  cluster.call<Method::kJobDeregister>(stop);
  EXPECT_TRUE(origin().starts_with("stopped by a caller"));
}

TEST_F(Overview, ARunNamesWhoStartedIt) {
  job = server::test_job("shop", 1, "batch");
  job.mutable_parameterized_job();
  job.mutable_periodic()->set_spec("* * * * *");
  submit();
  EXPECT_EQ(summary(), "on standby: no recent run");

  schema::JobDispatchRequest dispatch;
  dispatch.set_job_id("shop");
  const std::string child = cluster.call<Method::kJobDispatch>(dispatch).dispatched_job_id();
  EXPECT_TRUE(origin(child).starts_with("dispatched by a caller"));

  cluster.run_for(61s);
  const state::Snapshot snapshot = cluster.snapshot();
  EXPECT_EQ(origin(std::string(snapshot.jobs_by_parent("default", child).at(0).id())), "launched by the servers");
}

TEST_F(Overview, AnAutomaticRevertIsNobodysOwn) {
  job.mutable_task_groups(0)->set_count(1);
  job.mutable_task_groups(0)->mutable_update()->set_auto_revert(true);
  job.mutable_task_groups(0)->mutable_update()->set_progress_deadline(0);
  for (const bool healthy : {true, false}) {
    (*job.mutable_task_groups(0)->mutable_tasks(0)->mutable_env())["GOOD"] = healthy ? "yes" : "no";
    submit();
    for (const schema::Allocation& alloc : cluster.allocs("shop")) {
      if (alloc.desired_status() == "run") cluster.report(node, alloc.id(), "running", healthy);
    }
    cluster.run_for(2s);
  }
  EXPECT_EQ(origin(), "reverted by the servers");
}

TEST_F(Overview, RecordsFollowLaterAndEndWithTheirVersions) {
  for (int i = 0; i < 20; ++i) {
    job.set_priority(i + 1);
    cluster.call<Method::kJobRegister>(server::registration(job));
  }
  EXPECT_EQ(stored().versions_size(), 0);

  cluster.run_for(1s);
  EXPECT_EQ(stored().versions_size(), read().versions_size());
  EXPECT_LT(stored().versions_size(), 20);

  // As when the leader fails before it has stored the submitter.
  core.on_job_version = nullptr;
  job.set_priority(50);
  submit();
  EXPECT_EQ(origin(), "submitter unknown");
  EXPECT_TRUE(read().versions(1).origin().starts_with("submitted by"));
}

TEST_F(Overview, OnlyASoundBackupBoundsTheLoss) {
  const schema::Home home = submit_with_data();
  EXPECT_TRUE(read().data(0).at_risk().starts_with("unknown"));
  write(tables::kHomes.put(volumes::home_key(home), home));
  EXPECT_EQ(read().data(0).place(), "host volume pg on node pi");
  EXPECT_EQ(read().data(0).backup(), "none; backups are not set up");

  set_up_backups();
  schema::BackupRepository row = volumes::repository_of(home);
  row.mutable_latest()->set_time((cluster.loop.wall() + -10min).unix_ns);
  write(tables::kBackupRepositories.put(row.path(), row));
  EXPECT_EQ(read().data(0).at_risk(), "up to 10m1s of writes, with the backup");
  EXPECT_EQ(read().data(0).backup(), "made 10 min ago; never restored");

  row.set_restored_at((cluster.loop.wall() + -72h).unix_ns);
  row.mutable_trial()->set_error("damaged");
  write(tables::kBackupRepositories.put(row.path(), row));
  EXPECT_TRUE(read().data(0).at_risk().starts_with("everything"));
  EXPECT_EQ(read().data(0).backup(), "made 10 min ago; last restored 3 days ago; its last trial restore has failed");
}

TEST_F(Overview, ARestoredStateKnowsOnlyWhatIsObserved) {
  const schema::Home home = submit_with_data();
  write(tables::kHomes.put(volumes::home_key(home), home));
  set_up_backups();
  schema::BackupRepository row = volumes::repository_of(home);
  row.set_error("no room");
  row.set_check_error("no room");
  write(tables::kBackupRepositories.put(row.path(), row));

  mark_restored();
  EXPECT_EQ(read().data(0).backup(), "not known since the cluster's restore");
  EXPECT_EQ(read().data(0).at_risk(), "unknown: see `steppe backup list shop`");

  row.mutable_restore()->set_status(server::kRestoreComplete);
  row.mutable_restore()->mutable_backup()->set_time((cluster.loop.wall() + -10min).unix_ns);
  row.set_restored_at((cluster.loop.wall() + -5min).unix_ns);
  write(tables::kBackupRepositories.put(row.path(), row));
  EXPECT_EQ(read().data(0).backup(), "made 10 min ago; last restored 5 min ago");
  EXPECT_EQ(read().data(0).at_risk(), "up to 10m1s of writes, with the backup");

  row.set_attempted_at(cluster.loop.wall().unix_ns);
  write(tables::kBackupRepositories.put(row.path(), row));
  EXPECT_TRUE(read().data(0).backup().ends_with("the last attempt has failed"));
}

TEST_F(Overview, ARestoredJobIsUpOnceItsNodeIsHeard) {
  submit();
  for (const schema::Allocation& alloc : cluster.allocs("shop")) cluster.report(node, alloc.id(), "running", true);
  mark_restored();
  core.suspects.clear();
  EXPECT_EQ(summary(), "unknown: 0 of 2 running; 2 out of contact");

  for (const bool heard : {false, true}) {
    const server::Suspects::Ready ready[] = {{NodeId::parse(node).value(), "dc1", heard}};
    core.suspects.judge(ready, cluster.loop.now());
    EXPECT_EQ(read().state(), heard ? "up" : "unknown");
  }
}

TEST_F(Overview, BackupsAreDoneWhileAllHaveSucceeded) {
  const schema::Home home = submit_with_data();
  write(tables::kHomes.put(volumes::home_key(home), home));
  set_up_backups();

  for (auto& [path, row] : server::wanted_repositories(cluster.snapshot())) {
    EXPECT_EQ(item(1).command(), "steppe backup run");
    row.mutable_latest()->set_time(cluster.loop.wall().unix_ns);
    write(tables::kBackupRepositories.put(path, row));
  }
  EXPECT_EQ(item(1).state(), "done");
  EXPECT_EQ(checklist_of(cluster.snapshot(), members, cluster.loop.wall() + 24h).items(1).state(), "missing");

  write(tables::kBackupWriter.erase(server::kBackupSettingsRow));
  EXPECT_EQ(item(1).command(), "steppe backup resume");
}

TEST_F(Overview, BackupsNeedTheirSecretOutsideAndAnotherDisk) {
  members.resize(1);
  schema::BackupSettings settings;
  settings.set_on_server_disk(true);
  set_up_backups(settings);
  EXPECT_EQ(item(1).command(), "steppe backup setup -detach");

  settings.set_owner_has_secret(true);
  set_up_backups(settings);
  EXPECT_EQ(item(1).command(), "steppe backup setup TARGET");
  members.resize(3);
  EXPECT_EQ(item(1).command(), "steppe backup run");
}

TEST_F(Overview, AServerCountsWhileItVotes) {
  members.resize(3);
  EXPECT_EQ(item(0).state(), "missing");
  for (server::MemberHealth& member : members) member.voter = true;
  EXPECT_EQ(item(0).state(), "done");
  members[1].unreachable_for = 1min;
  EXPECT_EQ(item(0).detail(), "Only 2 of the 3 servers can vote now.");
}

TEST_F(Overview, ADismissalNeedsAnItemAndAValue) {
  schema::ChecklistRequest request;
  request.set_name("servers");
  EXPECT_TRUE(cluster.failure<Method::kChecklistDismiss>(request).message().contains("set Dismissed"));
  request.set_dismissed(true);
  EXPECT_EQ(cluster.call<Method::kChecklistDismiss>(request).items(0).state(), "dismissed");
  request.set_name("cluster");
  EXPECT_TRUE(cluster.failure<Method::kChecklistDismiss>(request).message().contains("no such item"));
}

TEST_F(Overview, TheFirstVersionOfItsRowsOpens) {
  submit();
  cluster.run_for(1s);
  schema::NotificationTarget target;
  target.set_name("phone");
  write(*core.keyring->seal_item(tables::kNotificationTargets, "phone", target.SerializeAsString(), ""));
  EXPECT_EQ(item(2).command(), "steppe notify test phone");

  std::ifstream file("tests/data/overview-1.tsv");
  for (std::string kind, id, value; file >> kind >> id >> value;)
    write(state::encoded_put(kind, unhex(id).value(), value == "-" ? "" : unhex(value).value()));
  EXPECT_EQ(item(2).state(), "done");
  EXPECT_EQ(item(3).state(), "dismissed");

  const auto admin = endpoint::management_identity("admin"), stranger = endpoint::granted_identity("stranger", {});
  schema::Job version;
  version.set_job_modify_index(7);
  version.set_submit_time(100);
  EXPECT_EQ(origin_of(version, stored(), *admin), "submitted by alice (token 1f0c22ab)");
  version.set_job_modify_index(9);
  EXPECT_EQ(origin_of(version, stored(), *admin), "submitter unknown");
  version.set_submit_time(101);
  EXPECT_EQ(origin_of(version, stored(), *admin), "scaled by the job ops/scaler");
  EXPECT_EQ(origin_of(version, stored(), *stranger), "scaled by a job of another namespace");
}

}  // namespace
}  // namespace steppe::overview
