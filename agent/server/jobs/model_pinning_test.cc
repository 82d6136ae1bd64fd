// tests/integration/jobs/models.sh does the same with a real node, and has the tokens.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/containers.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::server::model_test {

using endpoint::Method;
using testing::HasSubstr;

class Models : public testing::Test, public endpoint::Caller {
 protected:
  Models() {
    cluster.make_keys();
    cluster.server->reach_nodes_by(*this);
    node_id = cluster.add_node();
    node_has("models");
    hub_has('1', 'a');
  }

  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Message>>> call(Method, const endpoint::Message& request,
                                                                       endpoint::CallContext) override {
    asked.emplace_back().CopyFrom(request);
    auto reply = std::make_unique<schema::ModelLookupReply>(answer);
    if (answer.has_pin() && asked.back().artifact().model_pin().commit() == answer.pin().commit())
      reply->mutable_pin()->clear_files();
    co_return std::unique_ptr<endpoint::Message>(std::move(reply));
  }
  io::Task<endpoint::Outcome<std::unique_ptr<endpoint::Stream>>> open(Method, const endpoint::Message&,
                                                                      endpoint::CallContext) override {
    co_return Error(Code::kUnsupported, "no streams");
  }

  void node_has(const std::string& features) {
    schema::NodeRegisterRequest request;
    if (const auto node = cluster.snapshot().node(NodeId::parse(node_id).value()))
      *request.mutable_node() = node->decode();
    (*request.mutable_node()->mutable_attributes())[model::kJobFeaturesAttribute] = features;
    (*request.mutable_node()->mutable_attributes())["driver.mock"] = "1";
    cluster.call<Method::kNodeRegister>(request);
  }
  void hub_has(char commit, char weights) {
    answer.Clear();
    answer.mutable_pin()->set_commit(std::string(40, commit));
    for (const auto& [path, digit] : {std::pair("config.json", 'f'), std::pair("model.bin", weights)}) {
      schema::ModelFile& file = *answer.mutable_pin()->add_files();
      file.set_path(path);
      file.set_digest("sha256:" + std::string(64, digit));
    }
  }
  void hub_is_down() {
    answer.Clear();
    answer.set_failure("the server answered 503");
  }

  static schema::TaskArtifact& artifact_of(schema::Job& job) {
    return *job.mutable_task_groups(0)->mutable_tasks(0)->mutable_artifacts(0);
  }
  static schema::Job job_with(const std::string& source = "hf://acme/tiny", const std::string& type = "service") {
    schema::Job job = test_job("app", 1, type);
    job.mutable_task_groups(0)->mutable_tasks(0)->add_artifacts()->set_getter_source(source);
    return job;
  }
  schema::JobRegisterReply run(const schema::Job& job) {
    schema::JobRegisterReply reply = cluster.call<Method::kJobRegister>(registration(job));
    cluster.settle();
    return reply;
  }
  std::string refusal_of(const schema::Job& job) {
    return cluster.failure<Method::kJobRegister>(registration(job)).message();
  }
  schema::JobPlanReply plan(const schema::Job& job) {
    schema::JobPlanRequest request;
    *request.mutable_job() = job;
    request.set_diff(true);
    return cluster.call<Method::kJobPlan>(request);
  }
  schema::Job stored(const std::string& id = "app") {
    const auto job = cluster.snapshot().job("default", id);
    return job ? job->decode() : job_with();
  }
  // The first digits of the commit and of the weights' digest.
  std::string pinned(const std::string& id = "app") {
    schema::Job job = stored(id);
    const schema::ModelPin& pin = artifact_of(job).model_pin();
    return pin.files_size() == 2 ? std::string{pin.commit()[0], pin.files(1).digest()[7]} : "none";
  }

  TestCluster cluster;
  std::string node_id;
  std::vector<schema::ModelLookupRequest> asked;
  schema::ModelLookupReply answer;
};

TEST_F(Models, ARunFollowsTheRevisionAndARevertDoesNot) {
  run(job_with());
  EXPECT_EQ(pinned(), "1a");
  EXPECT_TRUE(run(job_with()).unchanged());
  const schema::Job first = stored();

  hub_has('2', 'b');
  EXPECT_EQ(run(job_with()).moved_images_size(), 1);
  EXPECT_EQ(pinned(), "2b");
  EXPECT_EQ(model::update_kind(first, stored(), "web"), model::UpdateKind::kDestructive);

  asked.clear();
  schema::JobRevertRequest revert;
  revert.set_job_id("app");
  cluster.call<Method::kJobRevert>(revert);
  EXPECT_EQ(pinned(), "1a");
  EXPECT_TRUE(asked.empty());
}

TEST_F(Models, APlanShowsTheFileThatHasChanged) {
  run(job_with());
  hub_has('2', 'b');
  const schema::TaskDiff task = plan(job_with()).diff().task_groups(0).tasks(0);
  EXPECT_THAT(task.annotations(), testing::ElementsAre("forces create/destroy update"));
  EXPECT_THAT(task.DebugString(), HasSubstr("model.bin"));
  EXPECT_THAT(task.DebugString(), testing::Not(HasSubstr("config.json")));
}

TEST_F(Models, ACommitWithTheSameFilesRestartsNothing) {
  run(job_with());
  const schema::Job first = stored();
  hub_has('2', 'a');
  EXPECT_THAT(plan(job_with()).diff().task_groups(0).tasks(0).annotations(),
              testing::ElementsAre("forces in-place update"));

  run(job_with());
  EXPECT_EQ(pinned(), "2a");
  EXPECT_EQ(model::update_kind(first, stored(), "web"), model::UpdateKind::kInPlace);
}

TEST_F(Models, APinThatComesWithTheJobIsDropped) {
  schema::Job forged = job_with();
  *artifact_of(forged).mutable_model_pin() = answer.pin();
  hub_has('2', 'b');
  schema::JobRegisterRequest request = registration(forged);
  request.set_keep_images(true);
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pinned(), "2b");
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pinned(), "2b");

  artifact_of(forged).set_getter_source("https://example.org/file");
  run(forged);
  EXPECT_EQ(pinned(), "none");
}

TEST_F(Models, KeepImagesKeepsThePinUnlessTheStoredTaskIsRedeployed) {
  run(job_with());
  hub_has('2', 'b');
  schema::JobRegisterRequest request = registration(job_with());
  request.set_keep_images(true);
  request.add_redeploy()->set_group("web");
  request.mutable_redeploy(0)->set_task(stored().task_groups(0).tasks(0).name());
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pinned(), "1a");

  *request.mutable_job() = stored();
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pinned(), "2b");
}

TEST_F(Models, OtherFilesAreLookedUpWhateverTheRequestKeeps) {
  run(job_with());
  hub_has('1', 'b');
  schema::JobRegisterRequest request = registration(job_with("hf://acme/tiny/onnx"));
  request.set_keep_images(true);
  cluster.call<Method::kJobRegister>(request);
  EXPECT_EQ(pinned(), "1b");
}

TEST_F(Models, WithoutTheHubOnlyThePinnedCommitCanBeDeployed) {
  run(job_with());
  hub_is_down();
  const std::string commit(40, '1');
  EXPECT_THAT(refusal_of(job_with()),
              HasSubstr("503. To deploy the files that the job has, name the revision @" + commit));
  EXPECT_THAT(plan(job_with()).warnings(), HasSubstr("was not looked up"));
  EXPECT_THAT(refusal_of(job_with("hf://acme/tiny@v2")), HasSubstr("503"));

  run(job_with("hf://acme/tiny@" + commit));
  EXPECT_EQ(pinned(), "1a");
}

TEST_F(Models, ScalingAndADispatchKeepThePin) {
  schema::Job job = job_with("hf://acme/tiny", "batch");
  run(job);
  job.set_id("parent");
  job.mutable_parameterized_job();
  run(job);
  hub_has('2', 'b');

  schema::JobScaleRequest scale;
  scale.set_job_id("app");
  (*scale.mutable_target())["Group"] = "web";
  scale.set_count(2);
  cluster.call<Method::kJobScale>(scale);
  EXPECT_EQ(stored().task_groups(0).count(), 2);
  EXPECT_EQ(pinned(), "1a");

  schema::JobDispatchRequest dispatch;
  dispatch.set_job_id("parent");
  EXPECT_EQ(pinned(cluster.call<Method::kJobDispatch>(dispatch).dispatched_job_id()), "1a");
}

TEST_F(Models, ANodesAnswerIsChecked) {
  answer.mutable_pin()->mutable_files(0)->set_path("../config.json");
  EXPECT_THAT(refusal_of(job_with()), HasSubstr("a path that is unsafe"));
}

TEST_F(Models, AJobWithoutANodeToAskIsRefused) {
  schema::Job job = job_with();
  job.clear_datacenters();
  job.add_datacenters("elsewhere");
  EXPECT_THAT(refusal_of(job), HasSubstr("a node must ask the Hub"));
}

TEST_F(Models, ANodeThatKnowsNoModelsGetsNoAllocation) {
  node_has("docker,healthcheck,order");
  run(job_with());
  EXPECT_TRUE(cluster.allocs("app").empty());

  node_has("docker,healthcheck,models,order");
  cluster.settle();
  EXPECT_EQ(cluster.allocs("app").size(), 1U);
}

TEST_F(Models, EqualModelsShareALookupAndTheirNumberIsLimited) {
  schema::Job job = job_with();
  schema::Task& task = *job.mutable_task_groups(0)->mutable_tasks(0);
  task.add_artifacts()->set_getter_source("hf://acme/tiny");
  run(job);
  EXPECT_EQ(asked.size(), 1U);

  for (int i = 0; i < 16; ++i) task.add_artifacts()->set_getter_source("hf://acme/other" + std::to_string(i));
  EXPECT_THAT(refusal_of(job), HasSubstr("at most 16 different models"));
}

}  // namespace steppe::server::model_test
