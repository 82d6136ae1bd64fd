#include "image/build/store.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "image/build/sources.h"
#include "image/sign/key.h"
#include "init/io/path_file.h"

namespace steppe::build {
namespace {

namespace files = std::filesystem;

// As apt prints them: a line for each kind of list, and a variable that it has no value for by its name.
TEST(Sources, SecurityUpdatesLieBesideTheArchive) {
  const std::string root = "http://mirror.example.org/debian/ trixie main $(SIGNED_BY)\nhttp://mirror.example.org/debian/ trixie main $(SIGNED_BY)\n";
  const std::string host = "https://packages.example/apt/ stable main /k.gpg\nhttp://mirror/debian/ bookworm main /d.gpg\nhttp://mirror/debian/ bookworm contrib /d.gpg\n";
  const std::string other = "http://mirror/trixie/ trixie main $(SIGNED_BY)\n";
  const struct {
    std::string sources;
    spec::Archive archive;
    std::string expected;
  } cases[] = {
      {root, {}, "deb http://mirror.example.org/debian-security trixie-security main\n"},
      {root, {.components = {"non-free-firmware"}, .security = {}},
       "deb http://mirror.example.org/debian trixie non-free-firmware\ndeb http://mirror.example.org/debian-security trixie-security main non-free-firmware\n"},
      {root, {.components = {}, .security = "http://security.example.org/debian-security"}, "deb http://security.example.org/debian-security trixie-security main\n"},
      {root, {.components = {}, .security = ""}, ""},
      {host, {}, "deb [signed-by=/d.gpg] http://mirror/debian-security bookworm-security main\n"},
      {host + "http://mirror/debian-security/ bookworm-security main /d.gpg\n", {}, ""},
      {other, {.components = {}, .security = "http://mirror/trixie-security"}, "deb http://mirror/trixie-security trixie-security main\n"},
  };
  for (const auto& one : cases) {
    const auto more = more_sources(one.sources, one.archive);
    ASSERT_TRUE(more.ok()) << more.error().message();
    EXPECT_EQ(*more, one.expected);
  }
  EXPECT_TRUE(more_sources(other, {}).error().message().contains("archive { security = "));
  EXPECT_FALSE(more_sources("", {}).ok());
}

// A store with one package, which holds /etc/word.
class StoreTest : public testing::Test {
 protected:
  void SetUp() override {
    files::create_directories(root_ / "made/DEBIAN");
    files::create_directories(root_ / "made/etc");
    files::create_directories(root_ / "store/debs");
    std::ofstream(root_ / "made/DEBIAN/control") << "Package: word\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: a word\n";
    std::ofstream(root_ / "made/etc/word") << "steppe\n";
    ASSERT_TRUE(bench_->run({.program = "dpkg-deb", .arguments = {"--build", root_ / "made", root_ / "word.deb"}}).ok());
    package_.digest = sign::sha256_hex(as_bytes(*io::read_path(root_ / "word.deb", Bytes::mib(1))));
    files::rename(root_ / "word.deb", deb());
  }
  void TearDown() override { files::remove_all(root_); }

  files::path deb() const { return root_ / "store/debs" / (package_.digest + ".deb"); }
  std::vector<files::path> unpacked() const {
    std::vector<files::path> out;
    for (const auto& entry : files::directory_iterator(root_ / "store/debs")) {
      if (entry.path().extension() == ".tar") out.push_back(entry.path());
    }
    return out;
  }
  // What /etc/word says, "" when the package cannot be opened.
  std::string word(bool keep) {
    Store store(root_ / "store", spec::Architecture::kAmd64, {}, *bench_, report_);
    if (keep) store.keep_unpacked();
    const auto tree = store.open(package_);
    return tree.ok() ? std::string(tree->nodes().at("etc/word").bytes()) : "";
  }

  std::string made_ = testing::TempDir() + "store-XXXXXX";
  const files::path root_ = ::mkdtemp(made_.data());
  std::unique_ptr<Workbench> bench_ = *Workbench::create();
  Report report_{.step = [](const std::string&) {}, .warning = [](const std::string&) {}};
  spec::LockedPackage package_{.role = spec::Role::kRoot, .name = "word", .version = "1", .architecture = "all", .digest = {}};
};

TEST_F(StoreTest, KeepsWhatWasUnpackedOnlyWhenToldTo) {
  EXPECT_EQ(word(false), "steppe\n");
  EXPECT_TRUE(unpacked().empty());
  EXPECT_EQ(word(true), "steppe\n");
  ASSERT_EQ(unpacked().size(), 1u);
  files::resize_file(deb(), 0);
  EXPECT_EQ(word(true), "steppe\n") << "it is not unpacked again";
  EXPECT_EQ(word(false), "") << "for an image that is signed the package itself counts";
}

TEST_F(StoreTest, UnpacksAgainWhatIsDamaged) {
  EXPECT_EQ(word(true), "steppe\n");
  ASSERT_EQ(unpacked().size(), 1u);
  std::fstream file(unpacked()[0], std::ios::in | std::ios::out);
  file.seekp(1000);
  file << "X";
  file.close();
  EXPECT_EQ(word(true), "steppe\n");
  EXPECT_EQ(unpacked().size(), 1u);
  EXPECT_EQ(word(true), "steppe\n");
}

TEST_F(StoreTest, DirectoriesMayBeNamedAsPeopleNameThem) {
  files::create_directory_symlink(root_ / "made", root_ / "link");
  for (const char* path : {"made/../one/two/", "link/three", "made/etc/../../four//five", "one"}) {
    const Result<kernel::Beneath> opened = open_directory(root_.string() + "/" + path);
    ASSERT_TRUE(opened.ok()) << opened.error().message();
    EXPECT_TRUE(opened->write("here", as_bytes("here"), 0644).ok());
  }
  for (const char* path : {"one/two/here", "made/three/here", "four/five/here", "one/here"}) EXPECT_TRUE(files::exists(root_ / path)) << path;
  EXPECT_FALSE(open_directory((root_ / "made/etc/word/below").string()).ok()) << "a file is in the way";
}

}  // namespace
}  // namespace steppe::build
