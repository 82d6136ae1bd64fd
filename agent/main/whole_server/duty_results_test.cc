#include "agent/main/whole_server/test_played_cluster.h"
#include "agent/monitoring/conditions/monitor.h"
#include "agent/server/content/rows.h"
#include "agent/state/settings/cluster_settings.h"

namespace steppe::agent {
namespace {

using namespace std::chrono_literals;

constexpr int kSites = 6;

// What the duties have derived, with a line for each fact. A row's index shows whether it was written again.
std::string derived_facts(PlayedCluster& cluster) {
  const conditions::Tracker& tracker = cluster.monitor().tracker();
  conditions::ConditionMap found = tracker.active();
  found.insert(tracker.pending().begin(), tracker.pending().end());
  std::string facts;
  for (const auto& [id, condition] : found) {
    // That one tells of the evaluations which a new leader adds.
    if (condition.kind() != conditions::kInstancesMissing.name) facts += std::format("{} {}\n", id, condition.cause());
  }

  const state::Snapshot snapshot = cluster.snapshot();
  for (const std::string_view table : std::initializer_list<std::string_view>{
           tables::kIngressRoutes, tables::kVariables, tables::kJobDevices, tables::kDeviceVersions, tables::kHomes,
           tables::kStandbys, tables::kSessions}) {
    state::each_item_below(snapshot, table, "", [&](const state::ItemView& row) {
      facts += std::format("{} {} at {}\n", table, row.id(), row.modify_index());
      return true;
    });
  }
  for (const schema::BackupRepository& row : tables::kBackupRepositories.list(snapshot))
    facts += std::format("repository {}\n", row.path());
  return facts;
}

void expect_all_backups_tried(const state::Snapshot& snapshot) {
  if (!snapshot.item(tables::kBackupSettings, server::kBackupSettingsRow)) return;

  for (const auto& [path, wanted] : server::wanted_repositories(snapshot)) {
    const auto row = tables::kBackupRepositories.find(snapshot, path);
    ASSERT_TRUE(row) << path;
    if (server::why_no_backup(snapshot, *row).empty())
      EXPECT_TRUE(row->attempted_at() != 0 && row->requested_at() == 0) << path;
  }
}

void expect_conditions_stored(PlayedCluster& cluster) {
  const auto are_stored = [&] {
    return std::ranges::equal(tables::kConditions.list(cluster.snapshot()), cluster.monitor().tracker().active(), {},
                              &schema::Condition::id, &conditions::ConditionMap::value_type::first);
  };
  // A write may be on its way.
  for (int i = 0; i < 10 && !are_stored(); ++i) cluster.run_for(30ms);
  EXPECT_TRUE(are_stored());
}

void change_content(PlayedCluster& cluster, int site, Rng& rng) {
  schema::ContentBlob blob = cluster.blob_of(site);
  blob.set_artifact("file");
  blob.set_pushed(true);
  blob.set_missing(true);
  const std::string key = content::blob_key(blob.namespace_(), blob.digest());
  cluster.write({rng.below(2) == 0 ? tables::kContentBlobs.put(key, blob) : tables::kContentBlobs.erase(key)});
}

void change_settings(PlayedCluster& cluster, Rng& rng) {
  schema::CatalogSettings ports;
  ports.set_private_ports(rng.below(3) != 0);
  const std::string_view ports_row = cluster_settings::kPrivatePorts.field.row;

  switch (rng.below(10)) {
    case 0: return cluster.write({tables::kCatalogSettings.put(ports_row, ports)});
    case 1: return cluster.write({tables::kCatalogSettings.erase(ports_row)});
    case 2: return cluster.write({tables::kBackupWriter.erase(server::kBackupSettingsRow)});
    case 3: return cluster.write({tables::kBackupSettings.erase(server::kBackupSettingsRow)});
    case 4: return cluster.purge_job({"steppe", "ingress"});
    case 5:
    case 6: return cluster.submit_empty_job({"steppe", "ingress"});
    default: return cluster.set_up_backups();
  }
}

void ask_for_backup_while_down(PlayedCluster& cluster, int site) {
  cluster.set_node_status(site, "down");
  cluster.ask_for_backup(site);
  cluster.run_for(6s);
  cluster.set_node_status(site, "ready");
}

// The duty also looks at each home every ten seconds, which would hide a missed change.
void expect_standby_request_served(PlayedCluster& cluster, int site) {
  cluster.ask_for_standby(site);
  cluster.run_for(1s);
  for (const schema::Standby& row : tables::kStandbys.list(cluster.snapshot()))
    EXPECT_EQ(row.served_requests(), row.requests());
}

void make_random_change(PlayedCluster& cluster, Rng& rng) {
  const auto one_of = [&](std::vector<std::string> texts) { return texts[rng.below(texts.size())]; };
  const int site = static_cast<int>(rng.below(kSites));
  const state::JobName job = PlayedCluster::job_name(site);
  if (!cluster.snapshot().node(*NodeId::parse(PlayedCluster::node_id(site)))) return cluster.add_site(site);
  if (!cluster.snapshot().job(job.space, job.id)) return cluster.submit(site, {});

  switch (rng.below(18)) {
    case 0: return cluster.submit(site, {{"steppe_verdict", one_of({"device", "job"})}});
    case 1: return cluster.submit(site, {{"steppe_backup", "off"}});
    case 2: return cluster.purge_job(job);
    case 3: return cluster.purge_node(site);
    case 4: return cluster.register_node(site, one_of({"10.1.0.2", "10.1.0.3"}));
    case 5: return cluster.set_node_status(site, "down");
    case 6: return cluster.set_node_status(site, "ready");
    case 7: return cluster.put_home(site);
    case 8: return cluster.erase_home(site);
    case 9: return ask_for_backup_while_down(cluster, site);
    case 10: return expect_standby_request_served(cluster, site);
    case 11: return cluster.put_session(site);
    case 12: return change_content(cluster, site, rng);
    case 13: return change_settings(cluster, rng);
    default: break;
  }

  const std::string name = one_of({"web", "db"});
  const std::string tag = one_of({"", "urlprefix-a.test/", "urlprefix-b.test/"});
  cluster.report_service(site, name, tag, one_of({"passing", "passing", "critical"}));
}

// It ends before the looks that some duties take once a minute, which would hide a missed change.
void let_duties_finish(PlayedCluster& cluster) {
  for (int i = 0; i < 3; ++i) {
    cluster.run_for(1s);
    for (int site = 0; site < kSites; ++site) cluster.run_allocs(site);
  }
  cluster.run_for(30s);
}

TEST(DutyResults, AFullPassFindsNothingThatTheChangesHaveMissed) {
  constexpr int kSeeds = 6, kRounds = 10, kChangesPerRound = 4;
  std::string seen;

  for (int seed = 1; seed <= kSeeds; ++seed) {
    SeededRng rng(seed);
    PlayedCluster cluster(seed);
    for (int site = 0; site < kSites; ++site) {
      cluster.add_site(site);
      cluster.report_service(site, std::format("web{}", site), std::format("urlprefix-{}.test/", site % 2), "passing");
    }

    for (int round = 0; round < kRounds; ++round) {
      SCOPED_TRACE(std::format("seed {}, round {}", seed, round));
      for (int i = 0; i < kChangesPerRound; ++i) {
        make_random_change(cluster, rng);
        cluster.run_for(std::chrono::milliseconds(rng.below(2) * rng.below(2000)));
      }
      let_duties_finish(cluster);
      expect_all_backups_tried(cluster.snapshot());
      expect_conditions_stored(cluster);

      // The full passes must find the same allocations.
      const std::string incremental = derived_facts(cluster);
      cluster.pause_scheduler();
      cluster.restart();
      cluster.run_for(3s);
      EXPECT_EQ(incremental, derived_facts(cluster));

      cluster.resume_scheduler();
      cluster.run_for(6s);
      seen += incremental;
    }
  }

  for (const char* fact :
       {"ingress_routes ", "job_device ", "standby ", "repository homes/", "offer the service", "content-missing"})
    EXPECT_TRUE(seen.contains(fact)) << fact;
}

}  // namespace
}  // namespace steppe::agent
