#include "agent/server/jobs/unknown_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/schema/log.pb.h"
#include "agent/server/test_cluster.h"

namespace steppe::server::unknown_keys_test {

using endpoint::Method;

schema::Job job_having(const std::string& key) {
  schema::Job job = test_job("app");
  (*job.mutable_meta())[key] = "x";
  return job;
}

// As a release that took any key has done.
io::Task<void> store_unchecked(Core& core, schema::Job job) {
  schema::LogJobRegister command;
  *command.mutable_job() = std::move(job);
  const auto done = co_await core.commands.request(schema::LOG_JOB_REGISTER, command);
  EXPECT_TRUE(done.ok());
}

TEST(UnknownKeys, OnlyANewOneIsRefused) {
  TestCluster cluster;
  EXPECT_THAT(cluster.failure<Method::kJobRegister>(registration(job_having("steppe_private_port"))).message(),
              testing::HasSubstr("Did you mean steppe_private_ports?"));
  cluster.call<Method::kJobRegister>(registration(job_having("owner")));

  schema::Job old = cluster.snapshot().job("default", "app")->decode();
  (*old.mutable_meta())["steppe_team"] = "blue";
  cluster.run(store_unchecked(cluster.server->core(), old));
  cluster.call<Method::kJobRegister>(registration(job_having("steppe_team")));
  EXPECT_THAT(cluster.failure<Method::kJobRegister>(registration(job_having("steppe_crew"))).message(),
              testing::HasSubstr("steppe_crew is not a setting"));

  cluster.call<Method::kJobRegister>(registration(job_having("owner")));
  schema::JobRevertRequest revert;
  revert.set_job_id("app");
  revert.set_job_version(1);
  cluster.call<Method::kJobRevert>(revert);
  EXPECT_TRUE(cluster.snapshot().job("default", "app")->decode().meta().contains("steppe_team"));
}

}  // namespace steppe::server::unknown_keys_test
