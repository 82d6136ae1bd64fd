#include "agent/main/whole_server/test_played_cluster.h"
#include "agent/schema/conditions.pb.h"
#include "agent/schema/enrollment.pb.h"
#include "agent/schema/rows_read.h"
#include "agent/schema/volumes.pb.h"
#include "agent/server/content/rows.h"
#include "agent/volumes/rows.h"

namespace steppe::agent {
namespace {

using namespace std::chrono_literals;

constexpr int kFewSites = 20, kManySites = 10 * kFewSites;
// Passes may gather changes differently. One scan of one table adds twice as much.
constexpr uint64_t kRowsOfNoise = (kManySites - kFewSites) / 2;
constexpr std::string_view kWholeServer = "the whole server";

using RowCounts = std::map<std::string_view, uint64_t>;  // by duty

struct OneChange {
  std::string_view name;
  void (*make)(PlayedCluster& cluster);
};

void put_other_rows(PlayedCluster& cluster, int site) {
  const state::JobName job = PlayedCluster::job_name(site);
  const schema::ContentBlob blob = cluster.blob_of(site);
  schema::CertificateExpiry certificate;
  certificate.set_warn_from(INT64_MAX);

  cluster.write({tables::kContentBlobs.put(content::blob_key(job.space, blob.digest()), blob),
                 tables::kCertificateExpiries.put(PlayedCluster::node_id(site), certificate),
                 tables::kJobRestarts.put(job.space + "/" + job.id, {}),
                 tables::kCsiVolumes.put(volumes::key_of({job.space, job.id}), {})});
  cluster.put_session(site);
}

constexpr OneChange kChanges[] = {
    {"nothing", [](PlayedCluster&) {}},
    {"a job without allocations", [](PlayedCluster& c) { c.submit_empty_job({"default", "new"}); }},
    {"a new version", [](PlayedCluster& c) { c.submit(1, {{"steppe_verdict", "device"}, {"new", "1"}}); }},
    {"an allocation's report", [](PlayedCluster& c) { c.fail_alloc(0); }},
    {"a condition that ends", [](PlayedCluster& c) { c.report_service(2, "job2", "", "passing"); }},
    {"a shared name", [](PlayedCluster& c) { c.report_service(3, "job4", "", "passing"); }},
    {"a route", [](PlayedCluster& c) { c.report_service(5, "job5", "urlprefix-a.test/", "passing"); }},
    {"a node's address", [](PlayedCluster& c) { c.register_node(5, "10.1.0.2"); }},
    {"a node that is down", [](PlayedCluster& c) { c.set_node_status(6, "down"); }},
    {"a new node", [](PlayedCluster& c) { c.register_node(kManySites, "10.1.0.3"); }},
    {"a home", [](PlayedCluster& c) { c.put_home(7); }},
    {"a request for a standby copy", [](PlayedCluster& c) { c.ask_for_standby(8); }},
    {"a request for a backup", [](PlayedCluster& c) { c.ask_for_backup(9); }},
    {"a blob, certificate, restart, volume and session", [](PlayedCluster& c) { put_other_rows(c, 10); }},
    {"a purged job", [](PlayedCluster& c) { c.purge_job(PlayedCluster::job_name(11)); }},
    {"a purged node", [](PlayedCluster& c) { c.purge_node(12); }},
};

RowCounts rows_so_far(PlayedCluster& cluster) {
  RowCounts counts{{kWholeServer, schema::rows_read}};
  for (const server::LeaderDuties::Totals& duty : cluster.core().duties.totals()) counts[duty.name] = duty.rows_read;
  return counts;
}

// Rounds that no change causes, such as the sweeper's, come at multiples of ten seconds after the start of a term, or
// two seconds later. Each change is counted between two of them.
std::vector<RowCounts> rows_for_each_change(int sites) {
  PlayedCluster cluster(1);
  for (int site = 0; site < sites; ++site) {
    cluster.add_site(site);
    cluster.report_service(site, PlayedCluster::job_name(site).id, "", "critical");
    put_other_rows(cluster, site);
  }
  cluster.run_for(20s);
  for (const std::string_view table : {tables::kServices.name(), tables::kJobDevices.name(),
                                       tables::kBackupRepositories.name(), tables::kConditions.name()}) {
    int rows = 0;
    state::each_item_below(cluster.snapshot(), table, "", [&](const state::ItemView&) { return ++rows < sites; });
    EXPECT_EQ(rows, sites) << table;
  }

  // The scheduler is no duty, and its work grows with the nodes that it chooses from.
  cluster.pause_scheduler();
  cluster.restart();
  MonoTime round = cluster.core().loop.now() + 10s;
  std::vector<RowCounts> all;
  for (const OneChange& change : kChanges) {
    round = round + 10s;
    cluster.run_for(round + 3s - cluster.core().loop.now());
    RowCounts before = rows_so_far(cluster);

    change.make(cluster);
    cluster.run_for(6s);
    for (auto& [duty, rows] : all.emplace_back(rows_so_far(cluster))) rows -= before[duty];
  }
  return all;
}

TEST(DutyCost, OneChangeReadsNoMoreRowsInAClusterOfTenTimesTheSize) {
  std::vector<RowCounts> few = rows_for_each_change(kFewSites);
  const std::vector<RowCounts> many = rows_for_each_change(kManySites);

  for (size_t i = 0; i < std::size(kChanges); ++i) {
    for (const auto& [duty, rows] : many[i]) {
      EXPECT_LE(rows, few[i][duty] + kRowsOfNoise) << duty << ", after " << kChanges[i].name;
    }
  }
}

// The planted scan: an intention may concern any job, so all are examined.
TEST(DutyCost, TheCountShowsAScan) {
  PlayedCluster cluster(1);
  for (int site = 0; site < kFewSites; ++site) cluster.add_site(site);
  cluster.run_for(10s);
  const auto rows_after = [&](schema::ItemWrite row) {
    const uint64_t before = rows_so_far(cluster).at("conditions");
    cluster.write({std::move(row)});
    cluster.run_for(3s);
    return rows_so_far(cluster).at("conditions") - before;
  };

  const uint64_t of_one_job = rows_after(tables::kJobRestarts.put("default/job0", {}));
  EXPECT_GT(rows_after(state::encoded_put(tables::kIntentions, "a/b", "")), of_one_job + kRowsOfNoise);
}

}  // namespace
}  // namespace steppe::agent
