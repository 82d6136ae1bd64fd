#include "agent/server/backups/repository_access.h"

#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>
#include "agent/server/snapshots/directory_store.h"
#include "init/io/scope.h"
#include "init/upgrade/sha256.h"
#include "tests/sim/sim_loop.h"

namespace steppe::server {
namespace {

class Access : public ::testing::Test {
 protected:
  using Step = schema::BackupObjectRequest;
  using Rights = RepositoryAccess::Rights;

  Access() { EXPECT_NE(::mkdtemp(root_.data()), nullptr); }
  ~Access() override { std::filesystem::remove_all(root_); }

  template <class T>
  static io::Task<void> keep(io::Task<T> task, std::optional<T>& out) {
    out = co_await std::move(task);
  }

  template <class T>
  T finish(io::Task<T> task) {
    std::optional<T> out;
    io::start_root(loop_, keep(std::move(task), out), [] {});
    loop_.run_for(std::chrono::seconds(10));
    return std::move(out).value();
  }

  RepositoryAccess open(Rights rights, std::string path = "homes/default/db.g.0") {
    const auto store = [this](io::Deadline deadline) -> Result<std::unique_ptr<SnapshotStore>> {
      return make_directory_store(guard_, root_, "/nonexistent", std::move(deadline));
    };
    return {store, std::move(path), rights};
  }

  // The step is about the object with this content.
  static Step step(Step::Verb verb, const char* type, const std::string& content) {
    Step made;
    made.set_verb(verb);
    made.set_type(type);
    made.set_name(hex(upgrade::sha256(as_bytes(content))));
    made.set_size(content.size());
    if (verb == Step::WRITE) made.set_data(content);
    return made;
  }

  // Returns the error's code, "missing", or the data.
  std::string answer(RepositoryAccess& access, const Step& asked) {
    const Result<schema::BackupObjectReply> reply = finish(access.handle(asked, {}));
    if (!reply.ok()) return std::string(code_name(reply.error().code()));
    return reply->missing() ? "missing" : reply->data();
  }

  std::string root_ = ::testing::TempDir() + "repository-XXXXXX";
  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  io::HangGuard guard_{loop_};
};

TEST_F(Access, ANodeAppendsButNeitherChangesNorRemoves) {
  RepositoryAccess node = open(Rights::kAppend);
  EXPECT_EQ(answer(node, step(Step::WRITE, "data", "rows")), "");

  Step changed = step(Step::WRITE, "data", "rows");
  changed.set_data("junk");
  EXPECT_EQ(answer(node, changed), "corrupt");
  EXPECT_EQ(answer(node, step(Step::REMOVE, "data", "rows")), "denied");
  EXPECT_EQ(answer(node, step(Step::WRITE, "keys", "key")), "denied");

  Step config = step(Step::WRITE, "config", "settings");
  config.clear_name();
  EXPECT_EQ(answer(node, config), "denied");
  EXPECT_EQ(answer(node, step(Step::READ, "data", "rows")), "rows");
  EXPECT_EQ(node.read_bytes(), 4U);

  RepositoryAccess owner = open(Rights::kOwn);
  EXPECT_EQ(answer(owner, step(Step::REMOVE, "data", "rows")), "");
  EXPECT_EQ(answer(node, step(Step::READ, "data", "rows")), "missing");
}

TEST_F(Access, ARunReachesOnlyItsOwnRepository) {
  RepositoryAccess other = open(Rights::kOwn, "cluster"), node = open(Rights::kAppend);
  EXPECT_EQ(answer(other, step(Step::WRITE, "keys", "key")), "");
  EXPECT_EQ(answer(node, step(Step::READ, "keys", "key")), "missing");

  for (const Step::Verb verb : {Step::READ, Step::LIST, Step::WRITE, Step::REMOVE})
    EXPECT_EQ(answer(node, step(verb, "../../../cluster/keys", "key")), "invalid");
  Step outside = step(Step::READ, "keys", "key");
  outside.set_name("../../../../cluster/keys/" + outside.name());
  EXPECT_EQ(answer(node, outside), "invalid");
}

TEST_F(Access, AReaderWritesNothing) {
  RepositoryAccess reader = open(Rights::kRead);
  for (const char* type : {"data", "index", "locks", "snapshots"})
    EXPECT_EQ(answer(reader, step(Step::WRITE, type, "x")), "denied");
  EXPECT_TRUE(std::filesystem::is_empty(root_));
}

TEST_F(Access, ANodesOneSnapshotWaitsUntilItIsPublished) {
  RepositoryAccess node = open(Rights::kAppend), reader = open(Rights::kRead);
  EXPECT_EQ(finish(node.publish({})).error().code(), Code::kCorrupt);
  EXPECT_EQ(answer(node, step(Step::WRITE, "snapshots", "first")), "");
  EXPECT_EQ(answer(node, step(Step::WRITE, "snapshots", "second")), "denied");
  EXPECT_EQ(answer(reader, step(Step::READ, "snapshots", "first")), "missing");

  EXPECT_TRUE(finish(node.publish({})).ok());
  EXPECT_EQ(answer(reader, step(Step::READ, "snapshots", "first")), "first");
}

TEST_F(Access, ClosingRemovesTheRunsOwnLocksAndEndsIt) {
  RepositoryAccess node = open(Rights::kAppend), owner = open(Rights::kOwn);
  EXPECT_EQ(answer(owner, step(Step::WRITE, "locks", "theirs")), "");
  EXPECT_EQ(answer(node, step(Step::WRITE, "locks", "own")), "");
  EXPECT_EQ(answer(node, step(Step::REMOVE, "locks", "theirs")), "denied");

  EXPECT_TRUE(finish(node.close({})).ok());
  EXPECT_EQ(answer(owner, step(Step::READ, "locks", "own")), "missing");
  EXPECT_EQ(answer(owner, step(Step::READ, "locks", "theirs")), "theirs");
  EXPECT_EQ(answer(node, step(Step::READ, "locks", "theirs")), "denied");
}

TEST_F(Access, PiecesMayBeRepeatedButNotLeftOut) {
  RepositoryAccess node = open(Rights::kAppend);
  Step first = step(Step::WRITE, "data", "onetwo"), second = first;
  first.set_data("one");
  second.set_offset(3);
  second.set_data("two");
  EXPECT_EQ(answer(node, second), "not found");
  for (const Step& piece : {first, first, second, second}) EXPECT_EQ(answer(node, piece), "");
  EXPECT_EQ(answer(node, step(Step::READ, "data", "onetwo")), "onetwo");

  first.set_size(Bytes::gib(1).count);
  EXPECT_EQ(answer(node, first), "invalid");
}

TEST_F(Access, AMissingTargetIsAnErrorAndNoMissingObject) {
  RepositoryAccess reader = open(Rights::kRead);
  std::filesystem::remove_all(root_);
  EXPECT_EQ(answer(reader, step(Step::READ, "data", "rows")), code_name(Code::kNotFound));
}

TEST_F(Access, ASupersededRepositoryOpensOnlyThroughSteppe) {
  const std::string path = root_ + "/homes/default/db.g.0";
  std::filesystem::create_directories(path);
  std::ofstream(path + "/config") << "settings";
  Step read = step(Step::READ, "config", "settings");
  read.clear_name();

  RepositoryAccess access = open(Rights::kOwn);
  EXPECT_EQ(answer(access, step(Step::WRITE, "keys", "of a second init")), "denied");
  ASSERT_TRUE(finish(access.mark_superseded({})).ok());
  EXPECT_FALSE(std::filesystem::exists(path + "/config"));
  EXPECT_EQ(answer(access, read), "settings");

  ASSERT_TRUE(finish(access.unmark_superseded({})).ok());
  EXPECT_TRUE(std::filesystem::exists(path + "/config"));
}

}  // namespace
}  // namespace steppe::server
