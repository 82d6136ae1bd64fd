// tests/integration/containers/image_pins.sh does the same with a real node and registry.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/fetch/registry/reference.h"
#include "agent/model/image_pins.h"
#include "agent/model/update_kind.h"
#include "agent/schema/containers.pb.h"
#include "agent/schema/operating.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server::pinning_test {

using endpoint::Method;
using registry::digest_of;
using testing::HasSubstr;

class Pinning : public testing::Test, public endpoint::Caller {
 protected:
  Pinning() {
    cluster.make_keys();
    cluster.server->reach_nodes_by(*this);
    add_docker_node("n");
    set_pinning(true);
    tag_is("one");
  }

  void add_docker_node(const std::string& name) {
    const NodeId id = NodeId::parse(cluster.add_node(name)).value();
    schema::NodeRegisterRequest request;
    *request.mutable_node() = cluster.snapshot().node(id)->decode();
    (*request.mutable_node()->mutable_attributes())["driver.docker"] = "1";
    (*request.mutable_node()->mutable_drivers())["docker"] = request.node().drivers().at("mock");
    cluster.call<Method::kNodeRegister>(request);
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(Method, const endpoint::Message& request,
                                                                       endpoint::CallContext) override {
    asked.emplace_back().CopyFrom(request);
    co_return std::unique_ptr<endpoint::Message>(std::make_unique<schema::TagLookupReply>(answer));
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(Method, const endpoint::Message&,
                                                                      endpoint::CallContext) override {
    co_return Error(Code::kUnsupported, "no streams");
  }

  void set_pinning(bool on) {
    schema::ClusterSettingsRequest request;
    (*request.mutable_values())["pin-images"] = on ? "on" : "off";
    cluster.call<Method::kClusterSetSettings>(request);
  }
  void tag_is(const std::string& build) { answer.set_digest(digest_of(build)); }

  static schema::Task& task_of(schema::Job& job) { return *job.mutable_task_groups(0)->mutable_tasks(0); }
  static schema::Job job_with(const std::string& image) {
    schema::Job job = test_job("app");
    task_of(job).set_driver("docker");
    (*task_of(job).mutable_config())["image"].set_text(image);
    return job;
  }
  schema::JobRegisterReply run(const schema::Job& job) {
    schema::JobRegisterReply reply = cluster.call<Method::kJobRegister>(registration(job));
    cluster.settle();
    return reply;
  }
  void revert(uint64_t version) {
    schema::JobRevertRequest request;
    request.set_job_id("app");
    request.set_job_version(version);
    cluster.call<Method::kJobRevert>(request);
  }
  schema::Job stored() { return cluster.snapshot().job("default", "app")->decode(); }
  schema::ImagePin pin() { return stored().task_groups(0).tasks(0).image_pin(); }

  static io::Task<void> commit(Core& core, ItemBatch batch) {
    const auto done = co_await batch.commit(core);
    EXPECT_TRUE(done.ok());
  }
  void push(const std::string& build) {
    schema::ContentBlob blob;
    blob.set_digest(digest_of(build));
    blob.add_repositories("steppe.internal/app");
    schema::ContentTag tag;
    tag.set_digest(blob.digest());

    ItemBatch batch;
    batch.put(tables::kContentBlobs, content::blob_key("default", blob.digest()), blob);
    batch.put(tables::kContentTags, content::tag_key("default", "steppe.internal/app", "1"), tag);
    cluster.run(commit(cluster.server->core(), std::move(batch)));
  }

  TestCluster cluster;
  schema::TagLookupReply answer;
  std::vector<schema::TagLookupRequest> asked;
};

TEST_F(Pinning, OnlyAMovedTagMakesAVersionAndARevertAsksNobody) {
  EXPECT_FALSE(run(job_with("app")).unchanged());
  const schema::Job first = stored();
  EXPECT_THAT(model::images_of(first), testing::ElementsAre("app@" + digest_of("one")));
  EXPECT_TRUE(run(job_with("app")).unchanged());

  tag_is("two");
  EXPECT_EQ(run(job_with("app")).moved_images_size(), 1);
  EXPECT_EQ(model::update_kind(first, stored(), "web"), model::UpdateKind::kDestructive);

  asked.clear();
  revert(0);
  EXPECT_EQ(pin().digest(), digest_of("one"));
  EXPECT_TRUE(asked.empty());
}

TEST_F(Pinning, ANodeThatTakesNoJobsIsAskedLast) {
  add_docker_node("other");
  std::vector<std::string> ids;
  cluster.snapshot().each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    ids.push_back(node.id().text());
    return true;
  });
  schema::NodeUpdateEligibilityRequest request;
  request.set_node_id(ids.front());
  request.set_eligibility("ineligible");
  cluster.call<Method::kNodeUpdateEligibility>(request);

  run(job_with("app:1"));
  EXPECT_EQ(asked.at(0).node_id(), ids.back());
}

TEST_F(Pinning, ATagThatIsFollowedAndNotFoundMakesNoVersion) {
  run(job_with("app"));
  answer.clear_digest();
  answer.set_failure("no route");
  schema::Job changed = job_with("docker.io/library/app:latest");
  EXPECT_THAT(cluster.failure<Method::kJobRegister>(registration(changed)).message(),
              HasSubstr("was not looked up: no route"));
  EXPECT_EQ(stored().version(), 0U);

  schema::JobPlanRequest plan;
  *plan.mutable_job() = changed;
  EXPECT_THAT(cluster.call<Method::kJobPlan>(plan).warnings(), HasSubstr("was not looked up: no route"));

  (*task_of(changed).mutable_meta())["steppe_pull"] = "missing";
  EXPECT_FALSE(run(changed).unchanged());
  EXPECT_EQ(pin().digest(), digest_of("one"));

  schema::Job forced = job_with("app:3");
  (*task_of(forced).mutable_config())["force_pull"].set_boolean(true);
  EXPECT_THAT(cluster.failure<Method::kJobRegister>(registration(forced)).message(), HasSubstr("was not looked up"));

  schema::Job forged = job_with("app:2");
  *task_of(forged).mutable_image_pin() = pin();
  EXPECT_THAT(run(forged).warnings(), HasSubstr("is not pinned: no route (asked by node "));
  EXPECT_EQ(pin().digest(), "");
}

TEST_F(Pinning, ATaskWithAHomeKeepsWhatItRanUntilItIsRedeployed) {
  schema::Job job = job_with("db:17");
  job.mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true);
  set_pinning(false);
  run(job);
  EXPECT_TRUE(asked.empty());

  set_pinning(true);
  EXPECT_THAT(run(job).warnings(), HasSubstr("no node says which digest it runs"));
  answer.set_running_digest(digest_of("old"));
  EXPECT_THAT(run(job).warnings(), HasSubstr("because it has a home"));
  EXPECT_EQ(pin().digest(), digest_of("old"));

  schema::JobRegisterRequest redeploy = registration(job);
  redeploy.set_keep_images(true);
  redeploy.add_redeploy()->set_group("web");
  EXPECT_EQ(cluster.failure<Method::kJobRegister>(redeploy).code(), Code::kInvalid);
  redeploy.mutable_redeploy(0)->set_task("main");
  cluster.call<Method::kJobRegister>(redeploy);
  EXPECT_EQ(pin().digest(), digest_of("one"));

  revert(0);
  EXPECT_EQ(pin().digest(), digest_of("old"));
}

TEST_F(Pinning, InAProjectATaskWithAHomeHoldsTheImageOfAll) {
  schema::Job job = job_with("app");
  (*job.mutable_meta())["steppe_compose"] = "true";
  (*job.mutable_meta())["steppe_life_cycle"] = "docker";
  schema::TaskGroup worker = job.task_groups(0);
  worker.set_name("worker");
  job.mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true);
  set_pinning(false);
  run(job);

  const auto both_have = [&](const std::string& build) {
    EXPECT_THAT(model::images_of(stored()), testing::ElementsAre("app@" + digest_of(build)));
  };
  tag_is("two");
  *job.add_task_groups() = worker;
  EXPECT_THAT(run(job).warnings(), HasSubstr("compose pull"));
  both_have("one");

  schema::JobRegisterRequest pull = registration(job);
  pull.set_keep_images(true);
  pull.add_redeploy()->set_group("worker");
  pull.mutable_redeploy(0)->set_task("main");
  cluster.call<Method::kJobRegister>(pull);
  both_have("two");

  tag_is("three");
  job.mutable_task_groups(0)->set_name("renamed");
  job.mutable_task_groups(1)->set_name("renamed-too");
  run(job);
  both_have("two");
  (*job.mutable_task_groups(1)->mutable_tasks(0)->mutable_meta())["steppe_pull"] = "always";
  run(job);
  both_have("three");
}

TEST_F(Pinning, ARedeployedTaskTakesTheDigestThatWasPulled) {
  run(job_with("app"));
  tag_is("three");
  asked.clear();

  schema::JobRegisterRequest request = registration(stored());
  task_of(*request.mutable_job()).mutable_image_pin()->set_digest(digest_of("two"));
  request.add_redeploy()->set_group("web");
  request.mutable_redeploy(0)->set_task("main");
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pin().digest(), digest_of("two"));
  EXPECT_TRUE(asked.empty());

  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pin().digest(), digest_of("three"));
}

TEST_F(Pinning, ThePolicyMissingHoldsATaskWithoutAHome) {
  schema::Job job = job_with("app");
  (*task_of(job).mutable_meta())["steppe_pull"] = "missing";
  run(job);
  tag_is("two");
  EXPECT_TRUE(run(job).unchanged());
}

TEST_F(Pinning, ForcePullFollowsTheTagExceptInARevert) {
  schema::Job job = job_with("app");
  (*task_of(job).mutable_config())["force_pull"].set_boolean(true);
  run(job);
  EXPECT_EQ(model::pinned_digest(stored().task_groups(0).tasks(0), "app"), "");

  tag_is("two");
  run(job);
  revert(0);
  EXPECT_EQ(model::pinned_digest(stored().task_groups(0).tasks(0), "app"), digest_of("one"));
}

TEST_F(Pinning, OnlyVariablesOfTheJobItselfAreReplaced) {
  schema::Job job = job_with("app:${VERSION}");
  (*job.mutable_meta())["build"] = "7";
  (*task_of(job).mutable_env())["VERSION"] = "v${NOMAD_META_BUILD}";
  auto& auth = *(*task_of(job).mutable_config())["auth"].mutable_object()->mutable_fields();
  auth["password"].set_text("${FROM_TEMPLATE}");
  run(job);
  EXPECT_EQ(pin().image(), "app:v7");
  EXPECT_EQ(model::pinned_digest(stored().task_groups(0).tasks(0), "app:v8"), "");
  EXPECT_TRUE(asked.at(0).with_alloc_credentials());
  EXPECT_TRUE(asked.at(0).task().config().at("auth").object().fields().empty());

  EXPECT_THAT(run(job_with("app:${attr.cpu.arch}")).warnings(), HasSubstr("depends on the node"));
  EXPECT_EQ(asked.size(), 1U);
}

TEST_F(Pinning, APushedImageIsPinnedWithoutANodeWhateverTheSetting) {
  run(job_with("app"));
  set_pinning(false);
  EXPECT_THAT(run(job_with("app")).warnings(), HasSubstr("loses its digest"));

  asked.clear();
  for (const std::string& absent : {std::string("steppe.internal/app:1"), "steppe.internal/app@" + digest_of("one")}) {
    EXPECT_THAT(cluster.failure<Method::kJobRegister>(registration(job_with(absent))).message(),
                HasSubstr("`steppe container image push` or `docker push` stores it"));
  }
  push("pushed");
  run(job_with("steppe.internal/app:1"));
  EXPECT_EQ(pin().digest(), digest_of("pushed"));
  EXPECT_TRUE(asked.empty());
}

}  // namespace steppe::server::pinning_test
