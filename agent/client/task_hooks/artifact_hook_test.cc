#include "agent/client/task_hooks/artifact_hook.h"

#include "agent/client/hooks/hook_test_world.h"
#include "agent/fetch/artifact_fetcher.h"

namespace steppe::client::test {
namespace {

class ArtifactHookTest : public TaskHookWorld, public ArtifactFetcher {
 protected:
  ArtifactHookTest() {
    merge(task(), R"(artifacts { getter_source: "http://files/${NOMAD_TASK_NAME}.txt" relative_dest: "local/" }
                     artifacts { getter_source: "http://files/key.txt" relative_dest: "secrets/" })");
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_artifact_hook(context, input(), *this, ArtifactLimit::kEphemeralDisk);
  }

  io::Task<Result<Notes>> fetch(const kernel::Beneath&, Request request, io::Deadline) override {
    fetched_.push_back(request.source);
    views_.push_back(request.view.substr(request.view.find('/') + 1));
    if (progress_) request.on_progress(*progress_);
    if (!answer_.ok()) co_return answer_.error();
    co_return Notes{"a device node was left out"};
  }

  Result<> answer_;
  std::optional<DownloadProgress> progress_;
  std::vector<std::string> fetched_, views_;
};

TEST_F(ArtifactHookTest, PrepareFetchesEachInOrderWithVariablesReplaced) {
  ASSERT_TRUE(prepare().ok());
  EXPECT_THAT(fetched_, testing::ElementsAre("http://files/web.txt", "http://files/key.txt"));
  EXPECT_EQ(events_with("Downloading Artifacts"), 1u);
  EXPECT_EQ(events_with("a device node was left out"), 2u);
}

TEST_F(ArtifactHookTest, ProgressBecomesAnEvent) {
  progress_ = {.arrived = 1 << 20, .total = 4 << 20};
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(events_with("Artifact download progress: 1.0 of 4.0 MiB"), 2u);
}

TEST_F(ArtifactHookTest, AViewIsOfferedOnlyWhereAMountDisturbsNobody) {
  merge(task(), R"(artifacts { getter_source: "http://files/model" relative_dest: "../alloc/" })");
  const auto views = [&] {
    views_.clear();
    EXPECT_TRUE(prepare().ok());
    return views_;
  };
  EXPECT_THAT(views(), testing::ElementsAre("web", "", ".web"));

  merge(group(), R"(tasks { name: "setup" lifecycle { hook: "prestart" } })");
  EXPECT_THAT(views(), testing::ElementsAre("web", "", ".web"));
  merge(group(), R"(tasks { name: "beside" })");
  EXPECT_THAT(views(), testing::ElementsAre("web", "", ""));
  merge(group(), "ephemeral_disk { sticky: true }");
  EXPECT_THAT(views(), testing::ElementsAre("", "", ""));
}

TEST_F(ArtifactHookTest, AMissingFileIsRetriedAndAWrongSourceIsNot) {
  answer_ = Error(Code::kNotFound, "404");
  const Result<HookOutput> missing = prepare();
  ASSERT_TRUE(fails_with(missing, Code::kUnavailable, "404"));
  EXPECT_EQ(hook().failure_event(missing.error()).type, event::kArtifactFailed);

  task().mutable_artifacts(0)->set_getter_source("gopher://files/x");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid));
}

TEST_F(ArtifactHookTest, AModelIsFetchedFileByFileAsOneDownload) {
  task().clear_artifacts();
  const std::string commit(40, 'c'), digest = "sha256:" + std::string(64, 'd');
  merge(task(),
        std::format(R"(artifacts {{ getter_source: "hf://acme/tiny" relative_dest: "local/" model_pin {{ commit: "{0}"
                                 files {{ path: "a" digest: "{1}" size: 1048576 }}
                                 files {{ path: "b" digest: "{1}" size: 3145728 }} }} }})",
                    commit, digest));
  ASSERT_TRUE(prepare().ok());

  const std::string base = "https://huggingface.co/acme/tiny/resolve/" + commit;
  EXPECT_THAT(fetched_, testing::ElementsAre(base + "/a", base + "/b"));
  EXPECT_EQ(events_with("1.0 of 4.0 MiB"), 1u);
  EXPECT_EQ(events_with("4.0 of 4.0 MiB"), 1u);
}

TEST_F(ArtifactHookTest, TooLargeNamesTheGroupsDisk) {
  merge(group(), "ephemeral_disk { size_mb: 300 }");
  merge(alloc_, "allocated_resources { shared { disk_mb: 300 } }");
  answer_ = Error(Code::kExhausted, "too large");
  EXPECT_TRUE(fails_with(prepare(), Code::kExhausted, "ephemeral_disk is 300 MiB"));
}

TEST_F(ArtifactHookTest, NothingIsFetchedAgainAfterAKill) {
  start();
  facts_.prepared_once = true;
  recover();
  ASSERT_TRUE(prepare().ok());
  EXPECT_EQ(fetched_.size(), 2u);
}

TEST_F(ArtifactHookTest, AfterReleaseOnlyWhatWasInSecretsIsFetchedAgain) {
  start();
  release();
  fetched_.clear();

  facts_.prepared_once = facts_.secrets_lost = true;
  ASSERT_TRUE(prepare().ok());
  EXPECT_THAT(fetched_, testing::ElementsAre("http://files/key.txt"));
}

}  // namespace
}  // namespace steppe::client::test
