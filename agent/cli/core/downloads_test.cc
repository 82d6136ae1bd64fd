#include "agent/cli/core/downloads.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

google::protobuf::RepeatedPtrField<schema::AllocListStub> downloading(int count, uint64_t mebibytes) {
  google::protobuf::RepeatedPtrField<schema::AllocListStub> allocs;
  for (int i = 0; i < count; ++i) {
    schema::AllocListStub& alloc = *allocs.Add();
    alloc.set_id(std::to_string(i));
    alloc.set_node_name("rig");
    alloc.set_desired_status("run");
    alloc.set_client_status("pending");

    schema::TaskState& task = (*alloc.mutable_task_states())["chat"];
    task.set_state("pending");
    schema::TaskDownload{"Image pull", mebibytes << 20, 200 << 20}.write_to(*task.add_events()->mutable_details());
  }
  return allocs;
}

TEST(DownloadNews, TellsEachStepOnceAndNothingOfATaskThatHasStarted) {
  DownloadNews news;
  EXPECT_THAT(news.lines(downloading(1, 50), {}),
              ElementsAre(R"(Allocation "0" on rig, task "chat": Image pull: 50 MiB of 200 MiB (25 %))"));
  EXPECT_THAT(news.lines(downloading(1, 50), {}), IsEmpty());

  auto started = downloading(1, 190);
  started[0].mutable_task_states()->at("chat").add_events()->set_type("Started");
  EXPECT_THAT(news.lines(started, {}), IsEmpty());
}

TEST(DownloadNews, ManyShareOneLineNowAndThen) {
  DownloadNews news;
  EXPECT_THAT(news.lines(downloading(4, 50), {}), ElementsAre("Downloads of 4 tasks: 200 MiB of 800 MiB (25 %)"));
  EXPECT_THAT(news.lines(downloading(4, 60), MonoTime{} + std::chrono::seconds(2)), IsEmpty());
  EXPECT_EQ(news.lines(downloading(4, 70), MonoTime{} + std::chrono::seconds(10)).size(), 1U);
}

}  // namespace
}  // namespace steppe::cli
