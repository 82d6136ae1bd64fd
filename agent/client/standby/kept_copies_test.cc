#include <gmock/gmock.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <format>
#include <map>

#include "agent/client/standby/generation_files.h"
#include "agent/client/standby/installation.h"
#include "agent/client/standby/stored_copy.h"
#include "agent/schema/codec.h"
#include "agent/volumes/archive/checksums.h"
#include "agent/volumes/moment/manifest_file.h"
#include "init/base/text.h"
#include "tests/support/scratch_directory.h"

namespace steppe::client::copy_files {
namespace {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;

kernel::Beneath opened(const std::string& path) { return kernel::Beneath::at(path).value(); }

bool changes_a_name(uint64_t call) {
  return call == SYS_renameat || call == SYS_renameat2 || call == SYS_unlinkat || call == SYS_mkdirat;
}

// Runs `work` in a child, which is killed before its change of a name with that number. Returns whether it got so far.
bool is_killed_at(int change, const std::function<void()>& work) {
  const pid_t child = ::fork();
  if (child == 0) {
    if (::ptrace(PTRACE_TRACEME, 0, nullptr, nullptr) == 0) ::raise(SIGSTOP);
    work();
    ::_exit(0);
  }

  int status = 0;
  while (::waitpid(child, &status, 0) == child && WIFSTOPPED(status)) {
    __ptrace_syscall_info call{};
    ::ptrace(PTRACE_SETOPTIONS, child, nullptr, PTRACE_O_TRACESYSGOOD);
    ::ptrace(PTRACE_GET_SYSCALL_INFO, child, sizeof call, &call);
    if (call.op == PTRACE_SYSCALL_INFO_ENTRY && changes_a_name(call.entry.nr) && change-- == 0) ::kill(child, SIGKILL);
    else ::ptrace(PTRACE_SYSCALL, child, nullptr, nullptr);
  }
  return WIFSIGNALED(status);
}

// A node with the copies of one instance. Each volume has the file "rows", unless it is empty.
struct CopyNode : Clock {
  using Rows = std::map<std::string, std::optional<std::string>>;  // by volume; absent if it is left out

  MonoTime now() const override { return {}; }
  WallTime wall() const override { return time; }

  void write_moment(const std::string& path, const std::string& id, const Rows& all) {
    time = time + std::chrono::seconds(1);
    schema::MomentManifest manifest;
    manifest.set_id(id);
    manifest.set_taken_at(time.unix_ns);
    fs::remove_all(disk / path);
    for (const auto& [name, rows] : all) {
      schema::HomeData data;
      data.set_kind("v");
      data.set_name(name);
      data.set_path("/" + name);
      if (!rows) {
        *manifest.add_left_out()->mutable_data() = data;
        continue;
      }

      schema::MomentVolume& volume = *manifest.add_volumes();
      *volume.mutable_data() = data;
      volume.set_directory(volumes::moment_directory_name(data));
      volume.set_has_files(!rows->empty());
      fs::create_directories(fs::path(disk / path) / volume.directory());
      if (!rows->empty()) disk.append(std::format("{}/{}/rows", path, volume.directory()), *rows);
    }
    EXPECT_TRUE(volumes::write_manifest(opened(disk / path), manifest).ok());
  }

  void fill(const std::string& id, const Rows& all) { write_moment("copies/db/spare", id, all); }
  void complete(Origin origin = Origin::kRefresh) const {
    auto source = volumes::MirrorSource::begin(directory + "/spare", volumes::Writers::kStopped).value();
    for (schema::MirrorBatch batch; origin == Origin::kRefresh && !batch.last();) {
      batch = source.describe().value();
      EXPECT_TRUE(volumes::append_checksums(directory + "/" + kNextChecksums, batch).ok());
    }
    EXPECT_TRUE(promote_next_copy(directory, {}, origin, time).ok());
  }
  void store(const std::string& id, const Rows& all, Origin origin = Origin::kRefresh) {
    fill(id, all);
    complete(origin);
  }

  std::vector<std::string> generations() const {
    EXPECT_TRUE(expire_generations(directory, time).ok());
    const Generations kept = read_generations(opened(directory)).value();
    std::vector<std::string> ids;
    for (const schema::Generation& one : kept) ids.push_back(one.moment().id());
    return ids;
  }

  Installation installation_of(const std::string& generation = "") const {
    Installation installation{"failover to " + generation, true, find_copy(directory, generation).value()};
    for (const schema::MomentVolume& volume : installation.copy.manifest.volumes())
      installation.places.emplace_back(volume.data()).set_path(disk / volume.data().name());
    return installation;
  }
  Result<std::vector<std::string>> put(const Installation& what) const {
    return install(directory, what, replaced, {});
  }

  std::string live_rows() const { return disk.read("a/rows") + "," + disk.read("b/rows"); }
  std::string replaced_rows() const {
    const auto entries = opened(disk.path()).list(".replaced").value();
    std::string rows;
    for (const kernel::DirectoryEntry& entry : entries) rows += disk.read(".replaced/" + entry.name + "/rows");
    return rows;
  }

  const ScratchDirectory disk;
  const std::string directory = disk / "copies/db", copy = directory + "/complete";
  WallTime time = WallTime() + std::chrono::days(20'000);
  ReplacedFiles replaced{*this, disk.path(), 0};
};

class KeptCopies : public testing::Test, protected CopyNode {};

TEST_F(KeptCopies, TheLastFullOneStaysForAWeek) {
  store("longer", {{"a", "1234"}, {"b", "x"}});
  store("full", {{"a", "1"}, {"b", "x"}});
  store("emptied", {{"a", ""}, {"b", "y"}});
  time = time + std::chrono::days(6);
  store("later", {{"a", ""}, {"b", "z"}});
  ASSERT_THAT(generations(), ElementsAre("full"));
  ASSERT_TRUE(put(installation_of("full")).ok());
  EXPECT_EQ(live_rows(), "1,x");

  time = time + std::chrono::days(1);
  EXPECT_THAT(generations(), ElementsAre());
  EXPECT_EQ(find_copy(directory, "full").error().code(), Code::kNotFound);
}

TEST_F(KeptCopies, NeitherASlowDeletionNorAQueuePushesOutTheFullOne) {
  for (const size_t size : {900'000U, 300'000U, 100'000U, 0U})
    store(std::to_string(size), {{"a", std::string(size, 'a')}, {"b", ""}});
  for (const char* id : {"first", "second"}) {
    store(id, {{"a", ""}, {"b", "letter"}});
    store("idle", {{"a", ""}, {"b", ""}});
  }
  EXPECT_THAT(generations(), ElementsAre("900000", "100000", "second"));
}

TEST_F(KeptCopies, AVolumeThatIsLeftOutKeepsItsLastCopy) {
  store("whole", {{"a", "1"}, {"b", "x"}});
  store("partial", {{"a", std::nullopt}, {"b", "y"}});
  time = time + std::chrono::days(100);
  store("later", {{"a", std::nullopt}, {"b", "z"}});
  EXPECT_THAT(put(installation_of()).value(), ElementsAre(HasSubstr("v a are older than the others")));
  EXPECT_EQ(live_rows(), "1,z");
  EXPECT_EQ(disk.read("copies/db/complete/tally"), "2 1 v-b\npartial\n");

  store("whole again", {{"a", "2"}, {"b", "z"}});
  EXPECT_THAT(generations(), ElementsAre("whole"));
  time = time + kGenerationLifetime;
  EXPECT_THAT(generations(), ElementsAre());
}

TEST_F(KeptCopies, AFormerNodeKeepsWhatTheNewOneLacks) {
  store("full", {{"a", "1"}});
  write_moment("elsewhere", "emptied", {{"a", ""}});
  ASSERT_TRUE(retire_instance(directory, read_copy(disk / "elsewhere").value(), Succession::kRefreshed, time).ok());
  EXPECT_THAT(generations(), ElementsAre("full"));
  EXPECT_EQ(find_copy(directory).error().code(), Code::kNotFound);

  ASSERT_TRUE(retire_instance(directory, {}, Succession::kRefreshed, time + kGenerationLifetime).ok());
  EXPECT_FALSE(fs::exists(directory));
}

TEST_F(KeptCopies, ARestoreRenamesItsFilesAndKeepsWhatItReplaces) {
  disk.append("a/rows", "live");
  store("standby", {{"a", "newer"}});
  store("backup", {{"a", "older"}}, Origin::kBackup);
  const uint64_t inode = opened(copy).stat("v-a/rows").value().inode;
  Installation installation = installation_of();
  installation.replace = false;
  EXPECT_EQ(put(installation).error().code(), Code::kExists);

  EXPECT_THAT(put(installation_of()).value(), ElementsAre(HasSubstr("are kept for a week")));
  EXPECT_EQ(opened(disk.path()).stat("a/rows").value().inode, inode);
  EXPECT_THAT(generations(), ElementsAre("standby"));
  disk.append("a/rows", "!");
  EXPECT_TRUE(put(installation).ok());
  EXPECT_EQ(disk.read("a/rows"), "older!");

  EXPECT_TRUE(replaced.sweep().value());
  EXPECT_EQ(replaced_rows(), "live");
  time = time + ReplacedFiles::kLifetime;
  EXPECT_FALSE(replaced.sweep().value());
  EXPECT_EQ(replaced_rows(), "");
}

TEST_F(KeptCopies, ReplacedFilesGoIfThereIsNoRoom) {
  disk.append("a/rows", "live");
  store("full", {{"a", "1"}});
  store("emptied", {{"a", ""}});
  ASSERT_TRUE(put(installation_of("full")).ok());

  replaced.free_reserves = 1'000'000'000;
  EXPECT_THAT(put(installation_of()).value(), ElementsAre(HasSubstr("were deleted: there is no room")));
  EXPECT_FALSE(replaced.sweep().value());
  EXPECT_EQ(replaced_rows(), "");
}

TEST_F(KeptCopies, AVolumeInsideAnotherComesWithThat) {
  fill("nested", {{"a", "outer"}, {"a/b", "inner"}});
  disk.append("copies/db/spare/v-a/b/rows", "inner");
  complete();
  ASSERT_TRUE(put(installation_of()).ok());
  EXPECT_EQ(disk.read("a/rows") + disk.read("a/b/rows"), "outerinner");
}

TEST_F(KeptCopies, ChecksumsFindWhatTheTallyMisses) {
  const auto flip = [&](const char* name, std::streamoff at) { std::fstream(copy + name).seekp(at).put('?'); };
  const std::function<void()> damages[] = {
      [&] { flip("/v-a/rows", 1); },
      [&] { flip("/v-a/rows", 5'000'000); },
      [&] { flip("/checksums", 0); },
      [&] { fs::resize_file(copy + "/checksums", 0); },
      [&] { fs::rename(copy + "/v-a/link", copy + "/v-a/other"); },
  };
  for (const auto& damage : damages) {
    fill("same", {{"a", "rows"}});
    fs::resize_file(directory + "/spare/v-a/rows", 9'000'000);
    fs::create_symlink("rows", directory + "/spare/v-a/link");
    fs::create_hard_link(directory + "/spare/v-a/rows", directory + "/spare/v-a/second");
    complete();
    ASSERT_TRUE(check_copy(copy, Depth::kChecksums, {}).ok());

    damage();
    ASSERT_TRUE(check_copy(copy, Depth::kTally, {}).ok());
    EXPECT_EQ(check_copy(copy, Depth::kChecksums, {}).error().code(), Code::kCorrupt);
    EXPECT_EQ(check_copy(copy, Depth::kTally, {}).error().code(), Code::kCorrupt);
  }
}

TEST_F(KeptCopies, AScrubTakesOnePartAtATime) {
  store("large", {{"a", std::string(volumes::kMirrorWindow, 'a')}, {"b", "rows"}});
  EXPECT_EQ(scrub_copy(copy, 99).value(), 0U);
  std::fstream(copy + "/v-b/rows").put('?');
  EXPECT_EQ(scrub_copy(copy, 0).value(), 1U);
  EXPECT_EQ(scrub_copy(copy, 1).error().code(), Code::kCorrupt);
  EXPECT_EQ(damage_of(copy), "v-b/rows differs from its checksum");
}

TEST_F(KeptCopies, TheNextCopyCatchesUpOnlyWhereTheChecksumsDiffer) {
  fill("1", {{"a", "old"}, {"b", "same"}, {"gone", "rows"}});
  disk.append("copies/db/spare/v-a/retyped/file", "below");
  complete();
  fill("2", {{"a", "newer"}, {"b", "same"}, {"new", "rows"}});
  disk.append("copies/db/spare/v-a/retyped", "file");
  complete();

  // The refresh repairs this loss. A lost directory must not stop the files below it.
  fs::remove(directory + "/spare/v-b/rows");
  fs::remove_all(directory + "/spare/v-a");
  ASSERT_TRUE(prepare_next_copy(*this, directory, {}).ok());
  EXPECT_EQ(disk.read("copies/db/spare/v-a/rows"), "newer");
  EXPECT_EQ(disk.read("copies/db/spare/v-a/retyped"), "file");
  EXPECT_EQ(disk.read("copies/db/spare/v-new/rows"), "rows");
  EXPECT_FALSE(fs::exists(directory + "/spare/v-gone"));
  EXPECT_TRUE(fs::is_empty(directory + "/spare/v-b"));
}

TEST_F(KeptCopies, TheTallyFromTheChecksumsEqualsThatOfAWalk) {
  fill("1", {{"a", "rows"}, {"a-b", ""}});
  const std::string volume = directory + "/spare/v-a";
  disk.append("copies/db/spare/v-a/below/large", std::string(3 << 20, 'x'));
  disk.append("copies/db/spare/v-a/empty", "");
  fs::resize_file(volume + "/rows", 5 << 20);
  fs::create_hard_link(volume + "/rows", volume + "/second");
  fs::create_symlink("rows", volume + "/link");
  complete();

  EXPECT_EQ(disk.read("copies/db/complete/tally"), "7 8388608 v-a\n1 0 v-a-b\n");
  EXPECT_TRUE(check_copy(copy, Depth::kChecksums, {}).ok());
}

TEST_F(KeptCopies, OfVersionOneAreInstalledWithoutChecksums) {
  fs::create_directories(directory);
  fs::copy("tests/data/standby-1", directory, fs::copy_options::recursive);
  EXPECT_TRUE(check_copy(copy, Depth::kChecksums, {}).ok());
  EXPECT_EQ(scrub_copy(copy, 0).value(), 0U);
  ASSERT_TRUE(put(installation_of()).ok());
  EXPECT_EQ(disk.read("pg/rows"), "start\n");
}

TEST_F(KeptCopies, OfVersionTwoOpen) {
  fs::create_directories(directory);
  fs::copy("tests/data/standby-2", directory, fs::copy_options::recursive);
  const Copy found = find_copy(directory).value();
  ASSERT_EQ(found.trees.size(), 2U);
  EXPECT_NE(found.manifest.left_out(0).copied_at(), 0);
  for (const std::string& tree : found.trees)
    EXPECT_TRUE(check_copy(directory + "/" + tree, Depth::kChecksums, {}).ok());
  EXPECT_TRUE(read_installation(directory).value().done());
}

std::string fixture_text(const std::string& name) { return opened("tests/data").read(name, Bytes::kib(64)).value(); }

TEST(StoredHolder, NamesItsInstancesAndTheNodeToAsk) {
  schema::CopyHolder holder;
  ASSERT_TRUE(holder.ParseFromString(fixture_text("copy-holder-1")));
  ASSERT_EQ(holder.instances_size(), 1);
  EXPECT_EQ(holder.instances(0).name(), "db.g[0]");
  EXPECT_EQ(holder.url(), "https://10.96.0.3:4646");
}

class StoredMarkers : public KeptCopies {
 protected:
  void load(const std::string& name) const {
    fs::create_directories(directory);
    fs::copy("tests/data/standby-markers-1/" + name, directory, fs::copy_options::recursive);
  }
};

TEST_F(StoredMarkers, ARestoredBackupBecomesNoGeneration) {
  load("restored");
  EXPECT_EQ(find_copy(directory).value().manifest.id(), "backup");
  store("emptied", {{"a", ""}});
  EXPECT_THAT(generations(), ElementsAre());
}

TEST_F(StoredMarkers, AnInterruptedRefreshKeepsItsNextCopy) {
  load("receiving");
  ASSERT_TRUE(prepare_next_copy(*this, directory, {}).ok());
  EXPECT_EQ(disk.read("copies/db/spare/v-a/rows"), "first\nsecond\n");
}

TEST_F(StoredMarkers, AnUnreadableCopyIsDamagedAndNoBaseForARefresh) {
  load("unreadable");
  EXPECT_THAT(damage_of(copy), HasSubstr("Input/output error"));
  EXPECT_EQ(check_copy(copy, Depth::kTally, {}).error().code(), Code::kCorrupt);

  ASSERT_TRUE(prepare_next_copy(*this, directory, {}).ok());
  EXPECT_TRUE(fs::is_empty(directory + "/spare"));
}

TEST_F(KeptCopies, StoredNamesOfReplacedFilesKeepTheirLifetimes) {
  std::string whole, unfinished;
  std::ifstream("tests/data/replaced-1/names") >> whole >> unfinished;
  disk.append(whole + "/rows", "whole;");
  disk.append(unfinished + "/rows", "part;");

  const auto rows_at = [&](const char* when) {
    time = parse_rfc3339(when).value_or(WallTime());
    EXPECT_TRUE(replaced.sweep().ok());
    return replaced_rows();
  };
  EXPECT_EQ(rows_at("2024-10-05T00:00:01Z"), "whole;part;");
  EXPECT_EQ(rows_at("2024-10-05T00:00:02Z"), "whole;");
  EXPECT_EQ(rows_at("2024-10-11T00:00:01Z"), "whole;");
  EXPECT_EQ(rows_at("2024-10-11T00:00:02Z"), "");
}

TEST_F(KeptCopies, AStoredReplacementIsFinishedUnderTheSameName) {
  fs::copy("tests/data/replaced-1/volume", disk / "a", fs::copy_options::recursive);
  schema::HomeData data;
  data.set_kind("v");
  data.set_name("a");
  time = time + std::chrono::nanoseconds(1'123'456'789);
  ASSERT_TRUE(replaced.settle(opened(disk / "a"), data).ok());

  std::string name;
  std::ifstream("tests/data/replaced-1/names") >> name;
  EXPECT_EQ(disk.read("a/rows"), "new\n");
  EXPECT_EQ(disk.read(name + "/rows"), "old\n");
}

TEST(StoredStandbyRows, HaveTheValuesThatTheirServerReported) {
  for (const std::string name : {"standby-rows-2/damaged", "standby-rows-2/failed-over"}) {
    schema::Standby stored, reported;
    ASSERT_TRUE(stored.ParseFromString(fixture_text(name + ".bin"))) << name;
    ASSERT_TRUE(schema::read_json(fixture_text(name + ".json"), &reported).ok()) << name;
    EXPECT_EQ(schema::write_json(stored), schema::write_json(reported)) << name;

    ASSERT_EQ(stored.generations_size(), 2) << name;
    EXPECT_THAT(stored.generations(0).kept_for(), ElementsAre("named-volume-pg"));
    const WallTime taken = WallTime() + Duration(stored.generations(0).moment().taken_at());
    EXPECT_FALSE(has_expired(stored.generations(0), taken + std::chrono::days(7)));
    EXPECT_TRUE(has_expired(stored.generations(0), taken + std::chrono::days(8)));
    EXPECT_FALSE(has_expired(stored.generations(1), taken + std::chrono::days(8)));
  }
}

TEST(CrashedCopies, KeepTheFullOneAtEachStep) {
  int step = 0;
  for (bool killed = true; killed; ++step) {
    CopyNode node;
    node.store("full", {{"a", "1"}});
    node.fill("emptied", {{"a", ""}});
    killed = is_killed_at(step, [&] { node.complete(); });

    ASSERT_TRUE(check_copy(node.copy, Depth::kChecksums, {}).ok()) << step;
    node.store("next", {{"a", ""}});
    ASSERT_THAT(node.generations(), ElementsAre("full")) << step;
    ASSERT_TRUE(check_copy(node.directory + "/" + generation_path("full"), Depth::kChecksums, {}).ok()) << step;
  }
  if (step == 1) GTEST_SKIP() << "this process may not trace its child";
}

TEST(CrashedCopies, AreInstalledInAllVolumesOrNone) {
  for (const Origin origin : {Origin::kBackup, Origin::kRefresh}) {
    int step = 0;
    for (bool killed = true; killed; ++step) {
      CopyNode node;
      node.disk.append("a/rows", "1");
      node.disk.append("b/rows", "x");
      node.store("copy", {{"a", "2"}, {"b", "y"}}, origin);
      const Installation installation = node.installation_of();
      killed = is_killed_at(step, [&] { (void)node.put(installation); });

      ASSERT_TRUE(settle_installation(node.directory, node.replaced).ok()) << step;
      ASSERT_THAT(node.live_rows(), testing::AnyOf("1,x", "2,y")) << step;
      ASSERT_TRUE(node.put(installation).ok()) << step;
      ASSERT_EQ(node.live_rows() + " " + node.replaced_rows(), "2,y 1x") << step;
    }
    if (step == 1) GTEST_SKIP() << "this process may not trace its child";
  }
}

}  // namespace
}  // namespace steppe::client::copy_files
