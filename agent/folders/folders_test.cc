#include <gmock/gmock.h>

#include <fstream>
#include <sstream>

#include "agent/folders/folder_endpoint.h"
#include "agent/folders/job_judgement.h"
#include "agent/folders/object_rights.h"
#include "agent/folders/record.h"
#include "agent/model/pinned_image.h"
#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/codec.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::folders {
namespace {

using namespace std::chrono_literals;
using endpoint::Capability;
using testing::ElementsAre;
using testing::HasSubstr;

schema::FolderKey key_of(const std::string& kind, const std::string& space, const std::string& name) {
  schema::FolderKey key;
  key.set_kind(kind);
  key.set_namespace_(space);
  key.set_name(name);
  return key;
}

// The job "web" of a commit.
schema::FolderObject web_at(const std::string& commit, const std::string& type = "service") {
  schema::FolderObject object;
  *object.mutable_key() = key_of("job", "default", "web");
  *object.mutable_job() = server::test_job("web", 1, type);
  (*object.mutable_inputs())["files"] = commit;

  schema::TaskGroup& group = *object.mutable_job()->mutable_task_groups(0);
  (*group.mutable_tasks(0)->mutable_env())["COMMIT"] = commit;
  if (type != "service") return object;

  group.mutable_update()->set_auto_revert(true);
  group.mutable_update()->set_progress_deadline(0);
  return object;
}

class Folders : public conditions::WatchedCluster {
 protected:
  Folders() {
    methods.add_methods(*cluster.dispatcher);
    options.set_folder("site");
    options.set_records_outcomes(true);
  }

  template <Method M>
  schema::FolderVerdict ask(const schema::FolderObject& object) {
    schema::FolderRequest request = options;
    *request.add_objects() = object;
    const schema::FolderReply reply = cluster.call<M>(request);
    return reply.verdicts().empty() ? schema::FolderVerdict() : *reply.verdicts().rbegin();
  }
  schema::FolderVerdict plan(const schema::FolderObject& object) { return ask<Method::kFolderPlan>(object); }
  schema::FolderVerdict look(const schema::FolderObject& object) { return ask<Method::kFolderWait>(object); }

  schema::FolderVerdict tell(schema::FolderObject object, const std::string& action) {
    object.set_index(plan(object).index());
    object.set_action(action);
    const schema::FolderVerdict verdict = ask<Method::kFolderApply>(object);
    cluster.settle();
    return verdict;
  }

  // The node starts what is new.
  void start(bool is_healthy, const std::string& status = "running") {
    for (const schema::Allocation& alloc : cluster.allocs("web")) {
      if (alloc.desired_status() != "run" && alloc.client_status() == "running")
        cluster.report(node, alloc.id(), "complete");
      if (alloc.client_status() == "pending") cluster.report(node, alloc.id(), status, is_healthy);
    }
    pass(3s);
    cluster.settle();
  }

  void deploy(const schema::FolderObject& object) {
    ASSERT_EQ(tell(object, "submit").state(), "submitted");
    start(true);
    ASSERT_EQ(look(object).state(), "settled");
  }

  void store_variable(const std::string& space, const std::string& path, schema::Variable variable) {
    schema::VariableWriteRequest request;
    request.mutable_write()->set_namespace_(space);
    request.set_variable_path(path);
    *request.mutable_variable() = std::move(variable);
    cluster.call<Method::kVariablesApply>(request);
  }

  uint64_t version() { return cluster.snapshot().job("default", "web")->version(); }
  schema::FolderEntry entry() {
    return entry_of(cluster.snapshot(), options.folder(), key_of("job", "default", "web"));
  }

  FolderEndpoint methods{cluster.server->core(), monitor, *cluster.dispatcher};
  schema::FolderRequest options;
};

TEST_F(Folders, AnAppliedJobIsTheSameAndNeedsNoWrite) {
  EXPECT_EQ(plan(web_at("a")).state(), "new");
  tell(web_at("a"), "submit");
  EXPECT_EQ(look(web_at("a")).state(), "waiting");
  start(true);

  const uint64_t index = cluster.snapshot().item_index(tables::kFolderEntries);
  EXPECT_EQ(plan(web_at("a")).state(), "same");
  EXPECT_TRUE(plan(web_at("a")).is_recorded());
  EXPECT_EQ(look(web_at("a")).state(), "settled");
  EXPECT_EQ(cluster.snapshot().item_index(tables::kFolderEntries), index);
  EXPECT_EQ(plan(web_at("b")).state(), "changed");
}

TEST_F(Folders, AProjectsJobIsWarnedOfWhateverTypeItNames) {
  schema::FolderObject object = web_at("a");
  (*object.mutable_job()->mutable_meta())["steppe_compose"] = "true";
  deploy(object);

  object.mutable_job()->clear_type();
  (*object.mutable_inputs())["files"] = "b";
  schema::Service& service = *object.mutable_job()->mutable_task_groups(0)->add_services();
  service.set_name("web");
  service.set_provider("nomad");
  EXPECT_THAT(plan(object).notes(), testing::Contains(HasSubstr("shutdown_delay")));

  object.mutable_job()->set_type("system");
  EXPECT_THAT(plan(object).notes(), testing::Contains(HasSubstr("shutdown_delay")));
}

TEST_F(Folders, ARevertedVersionStaysFailedUntilItsInputsChangeOrTheOwnerAsks) {
  deploy(web_at("good"));
  tell(web_at("bad"), "submit");
  start(false);
  start(true);
  ASSERT_EQ(version(), 2U);

  EXPECT_EQ(plan(web_at("bad")).state(), "failed");
  EXPECT_THAT(look(web_at("bad")).reason(), HasSubstr("version 1 has failed, and was reverted"));
  EXPECT_THAT(entry().failure(), HasSubstr("was reverted"));

  // A correction by hand does not bring the bad version back.
  submit(web_at("by hand").job());
  EXPECT_EQ(plan(web_at("bad")).state(), "failed");
  EXPECT_EQ(plan(web_at("fixed")).state(), "changed");
  options.set_retry(true);
  EXPECT_EQ(plan(web_at("bad")).state(), "changed");
}

TEST_F(Folders, ARetryOfAFailedVersionThatWasNotRevertedIsANewVersion) {
  tell(web_at("bad"), "submit");
  start(false, "failed");
  EXPECT_EQ(look(web_at("bad")).state(), "failed");
  EXPECT_EQ(plan(web_at("bad")).state(), "same");

  options.set_retry(true);
  EXPECT_EQ(plan(web_at("bad")).state(), "changed");
  tell(web_at("bad"), "submit");
  EXPECT_EQ(version(), 1U);
  EXPECT_EQ(entry().failure(), "");
}

TEST_F(Folders, AnOwnersRevertStaysAndAnotherChangeByHandIsDriftEachTime) {
  deploy(web_at("a"));
  deploy(web_at("b"));
  for (int round = 0; round < 2; ++round) {
    submit(web_at("by hand").job());
    start(true);
    EXPECT_EQ(plan(web_at("b")).state(), "changed") << round;
    deploy(web_at("b"));
  }

  submit(web_at("a").job());
  EXPECT_THAT(plan(web_at("b")).reason(), HasSubstr("was reverted"));
}

TEST_F(Folders, AJobWithRandomValuesIsComparedByItsInputs) {
  deploy(web_at("a"));
  schema::FolderObject again = web_at("another value");
  *again.mutable_inputs() = web_at("a").inputs();
  EXPECT_EQ(plan(again).state(), "changed");
  again.set_varies(true);
  EXPECT_EQ(plan(again).state(), "same");

  submit(web_at("by hand").job());
  EXPECT_EQ(plan(again).state(), "changed");
}

TEST_F(Folders, ChangedSourcesAreBuiltAndOthersAreNot) {
  schema::FolderObject object = web_at("a");
  (*object.mutable_inputs())["build api"] = "1";
  (*object.mutable_inputs())["build web"] = "1";
  deploy(object);
  EXPECT_EQ(plan(object).state(), "same");

  (*object.mutable_inputs())["build web"] = "2";
  EXPECT_EQ(plan(object).state(), "changed");
  EXPECT_THAT(plan(object).changed_inputs(), ElementsAre("build web"));
}

// The leader's log fails after each of a submission's entries in turn.
TEST_F(Folders, AVersionThatFailsAfterTheLeadersDeathIsKnown) {
  deploy(web_at("good"));
  for (size_t entries = 0; entries < 3; ++entries) {
    schema::FolderObject bad = web_at("bad " + std::to_string(entries));
    const uint64_t before = version();
    bad.set_index(plan(bad).index());
    bad.set_action("submit");
    cluster.log.room = cluster.log.entries.size() + entries;
    EXPECT_EQ(ask<Method::kFolderApply>(bad).state(), "refused");
    cluster.log.room = SIZE_MAX;
    elect_again();
    pass(5s);
    cluster.settle();

    const bool was_registered = version() != before;
    EXPECT_EQ(was_registered, entries == 2);
    start(false);
    start(true);
    EXPECT_EQ(plan(bad).state(), was_registered ? "failed" : "changed") << entries;
  }
}

TEST_F(Folders, AJobThatChangedSinceThePlanIsNotSubmitted) {
  schema::FolderObject object = web_at("a");
  object.set_action("submit");
  submit(web_at("theirs").job());
  EXPECT_THAT(ask<Method::kFolderApply>(object).reason(), HasSubstr("changed in the cluster"));
  EXPECT_FALSE(entry().made());
}

TEST_F(Folders, AJobIsJudgedWithTheNamespaceAndPoolThatComeWithIt) {
  schema::FolderObject object = web_at("a");
  object.mutable_key()->set_namespace_("shop");
  object.mutable_job()->set_node_pool("gpu");
  EXPECT_THAT(plan(object).reason(), HasSubstr("nonexistent namespace"));

  *options.add_objects()->mutable_key() = key_of("namespace", "", "shop");
  *options.add_objects()->mutable_key() = key_of("node pool", "", "gpu");
  options.mutable_objects(1)->mutable_pool()->set_name("gpu");
  EXPECT_EQ(plan(object).state(), "new");

  options.mutable_objects(0)->mutable_space()->mutable_capabilities()->add_enabled_task_drivers("java");
  EXPECT_THAT(plan(object).reason(), HasSubstr("is not allowed in namespace"));
  EXPECT_FALSE(cluster.snapshot().node_pool("gpu"));
}

TEST_F(Folders, AVersionThatCouldNotStartIsNamed) {
  schema::FolderObject large = web_at("b");
  large.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->mutable_resources()->set_memory_mb(1 << 24);
  EXPECT_THAT(plan(large).obstacles(), testing::IsEmpty());
  deploy(web_at("a"));
  EXPECT_THAT(plan(large).obstacles(), ElementsAre(HasSubstr("memory")));

  schema::Variable variable;
  (*variable.mutable_items())["password"] = "x";
  store_variable("default", "nomad/jobs/web", variable);
  schema::FolderObject misspelt = web_at("c");
  schema::Task& task = *misspelt.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
  ASSERT_TRUE(
      schema::read_json(R"({"Name": "db", "Provider": "nomad", "Path": "nomad/jobs/web"})", task.add_secrets()).ok());
  (*task.mutable_env())["A"] = "${secret.db.password}${secret.db.pasword}";
  const schema::FolderVerdict verdict = plan(misspelt);
  ASSERT_EQ(verdict.missing_size(), 1);
  EXPECT_EQ(verdict.missing(0).item(), "pasword");
}

TEST_F(Folders, AJobThatMovesBecomesTheOtherFolders) {
  deploy(web_at("a"));
  options.set_folder("other");
  tell(web_at("a"), "keep");
  EXPECT_FALSE(entry().made());

  options.set_folder("site");
  EXPECT_TRUE(cluster.call<Method::kFolderPlan>(options).record(0).is_shared());
  tell(web_at("a"), "forget");
  options.set_folder("other");
  EXPECT_TRUE(entry().made());
  EXPECT_FALSE(cluster.call<Method::kFolderPlan>(options).record(0).is_shared());
}

TEST_F(Folders, AJobThatSomebodyElseRegisteredAgainIsNotTheFolders) {
  deploy(web_at("a"));
  schema::JobDeregisterRequest purge;
  purge.set_job_id("web");
  purge.set_purge(true);
  cluster.call<Method::kJobDeregister>(purge);
  submit(web_at("a").job());

  EXPECT_FALSE(plan(web_at("a")).is_recorded());
  tell(web_at("a"), "keep");
  EXPECT_FALSE(entry().made());
}

TEST_F(Folders, ARedeployedDigestStaysUntilTheFileNamesAnotherImage) {
  const auto with_image = [](const std::string& image) {
    schema::FolderObject object = web_at(image);
    schema::Task& task = *object.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
    task.clear_env();
    task.clear_config();
    task.set_driver("docker");
    (*task.mutable_config())["image"].set_text(image);
    return object;
  };
  schema::Job stored = with_image("app").job();
  model::pin_image(*stored.mutable_task_groups(0)->mutable_tasks(0), "sha256:" + std::string(64, '2'), "");
  submit(stored);

  EXPECT_EQ(plan(with_image("app")).state(), "same");
  EXPECT_EQ(plan(with_image("app:2")).state(), "changed");
}

TEST_F(Folders, RecordsInVariablesAreMigratedOnce) {
  std::stringstream text;
  text << std::ifstream("tests/data/folder-record-1.json").rdbuf();
  schema::Variable page;
  ASSERT_TRUE(schema::read_json(text.str(), &page).ok());
  store_variable("default", "steppe/folders/site/0", page);

  const schema::FolderReply reply = cluster.call<Method::kFolderPlan>(options);
  ASSERT_EQ(reply.record_size(), 3);
  EXPECT_EQ(reply.record(1).key().name(), "web/eu");
  EXPECT_TRUE(reply.record(1).made());
  EXPECT_EQ(reply.record(1).created_at(), 41U);
  EXPECT_EQ(reply.record(1).doubted_in(), "default");
  EXPECT_EQ(reply.record(0).doubted_in(), "");

  // A batch job that has run and was collected does not run again.
  schema::FolderObject once = web_at("5fb8c2e1", "batch");
  once.mutable_key()->set_name("migrate");
  (*once.mutable_inputs())["job"] = "new in this release";
  EXPECT_EQ(plan(once).state(), "same");
  tell(once, "forget");
  EXPECT_EQ(plan(once).state(), "new");
}

TEST(FolderEntries, TheFirstFormatOpens) {
  std::string text;
  std::ifstream("tests/data/folder-entry-1") >> text;
  schema::FolderEntry entry;
  ASSERT_TRUE(entry.ParseFromString(unhex(text).value()));

  EXPECT_EQ(entry_id(entry.folder(), entry.key()), std::string("site\0job\0shop\0web", 17));
  EXPECT_EQ(
      schema::write_json(entry),
      R"({"Folder":"site","Key":{"Kind":"job","Namespace":"shop","Name":"web"},"Made":true,"CreatedAt":41,)"
      R"("PrunedAt":50,"DoubtedIn":"ops","Inputs":{"files":"f"},"Version":3,"Spec":"s","Counts":{"g":2},)"
      R"("IsIntent":true,"RunsOnce":true,"IsProject":true,"EarlierSpecs":["e"],"Failure":"x","LacksFiles":true})");
}

TEST(FolderRights, AnEntryHasTheRightsOfItsObject) {
  const auto team = endpoint::granted_identity("team", {{"shop", {Capability::kReadJob, Capability::kSubmitJob}}});
  EXPECT_TRUE(lacks_to_write(*team, key_of("job", "shop", "web")).empty());
  EXPECT_TRUE(may_see(*team, key_of("namespace", "", "shop")));

  for (const schema::FolderKey& key :
       {key_of("job", "default", "web"), key_of("policy", "", "shop"), key_of("policy", "shop", "shop"),
        key_of("settings", "", ""), key_of("new", "", "")}) {
    EXPECT_FALSE(may_see(*team, key)) << key.kind();
    EXPECT_FALSE(lacks_to_write(*team, key).empty()) << key.kind();
  }
}

TEST(ScaledCounts, StayUntilTheFileChangesThem) {
  schema::ScalingEventList events;
  EXPECT_FALSE(keeps_scaled_count(events, 5, 2, 2));

  schema::ScalingEvent& event = *events.add_items();
  event.set_previous_count(2);
  event.set_count(5);
  EXPECT_TRUE(keeps_scaled_count(events, 5, 2, 2));
  EXPECT_TRUE(keeps_scaled_count(events, 5, 2, std::nullopt));
  EXPECT_FALSE(keeps_scaled_count(events, 5, 3, 2));
  EXPECT_FALSE(keeps_scaled_count(events, 5, 3, std::nullopt));
  EXPECT_FALSE(keeps_scaled_count(events, 4, 2, std::nullopt));  // after a later `job run`
}

}  // namespace
}  // namespace steppe::folders
