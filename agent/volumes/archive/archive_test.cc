#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/fetch/copy/tar_writer.h"
#include "agent/volumes/archive/acls.h"
#include "agent/volumes/archive/replacement.h"
#include "agent/volumes/archive/tree_archive.h"
#include "agent/volumes/archive/upload.h"
#include "init/base/rng.h"
#include "init/upgrade/sha256.h"
#include "tests/support/scratch_directory.h"

namespace steppe::volumes {
namespace {

namespace fs = std::filesystem;

std::string archive_of(const ScratchDirectory& dir) {
  return TreeArchive::scan(dir.path()).value().read(0, 1 << 30).value();
}

Result<> replace_with(const ScratchDirectory& dir, const std::string& archive) {
  const auto volume = kernel::Beneath::at(dir.path());
  archive::MemorySource source(archive);
  Result<> staged = stage_replacement(*volume, source);
  STEPPE_TRY_VOID(settle_replacement(*volume));
  return staged;
}

// "a=content b=content "
std::string listing(const ScratchDirectory& dir) {
  std::string out;
  for (const fs::path& path : std::set<fs::path>(fs::directory_iterator(dir.path()), {}))
    out += path.filename().string() + "=" + (fs::is_regular_file(path) ? dir.read(path.filename()) : "") + " ";
  return out;
}

TEST(VolumeArchive, ACopyHasOwnersLinksAttributesAndHoles) {
  const ScratchDirectory source, target;
  const std::string deep = std::string(150, 'd') + "/\xff\n";
  source.append(deep, "deep");
  source.append("file", "content");
  source.append("sparse", "");
  fs::resize_file(source / "sparse", 4 << 20);
  fs::create_hard_link(source / deep, source / "second");
  fs::create_symlink("/nowhere", source / "link");
  ASSERT_EQ(::mkfifo((source / "fifo").c_str(), 0640), 0);

  const uid_t owner = ::geteuid() == 0 ? 3'000'000 : ::geteuid();
  ASSERT_EQ(::chown((source / "file").c_str(), owner, -1), 0);
  ASSERT_EQ(::chmod((source / "file").c_str(), 04750), 0);
  const bool has_attribute = ::setxattr((source / "file").c_str(), "user.note", "a\0\n", 3, 0) == 0;
  target.append("old/file", "goes");

  const Result<> replaced = replace_with(target, archive_of(source));
  ASSERT_TRUE(replaced.ok()) << replaced.error().message();
  EXPECT_TRUE(archive_of(target) == archive_of(source));

  const auto copy = kernel::Beneath::at(target.path());
  EXPECT_EQ(copy->stat("file")->uid, owner);
  EXPECT_EQ(copy->stat("file")->mode, 04750U);
  EXPECT_EQ(copy->stat("sparse")->disk.count, 0U);
  EXPECT_TRUE(fs::last_write_time(target / "file") == fs::last_write_time(source / "file"));
  EXPECT_TRUE(fs::equivalent(target / deep, target / "second"));
  EXPECT_EQ(fs::read_symlink(target / "link"), "/nowhere");
  EXPECT_EQ(::getxattr((target / "file").c_str(), "user.note", nullptr, 0), has_attribute ? 3 : -1);
}

TEST(VolumeArchive, AnExportLeavesHolesOut) {
  const ScratchDirectory source, target;
  for (const char* name : {"ends-with-a-hole", "ends-with-data"}) {
    source.append(name, "");
    fs::resize_file(source / name, 8 << 20);
    std::fstream(source / name).seekp(3 << 20) << "middle";
  }
  source.append("ends-with-data", "end");

  const TreeArchive archive = TreeArchive::scan(source.path(), Holes::kSkipped).value();
  ASSERT_LT(archive.size(), 1U << 20);
  std::string whole;
  for (uint64_t at = 0; at < archive.size(); at += 777) whole += archive.read(at, 777).value();

  const Result<> replaced = replace_with(target, whole);
  ASSERT_TRUE(replaced.ok()) << replaced.error().message();
  EXPECT_TRUE(archive_of(target) == archive_of(source));
}

TEST(Acls, AnNfs4AclCountsOnlyIfItAddsToTheMode) {
  const auto acl = [](const std::string& flags, const std::string& who) {
    return unhex(
               "00000001"
               "00000000" +
               flags +
               "00000001"
               "00000006")
               .value() +
           who + std::string(2, '\0');
  };
  EXPECT_TRUE(nfs4_acl_says_only_mode(acl("00000000", "OWNER@")));
  EXPECT_FALSE(nfs4_acl_says_only_mode(acl("00000001", "OWNER@")));
  EXPECT_FALSE(nfs4_acl_says_only_mode(acl("00000000", "ann@ex")));
  EXPECT_FALSE(nfs4_acl_says_only_mode("\xff\xff\xff\xff"));
}

TEST(VolumeArchive, AnyRangeIsAPartOfTheWholeUntilAFileChanges) {
  SeededRng rng(5);
  const ScratchDirectory source;
  for (char name = 'a'; name <= 'z'; ++name)
    source.append(std::string(1, name) + "/f", std::string(rng.below(3000), name));
  const TreeArchive archive = TreeArchive::scan(source.path()).value();
  const std::string whole = archive_of(source);

  for (int round = 0; round < 300; ++round) {
    const uint64_t offset = rng.below(whole.size() + 1), length = rng.below(6000);
    ASSERT_EQ(archive.read(offset, length).value(), whole.substr(offset, length));
    ASSERT_EQ(archive.sha256(offset, length).value(), hex(upgrade::sha256(as_bytes(whole.substr(offset, length)))));
  }

  EXPECT_TRUE(archive.check_unchanged().ok());
  source.append("c/f", "more");
  EXPECT_EQ(archive.check_unchanged().error().code(), Code::kExists);
  EXPECT_EQ(archive.read(0, whole.size()).error().code(), Code::kExists);
  EXPECT_NE(TreeArchive::scan(source.path())->version(), archive.version());
}

TEST(VolumeArchive, AnImportMakesUnlistedDirectoriesAndTakesTheLastOfOneName) {
  const auto file = [](const char* name, const std::string& text) {
    return copy::tar_header({.name = name, .size = text.size(), .mode = 0644, .uid = ::geteuid(), .gid = ::getegid()}) +
           text + copy::tar_padding(text.size());
  };

  const ScratchDirectory target;
  const Result<> replaced = replace_with(target, file("a/b/c", "the first") + file("a/b/c", "last") + copy::tar_end());
  ASSERT_TRUE(replaced.ok()) << replaced.error().message();
  EXPECT_EQ(target.read("a/b/c"), "last");
}

TEST(VolumeArchive, ACutArchiveLeavesTheOldFiles) {
  const ScratchDirectory source, target;
  source.append("a", std::string(700, 'a'));
  source.append("b", "b");
  target.append("a", "old");
  const std::string whole = archive_of(source);

  for (size_t size = 0; size <= whole.size() - 1024; size += 256) {
    ASSERT_EQ(replace_with(target, whole.substr(0, size)).error().code(), Code::kCorrupt) << size;
    ASSERT_EQ(listing(target), "a=old ");
  }
}

TEST(VolumeArchive, NothingIsWrittenOutside) {
  const ScratchDirectory outside, target;
  outside.append("kept", "whole");
  target.append("a", "old");
  const auto entry = [](char type, const std::string& name, const std::string& link = "") {
    return copy::tar_header({.type = type, .name = name, .link = link, .uid = ::geteuid(), .gid = ::getegid()});
  };
  const std::string up = "../../../" + fs::path(outside.path()).filename().string(),
                    door = entry('2', "door", outside.path());

  for (const std::string& entries :
       {entry('0', up + "/new"), entry('1', "x", up + "/kept"), door + entry('0', "door/kept"),
        door + entry('5', "door"), door + entry('1', "x", "door/kept"),
        entry('2', "top", "../..") + entry('0', "top/a"), entry('3', "device")}) {
    EXPECT_FALSE(replace_with(target, entries + std::string(1024, '\0')).ok());
    EXPECT_EQ(listing(outside), "kept=whole ");
    EXPECT_EQ(listing(target), "a=old ");
  }
}

TEST(VolumeArchive, ACrashAtAnyStepLeavesTheOldFilesOrTheNew) {
  const std::vector<std::pair<std::map<std::string, std::string>, std::string>> crashes = {
      {{{"../a", "1"}, {"../b", "1"}, {"unpacking/a", "2"}}, "a=1 b=1 "},
      {{{"old/a", "1"}, {"../b", "1"}, {"unpacking/a", "2"}, {"unpacking/c", "2"}}, "a=1 b=1 "},
      {{{"old/a", "1"}, {"old/b", "1"}, {"new/a", "2"}, {"new/c", "2"}}, "a=2 c=2 "},
      {{{"../a", "2"}, {"new/c", "2"}}, "a=2 c=2 "}};

  for (const auto& [files, expected] : crashes) {
    const ScratchDirectory volume;
    for (const auto& [path, content] : files) volume.append(".steppe-import/" + path, content);
    ASSERT_TRUE(settle_replacement(*kernel::Beneath::at(volume.path())).ok());
    EXPECT_EQ(listing(volume), expected);
  }
}

TEST(VolumeUpload, ResumesIgnoresRepeatsAndIsVerified) {
  const ScratchDirectory dir;
  const Upload upload{dir.path(), "v", hex(upgrade::sha256(as_bytes("abcdef"))), 6};
  EXPECT_EQ(upload.append(0, "abc").value(), 3U);
  EXPECT_EQ(upload.append(0, "abc").value(), 3U);
  EXPECT_EQ(upload.append(3, "defg").error().code(), Code::kInvalid);
  EXPECT_EQ(upload.verify().error().code(), Code::kCorrupt);
  EXPECT_EQ(upload.append(3, "def").value(), 6U);
  EXPECT_TRUE(upload.verify().ok());

  EXPECT_TRUE(discard_uploads_before(dir.path(), {0}).value());
  EXPECT_FALSE(discard_uploads_before(dir.path(), {INT64_MAX}).value());
  EXPECT_EQ(listing(dir), "");
}

}  // namespace
}  // namespace steppe::volumes
