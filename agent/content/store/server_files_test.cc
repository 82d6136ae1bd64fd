#include "agent/content/store/server_files.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "agent/lib/content_names/content_names.h"

namespace steppe::content {
namespace {

using Unknown = ServerFiles::Unknown;

const std::string kHello = "sha256:5891b5b522d5df086d0ff0b110fbd9d21bb4fc7163af34d08286a2e846f6be03";  // "hello\n"
const ServerFiles::Upload kUpload{"default", std::string(32, 'a')};

class ServerFilesTest : public testing::Test {
 protected:
  ServerFilesTest() { EXPECT_NE(::mkdtemp(parent_.data()), nullptr); }
  ~ServerFilesTest() override { std::filesystem::remove_all(parent_); }

  std::string parent_ = testing::TempDir() + "content-XXXXXX";
  std::string directory() const { return parent_ + "/content"; }
};

TEST_F(ServerFilesTest, AnUploadGoesOnAfterARestart) {
  EXPECT_EQ(*ServerFiles(directory()).append(kUpload, 0, as_bytes("hel"), Unknown::kBegin), 3U);

  ServerFiles files(directory());
  EXPECT_EQ(*files.append(kUpload, 0, as_bytes("hel"), Unknown::kRefuse), 3U) << "a repeated piece is not written";
  EXPECT_EQ(files.append({"team", kUpload.id}, 3, as_bytes("lo\n"), Unknown::kRefuse).error().http_status(), 404);
  EXPECT_EQ(files.unfinished({"default"}).at(0).size, 3U);
  EXPECT_TRUE(files.unfinished({"team"}).empty());
  EXPECT_EQ(*files.append(kUpload, 3, as_bytes("lo\n"), Unknown::kRefuse), 6U);
  EXPECT_EQ(files.finish(kUpload, "")->digest, kHello);
  EXPECT_EQ(*files.store().read(digits_of(kHello), 0, 99), "hello\n");
}

TEST_F(ServerFilesTest, AWrongDigestLeavesNothing) {
  ServerFiles files(directory());
  ASSERT_TRUE(files.append(kUpload, 0, as_bytes("other"), Unknown::kBegin).ok());
  EXPECT_EQ(files.finish(kUpload, kHello).error().http_status(), 400);
  EXPECT_EQ(files.finish(kUpload, kHello).error().http_status(), 404);
  EXPECT_TRUE(files.store().list()->empty());
}

TEST_F(ServerFilesTest, UnfinishedUploadsAreLimitedAndEnd) {
  ServerFiles files(directory());
  for (size_t i = 0; i < ServerFiles::kMaxUploadsOfOwner; ++i)
    ASSERT_TRUE(files.append({"default", std::to_string(i)}, 0, {}, Unknown::kBegin).ok());
  EXPECT_EQ(files.append(kUpload, 0, {}, Unknown::kBegin).error().http_status(), 429);
  EXPECT_TRUE(files.append({"team", kUpload.id}, 0, {}, Unknown::kBegin).ok());

  files.remove_old_uploads(WallTime{INT64_MAX});
  EXPECT_TRUE(files.append(kUpload, 0, {}, Unknown::kBegin).ok());
}

TEST_F(ServerFilesTest, AnEmptyFileIsStored) {
  ServerFiles files(directory());
  EXPECT_TRUE(files.store().find(digits_of(files.put({})->digest)).ok());
}

TEST(ServerFilesFixture, VersionOneOpens) {
  ServerFiles files(std::filesystem::absolute("tests/data/content-1"));
  EXPECT_EQ(files.store().read(digits_of(kHello), 0, 99).value_or(""), "hello\n");
}

}  // namespace
}  // namespace steppe::content
