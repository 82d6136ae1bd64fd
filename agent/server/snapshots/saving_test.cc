#include "agent/server/snapshots/saving.h"

#include <gtest/gtest.h>

#include "init/io/scope.h"
#include "init/upgrade/sha256.h"
#include "tests/sim/sim_loop.h"

namespace steppe::server {
namespace {

class MemoryStore final : public SnapshotStore {
 public:
  bool wants_md5() const override { return is_like_s3; }

  io::Task<Result<>> put(File file, http::BodySource content) override {
    STEPPE_CO_TRY(files[file.name], co_await content());
    files[file.name] += damage;
    co_return Result<>();
  }

  io::Task<Result<std::string>> read_back(std::string name) override {
    co_return hex(upgrade::sha256(as_bytes(files.at(name))));
  }

  io::Task<Result<std::vector<std::string>>> list(std::string prefix) override {
    std::vector<std::string> names;
    for (const auto& [name, content] : files) {
      if (name.starts_with(prefix)) names.push_back(name);
    }
    co_return names;
  }

  io::Task<Result<>> remove(std::string name) override {
    files.erase(name);
    co_return Result<>();
  }

  io::Task<Result<std::optional<Range>>> read(std::string, uint64_t, uint64_t) override {
    co_return Error(Code::kUnsupported, "saving reads no range");
  }

  io::Task<Result<std::vector<File>>> files_below(std::string) override {
    co_return Error(Code::kUnsupported, "saving has no directories");
  }

  io::Task<Result<std::vector<std::string>>> directories_in(std::string) override {
    co_return Error(Code::kUnsupported, "saving has no directories");
  }

  std::map<std::string, std::string> files;
  std::string damage;
  bool is_like_s3 = false;
};

class Saving : public ::testing::Test {
 protected:
  template <class T>
  static io::Task<void> keep(io::Task<T> task, std::optional<T>& out) {
    out = co_await std::move(task);
  }

  template <class T>
  T finish(io::Task<T> task) {
    std::optional<T> out;
    io::start_root(loop_, keep(std::move(task), out), [] {});
    loop_.run_for(std::chrono::seconds(10));
    return out.value();
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  MemoryStore store_;
};

TEST_F(Saving, ASnapshotThatReadsBackDifferentlyIsRemoved) {
  const SnapshotContent content{
      "ours", 7, [] { return [rest = std::string("state")]() mutable { return std::exchange(rest, {}); }; }};
  const std::string good = finish(save_verified(loop_, store_, content)).value().name;

  store_.damage = "!";
  EXPECT_EQ(finish(save_verified(loop_, store_, content)).error().code(), Code::kCorrupt);
  EXPECT_EQ(store_.files, (std::map<std::string, std::string>{{good, "state"}}));
}

TEST_F(Saving, OnlyAStoreThatWantsAnMd5GetsOne) {
  const SnapshotContent content{
      "ours", 7, [] { return [rest = std::string("abc")]() mutable { return std::exchange(rest, {}); }; }};
  EXPECT_EQ(finish(save_verified(loop_, store_, content)).value().md5, "");

  store_.is_like_s3 = true;
  EXPECT_EQ(finish(save_verified(loop_, store_, content)).value().md5, "kAFQmDzST7DWlj99KOF/cg==");
}

TEST_F(Saving, RetentionSparesTheLatestAndWhatIsNotOurs) {
  const std::string latest = "steppe-ours-19700101T000000Z-9.snap";
  store_.files = {{latest, ""},
                  {"steppe-ours-20260102T000000Z-2.snap", ""},
                  {"steppe-ours-before-upgrade.snap", ""},
                  {"steppe-other-20200101T000000Z-1.snap", ""}};
  const auto kept = store_.files;
  store_.files.insert({{"steppe-ours-20260101T000000Z-1.snap", ""}, {"steppe-ours-20260103T000000Z-3.snap.part", ""}});

  EXPECT_TRUE(finish(remove_old_snapshots(store_, "ours", latest, 2)).ok());
  EXPECT_EQ(store_.files, kept);
}

}  // namespace
}  // namespace steppe::server
