#include "agent/server/content/collection.h"

#include <fstream>

#include "agent/lib/content_names/content_names.h"
#include "agent/server/content/job_check.h"
#include "agent/server/content/listing.h"
#include "agent/server/content/manifests.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"

namespace steppe::content {
namespace {

constexpr const char* kApp = "steppe.internal/app";

// Digests are named by one hexadecimal digit.
std::string digest(char digit) { return "sha256:" + std::string(64, digit); }

class ContentRows : public testing::Test {
 protected:
  ContentRows() { cluster_.make_keys(); }

  io::Task<void> commit(Writes writes) {
    server::ItemBatch batch;
    for (schema::ItemWrite& write : writes) batch.add(std::move(write));
    if (batch.empty()) co_return;
    const auto written = co_await batch.commit(cluster_.server->core());
    EXPECT_TRUE(written.ok());
  }
  void apply(Writes writes) { cluster_.run(commit(std::move(writes))); }

  static schema::ContentBlob file(char digit, std::string_view references = "", std::string repository = kApp) {
    schema::ContentBlob blob;
    blob.set_namespace_("default");
    blob.set_digest(digest(digit));
    blob.set_size(100);
    blob.set_stored_at(digit);
    blob.set_pushed(repository == kApp);
    blob.add_repositories(std::move(repository));
    if (!references.empty()) blob.set_media_type(std::string(kOciManifest));
    for (const char one : references) blob.add_references(digest(one));
    return blob;
  }
  void store(const std::vector<schema::ContentBlob>& blobs) {
    for (const auto& blob : blobs) apply({tables::kContentBlobs.put(blob_key("default", blob.digest()), blob)});
  }
  void tag(const std::string& name, char digit) {
    schema::ContentTag row;
    row.set_namespace_("default");
    row.set_repository(kApp);
    row.set_tag(name);
    row.set_digest(digest(digit));
    apply({tables::kContentTags.put(tag_key("default", kApp, name), row)});
  }
  void run_job(const std::string& image) {
    schema::Job job = server::test_job("web");
    schema::Task& task = *job.mutable_task_groups(0)->mutable_tasks(0);
    task.set_driver("docker");
    task.mutable_config()->clear();
    (*task.mutable_config())["image"].set_text(image);
    cluster_.call<endpoint::Method::kJobRegister>(server::registration(job));
  }
  int remove(const std::string& name, bool force = false) {
    schema::ContentRemoveRequest request;
    request.set_name(name);
    request.set_force(force);
    const auto writes = removal_writes(cluster_.snapshot(), "default", request);
    if (writes.ok()) apply(*writes);
    return writes.ok() ? 200 : writes.error().http_status();
  }
  void collect(int64_t before = 1000) { apply(unneeded_rows(cluster_.snapshot(), WallTime{before})); }
  std::string stored() {
    std::string digits;
    for (const schema::ContentBlob& blob : tables::kContentBlobs.list(cluster_.snapshot()))
      digits += blob.digest().back();
    return digits;
  }

  server::TestCluster cluster_;
};

TEST_F(ContentRows, TagsJobVersionsAndReferrersKeepTheirFiles) {
  schema::ContentBlob signature = file('d', "4");
  signature.set_subject(digest('a'));
  store({file('0'), file('1'), file('2'), file('3'), file('4'), file('a', "01"), file('b', "02"), file('c', "03"),
         signature});
  tag("live", 'a');
  run_job(std::string(kApp) + "@" + digest('b'));
  run_job(std::string(kApp) + ":live");

  collect('c');
  EXPECT_EQ(stored(), "01234abcd") << "what was stored lately keeps its references";
  collect();
  EXPECT_EQ(stored(), "0124abd");
}

TEST_F(ContentRows, ARemovalSparesWhatOthersNeed) {
  store({file('0'), file('1'), file('2'), file('a', "01"), file('b', "02")});
  tag("one", 'a');
  tag("two", 'b');
  tag("again", 'b');
  run_job(std::string(kApp) + "@" + digest('a'));

  EXPECT_EQ(remove(std::string(kApp) + ":two"), 200);
  EXPECT_EQ(stored(), "012ab");
  EXPECT_EQ(remove(std::string(kApp) + ":again"), 200);
  EXPECT_EQ(stored(), "01a");
  EXPECT_EQ(remove(std::string(kApp) + ":again"), 404);

  EXPECT_EQ(remove(std::string(kApp) + "@" + digest('1')), 409);
  EXPECT_EQ(remove(std::string(kApp) + ":one"), 200);
  EXPECT_EQ(items_of(cluster_.snapshot(), "default").at(0).jobs(0), "web");
  EXPECT_EQ(remove(std::string(kApp) + "@" + digest('a'), true), 200);
  EXPECT_EQ(stored(), "");
}

TEST_F(ContentRows, UnneededPullsGoFirst) {
  const std::string outside = "example.org/app";
  store({file('0'), file('1', "", outside), file('2', "1", outside), file('3', "", outside), file('4', "", outside)});
  run_job(outside + "@" + digest('2'));

  apply(excess_pulls(cluster_.snapshot(), 300, Needed::kStay));
  EXPECT_EQ(stored(), "0124");
  apply(excess_pulls(cluster_.snapshot(), 0, Needed::kStay));
  EXPECT_EQ(stored(), "012");
  apply(excess_pulls(cluster_.snapshot(), 0, Needed::kMayGo));
  EXPECT_EQ(stored(), "0");
}

TEST_F(ContentRows, ANodeNeedsOnlyWhatItsJobsName) {
  store({file('0'), file('a', "0")});
  const std::string busy = cluster_.add_node("busy");
  schema::Job job = server::test_job("web");
  schema::ContentBlob upload = file('1');
  upload.set_artifact("app");
  store({upload});
  job.mutable_task_groups(0)->mutable_tasks(0)->add_artifacts()->set_getter_source(
      ArtifactName{digest('1'), "app"}.text());
  cluster_.call<endpoint::Method::kJobRegister>(server::registration(job));
  cluster_.settle();
  const std::string idle = cluster_.add_node("idle");

  const state::Snapshot snapshot = cluster_.snapshot();
  const auto names = [&](const std::string& node, const char* space) {
    return names_for_node(snapshot, *snapshot.node(*NodeId::parse(node)), space);
  };
  EXPECT_EQ(names(busy, "default"), (std::set{ArtifactName{digest('1'), "app"}.text()}));
  EXPECT_TRUE(names(busy, "team").empty());
  EXPECT_TRUE(names(idle, "default").empty());
  EXPECT_FALSE(names_repository(names(busy, "default"), kApp));
}

TEST_F(ContentRows, ANameWithANodesVariableStandsForAllItsTags) {
  store({file('a', "0"), file('b', "0")});
  tag("1-amd64", 'a');
  tag("2-amd64", 'b');
  const std::string name = std::string(kApp) + ":1-${attr.cpu.arch}";
  EXPECT_EQ(digests_named(cluster_.snapshot(), "default", name), Digests{digest('a')});
  EXPECT_TRUE(names_repository({name}, kApp));
  EXPECT_FALSE(names_repository({name}, std::string(kApp) + "2"));
}

TEST_F(ContentRows, AVersionThatLacksFilesIsWarnedOf) {
  const auto warnings = [&](const std::string& image) {
    schema::Job job = server::test_job("web");
    job.set_namespace_("default");
    schema::Task& task = *job.mutable_task_groups(0)->mutable_tasks(0);
    task.set_driver("docker");
    (*task.mutable_config())["image"].set_text(image);
    return warnings_of_missing(cluster_.snapshot(), job).size();
  };
  schema::ContentBlob lost = file('1');
  lost.set_missing(true);
  store({file('0'), lost, file('a', "0"), file('b', "01")});

  EXPECT_EQ(warnings(std::string(kApp) + "@" + digest('a')), 0U);
  EXPECT_EQ(warnings(std::string(kApp) + "@" + digest('b')), 1U) << "a layer is lost";
  EXPECT_EQ(warnings(std::string(kApp) + "@" + digest('c')), 1U) << "it is removed";
  EXPECT_EQ(warnings("example.org/app@" + digest('c')), 0U);
}

TEST_F(ContentRows, VersionOneOfTheRowsOpens) {
  std::ifstream rows("tests/data/content-1/rows.tsv");
  for (std::string kind, id, value; rows >> kind >> id >> value;) apply({state::encoded_put(kind, id, *unhex(value))});

  const state::Snapshot snapshot = cluster_.snapshot();
  const std::vector<schema::ContentItem> items = items_of(snapshot, "default");
  ASSERT_EQ(items.size(), 2U);
  EXPECT_EQ(items[0].name(), "steppe.internal/app:1");
  EXPECT_EQ(items[0].size(), 12U);
  EXPECT_TRUE(items[1].name().ends_with("/hello"));
  EXPECT_EQ(cluster_settings::kKeptPulls.value(snapshot), 5120U);
  EXPECT_FALSE(may_collect(snapshot, WallTime{999}));
  EXPECT_TRUE(may_collect(snapshot, WallTime{1000}));
}

TEST(ContentManifests, OnlyTheSpecificationsTypesAreTaken) {
  const std::string config = R"("config":{"digest":")" + digest('0') + R"(","size":2})";
  const std::string foreign = R"("layers":[{"digest":")" + digest('1') + R"(","urls":["https://a"]}])";
  const auto described = describe_manifest(R"({"schemaVersion":2,)" + config + "," + foreign + "}", "");
  ASSERT_TRUE(described.ok());
  EXPECT_EQ(described->row.media_type(), kOciManifest);
  EXPECT_EQ(described->row.references_size(), 1);

  EXPECT_FALSE(describe_manifest(R"({"schemaVersion":2,)" + config + "}", "text/html").ok());
  EXPECT_FALSE(describe_manifest(R"({"schemaVersion":1,)" + config + "}", "").ok());
  EXPECT_FALSE(describe_manifest(R"({"schemaVersion":2,"manifests":[{"digest":"../x"}]})", "").ok());
  EXPECT_FALSE(describe_manifest("[]", "").ok());
}

}  // namespace
}  // namespace steppe::content
