#include "agent/cli/compose/external_volumes.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::cli {
namespace {

TEST(ExternalVolumes, ThoseThatTheProjectRunsWithAreNotChecked) {
  schema::Job present;
  EXPECT_EQ(new_external_volumes({"rows", "files"}, present).size(), 2U);

  const char* task = R"({"Driver": "docker", "Config": {"mount": [{"source": "rows"}]}})";
  ASSERT_TRUE(schema::read_json(task, present.add_task_groups()->add_tasks()).ok());
  EXPECT_EQ(new_external_volumes({"rows", "files"}, present), std::set<std::string>{"files"});
}

}  // namespace
}  // namespace steppe::cli
