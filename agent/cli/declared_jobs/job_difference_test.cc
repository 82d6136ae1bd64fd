#include "agent/cli/declared_jobs/job_difference.h"

#include <gtest/gtest.h>

#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

schema::Job job_with_artifact(const std::string& source) {
  schema::Job job;
  job.add_task_groups()->add_tasks()->add_artifacts()->set_getter_source(source);
  return job;
}

std::string shown_with_secret_inputs(const std::string& before, const std::string& after) {
  Secrecy secrecy;
  secrecy.has_secret_inputs = true;
  return join(job_difference(job_with_artifact(before), job_with_artifact(after), secrecy).value(), "\n");
}

TEST(JobDifference, ShowsOnlyTheDigestsOfAChangedUpload) {
  const std::string before = "sha256:" + std::string(64, 'a'), after = "sha256:" + std::string(64, 'b');
  const std::string shown = shown_with_secret_inputs("steppe://" + before + "/sesame", "steppe://" + after + "/sesame");
  EXPECT_TRUE(shown.contains(before) && shown.contains(after)) << shown;
  EXPECT_FALSE(shown.contains("sesame")) << shown;
}

TEST(JobDifference, HidesOtherSourcesThatTheFilesDoNotHaveLiterally) {
  const std::string shown = shown_with_secret_inputs("https://example.org/sesame", "https://example.org/c2VzYW1l");
  EXPECT_TRUE(shown.contains("(hidden)")) << shown;
  EXPECT_FALSE(shown.contains("example.org")) << shown;
}

TEST(JobDifference, HasTheWordsOfTheJobFile) {
  const schema::Job before = job_with_artifact("a");
  schema::Job after = before;
  after.add_constraints()->set_l_target("${meta.rack}");
  after.add_datacenters("home");
  schema::Task& task = *after.mutable_task_groups(0)->mutable_tasks(0);
  task.set_kill_timeout(90'000'000'000);
  task.mutable_resources()->set_memory_mb(64);
  (*task.mutable_env())["MemoryMB"] = "1";
  (*task.mutable_config())["Datacenters"].set_text("own");

  const std::string shown = join(job_difference(before, after, {}).value(), "\n");
  for (const char* part : {"constraint {", "attribute:", "datacenters: ", "kill_timeout:", "\"1m30s\"",
                           "memory:", "env[MemoryMB]:", "config {", "Datacenters: \"own\""})
    EXPECT_TRUE(shown.contains(part)) << part << "\n" << shown;
}

}  // namespace
}  // namespace steppe::cli::declared
