#include <gmock/gmock.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "agent/fetch/copy/packer.h"
#include "agent/fetch/copy/unpack.h"
#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/process.h"

namespace steppe::copy {
namespace {

namespace fs = std::filesystem;

class Copy : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(base_.data()), nullptr); }
  void TearDown() override { fs::remove_all(base_); }

  std::string at(const std::string& path) const { return base_ + "/" + path; }
  std::string read(const std::string& path) const { return kernel::read_host_file(at(path)).value_or("absent"); }
  void write(const std::string& path, const std::string& text) const {
    fs::create_directories(fs::path(at(path)).parent_path());
    std::ofstream(at(path)) << text;
  }

  Result<> copy(const std::string& from, const std::string& to) const {
    STEPPE_TRY(Place source, find_source(at(from)));
    STEPPE_TRY(const kernel::Fd archive, kernel::memory_file("archive"));
    Packer packer(std::move(source), [](const std::string&) {});
    for (;;) {
      STEPPE_TRY(const std::string piece, packer.next());
      if (piece.empty()) break;
      STEPPE_TRY_VOID(kernel::write_all(archive, "archive", as_bytes(piece)));
    }

    ::lseek(archive.get(), 0, SEEK_SET);
    STEPPE_TRY(const Place destination, find_destination(at(to), name_of(from)));
    return unpack(archive.get(), destination);
  }

  std::string base_ = "/tmp/copy-XXXXXX";
};

TEST_F(Copy, NamesTheDestinationAsCpDoes) {
  write("a/file", "text");
  const std::array<const char*, 3> cases[] = {
      {"a", "b", "b/file"}, {"a", "b", "b/a/file"}, {"a/.", ".", "file"}, {"a/file", "c", "c"}};
  for (const auto& [from, to, result] : cases) {
    ASSERT_TRUE(copy(from, to).ok()) << result;
    EXPECT_EQ(read(result), "text") << result;
  }
  EXPECT_EQ(copy("a/file", "missing/").error().code(), Code::kNotFound);
}

TEST_F(Copy, KeepsNamesAndContentsOfAnyLength) {
  SeededRng rng(1);
  std::map<std::string, std::string> files;
  for (size_t length = 1; length < 200; ++length)
    files["/d/" + std::string(length, 'n')] = std::string(rng.below(140) * 512 + rng.below(2), 'x');
  for (const auto& [name, text] : files) write("a" + name, text);
  fs::create_symlink("/" + std::string(150, 'l'), at("a/link"));

  ASSERT_TRUE(copy("a", "b").ok());
  for (const auto& [name, text] : files) EXPECT_TRUE(read("b" + name) == text) << name;
  EXPECT_EQ(fs::read_symlink(at("b/link")), fs::read_symlink(at("a/link")));
}

TEST_F(Copy, SmallFilesShareAPiece) {
  for (int number = 0; number < 10; ++number) write("a/" + std::to_string(number), "text");

  Packer packer(find_source(at("a")).value(), [](const std::string&) {});
  EXPECT_GE(packer.next().value().size(), 10 * 1024U);
}

TEST_F(Copy, WritesThroughNoLinkAndReplacesNoDirectory) {
  write("a/sub/file", "new");
  write("outside/file", "old");
  write("b/file/kept", "kept");
  fs::create_symlink("../outside", at("b/sub"));

  EXPECT_EQ(copy("a/.", "b").error().code(), Code::kExists);
  EXPECT_EQ(copy("a/sub/file", "b").error().code(), Code::kExists);
  EXPECT_EQ(read("outside/file"), "old");
  EXPECT_EQ(read("b/file/kept"), "kept");
}

}  // namespace
}  // namespace steppe::copy
