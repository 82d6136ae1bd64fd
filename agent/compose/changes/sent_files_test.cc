#include "agent/compose/changes/sent_files.h"

#include <gtest/gtest.h>

#include "agent/compose/changes/services.h"
#include "agent/model/settings/job_settings.h"

namespace steppe::compose {
namespace {

// A project whose one group binds `path`, to which the seed `source` was sent.
schema::Job job_with_seed(const std::string& group_name, const std::string& path, const std::string& source) {
  schema::Job job;
  job.set_id("shop");
  schema::TaskGroup& group = *job.add_task_groups();
  group.set_name(group_name);
  group.set_count(1);
  if (group_name.contains("-run")) (*group.mutable_meta())[job_settings::kOneOff.key] = "web";

  auto& mount = *(*group.add_tasks()->mutable_config())["mount"].mutable_object()->mutable_fields();
  auto& seed =
      *(*mount["volume_options"].mutable_object()->mutable_fields())["seed"].mutable_object()->mutable_fields();
  seed["path"].set_text(path);
  seed["source"].set_text(source);
  return job;
}

TEST(SentFiles, OnlyNewFilesChangeTheProject) {
  const schema::Job project = job_with_seed("web", "data", "one");
  EXPECT_FALSE(with_sent_files(project, job_with_seed("web-run", "data", "one")));

  const schema::Job second = with_sent_files(project, job_with_seed("web-run", "data", "two")).value_or(schema::Job());
  EXPECT_FALSE(with_sent_files(second, job_with_seed("web-run", "data", "two")));

  const schema::Job third = with_sent_files(second, job_with_seed("web-run", "data", "three")).value_or(schema::Job());
  ASSERT_EQ(third.task_groups_size(), 2);
  EXPECT_TRUE(is_record_of_files(third.task_groups(1)));
  EXPECT_EQ(services_of(third), services_of(project));
}

TEST(SentFiles, ARecordStaysUntilAServiceHasItsBind) {
  const schema::Job first = with_sent_files({}, job_with_seed("web-run", "data", "one")).value_or(schema::Job());
  ASSERT_TRUE(first.stop());
  EXPECT_TRUE(is_needed_record(first.task_groups(0), job_with_seed("db", "rows", "other")));
  EXPECT_FALSE(is_needed_record(first.task_groups(0), job_with_seed("web", "data", "two")));
}

}  // namespace
}  // namespace steppe::compose
