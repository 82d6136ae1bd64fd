#include "agent/model/updates/data_reverts.h"

#include <gtest/gtest.h>

#include "agent/schema/job.pb.h"

namespace steppe::model::data_reverts_test {

// The group "db" writes to a host path, and "web" has no data.
schema::Job job_with(const std::string& db_image, const std::string& web_image) {
  schema::Job job;
  job.set_type("system");
  for (const auto& [name, image] : {std::pair("db", db_image), std::pair("web", web_image)}) {
    schema::TaskGroup& group = *job.add_task_groups();
    group.set_name(name);
    group.add_tasks()->set_driver("docker");
    (*group.mutable_tasks(0)->mutable_config())["image"].set_text(image);
  }
  (*job.mutable_task_groups(0)->mutable_tasks(0)->mutable_config())["volumes"].set_text("/srv/pg:/data");
  return job;
}

TEST(DataReverts, OnlyAChangedGroupWithDataKeepsItsVersion) {
  const schema::Job former = job_with("pg:16", "web:1");
  EXPECT_TRUE(may_go_back(job_with("pg:16", "web:2"), former, {}));
  EXPECT_FALSE(may_go_back(job_with("pg:16", "web:2"), former, {"web"}));

  schema::Job failed = job_with("pg:17", "web:1");
  EXPECT_FALSE(may_go_back(failed, former, {}));
  failed.mutable_task_groups(0)->mutable_update()->set_auto_revert(true);
  EXPECT_TRUE(may_go_back(failed, former, {}));
}

}  // namespace steppe::model::data_reverts_test
