#include "agent/server/jobs/one_off_jobs.h"

#include <gtest/gtest.h>

#include "agent/model/groups/one_off_job.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/server/test_cluster.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Method;

class OneOffJobs : public testing::Test {
 protected:
  OneOffJobs() {
    cluster_.make_keys();
    for (const char* name : {"a", "b", "c"}) cluster_.add_node(name);
    (*project_.mutable_meta())[job_settings::kCompose.key] = "true";
    submit(project_);
  }

  void submit(const schema::Job& job) {
    cluster_.call<Method::kJobRegister>(registration(job));
    cluster_.settle();
  }

  std::string refusal_of(const schema::Job& job) {
    return std::string(cluster_.failure<Method::kJobRegister>(registration(job)).message());
  }

  void stop(const std::string& id) {
    schema::JobDeregisterRequest request;
    request.set_job_id(id);
    cluster_.call<Method::kJobDeregister>(request);
    cluster_.settle();
  }

  static schema::Job one_off(const std::string& name, schema::Job job) {
    job.mutable_task_groups(0)->set_name(name);
    (*job.mutable_task_groups(0)->mutable_meta())[job_settings::kOneOff.key] = "web";
    return model::as_one_off_job(std::move(job));
  }

  static std::string path_of(const std::string& name) { return std::format("nomad/jobs/shop/{0}/{0}", name); }

  void store_secret(const std::string& name) {
    schema::VariableWriteRequest request;
    request.set_variable_path(path_of(name));
    (*request.mutable_variable()->mutable_items())["key"] = "value";
    cluster_.call<Method::kVariablesApply>(request);
  }

  bool has_secret(const std::string& name) {
    return tables::kVariables.row_index(cluster_.snapshot(), variable_id("default", path_of(name))) != 0;
  }

  void end_by_itself(const std::string& id) {
    const schema::Allocation alloc = cluster_.allocs(id).at(0);
    cluster_.report(alloc.node_id(), alloc.id(), "complete");
    cluster_.settle();
  }

  TestCluster cluster_;
  schema::Job project_ = test_job("shop");
};

TEST_F(OneOffJobs, RunInTheProjectsPoolAndOnItsNodeWithoutAVersion) {
  schema::Job job = one_off("task", project_);
  job.set_node_pool("all");
  submit(job);

  const schema::Job stored = cluster_.snapshot().job("default", "shop/run-task")->decode();
  const std::string node_id = cluster_.allocs("shop").at(0).node_id();
  EXPECT_EQ(stored.parent_id(), "shop");
  EXPECT_EQ(stored.node_pool(), "default");
  EXPECT_TRUE(std::ranges::contains(stored.constraints(), node_id, &schema::Constraint::r_target));
  EXPECT_EQ(cluster_.allocs("shop/run-task").at(0).node_id(), node_id);
  EXPECT_EQ(cluster_.snapshot().job_versions("default", "shop").size(), 1);
}

TEST_F(OneOffJobs, OnlyAProjectLendsItsIdentity) {
  submit(test_job("plain"));
  EXPECT_TRUE(refusal_of(one_off("task", test_job("plain"))).contains("no Compose project"));
  EXPECT_TRUE(refusal_of(one_off("task", test_job("absent"))).contains("no Compose project"));

  schema::Job misnamed = one_off("task", project_);
  misnamed.set_id("other");
  EXPECT_TRUE(refusal_of(misnamed).contains("'Dispatched' set"));
}

TEST_F(OneOffJobs, ANameIsTakenUntilItsJobStops) {
  submit(one_off("task", project_));
  end_by_itself("shop/run-task");
  EXPECT_EQ(refusal_of(one_off("task", project_)), "the name task is taken");

  stop("shop/run-task");
  EXPECT_TRUE(cluster_.allocs("shop/run-task").empty());
  submit(one_off("task", project_));
  EXPECT_EQ(cluster_.allocs("shop/run-task").size(), 1);
}

TEST_F(OneOffJobs, EndWithTheProjectAndTakeOnlyTheirOwnVariables) {
  for (const char* name : {"task", "web"}) {
    store_secret(name);
    submit(one_off(name, project_));
  }

  stop("shop");
  EXPECT_TRUE(cluster_.snapshot().job("default", "shop/run-task")->stop());
  EXPECT_FALSE(has_secret("task"));
  EXPECT_TRUE(has_secret("web"));
}

TEST_F(OneOffJobs, AreCollectedWithTheirVariables) {
  store_secret("task");
  submit(one_off("task", project_));
  end_by_itself("shop/run-task");

  cluster_.call<Method::kSystemGarbageCollect>({});
  EXPECT_FALSE(cluster_.snapshot().job("default", "shop/run-task"));
  EXPECT_FALSE(has_secret("task"));
}

TEST_F(OneOffJobs, ANodeOfTheLastReleaseGetsTheNamesOfTheNetworks) {
  schema::Job job = one_off("task", project_);
  job.set_namespace_("default");
  job.mutable_task_groups(0)->add_networks()->set_mode("bridge");
  (*job.mutable_meta())[job_settings::kTogether.key] = "true";
  (*job.mutable_meta())[job_settings::kNetworking.key] = "docker";
  schema::Job of_two = job;
  (*of_two.mutable_meta())[job_settings::kInstances.key] = "2";

  ASSERT_TRUE(adopt_one_off(cluster_.snapshot(), job).ok());
  EXPECT_EQ(job.task_groups(0).meta().at(job_settings::kSharedNetworks.key), "default:shop_default");
  EXPECT_TRUE(refusal_of(of_two).contains("upgrade the node"));
}

}  // namespace
}  // namespace steppe::server
