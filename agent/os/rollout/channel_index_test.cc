#include "agent/os/rollout/channel_index.h"

#include <gtest/gtest.h>

#include "agent/schema/codec.h"
#include "init/base/rng.h"
#include "init/io/path_file.h"

namespace steppe::rollout {
namespace {

class ChannelIndexTest : public testing::Test {
 protected:
  static std::string fixture(const std::string& name) {
    return io::read_path("tests/data/channel-1/" + name, kLargestIndex).value();
  }

  // Why the fixture's index, changed so, may not follow the unchanged one.
  std::string refusal(const std::function<void(schema::ChannelIndex&)>& change) const {
    schema::ChannelIndex offered = index_;
    change(offered);
    const Result<schema::ChannelIndex> read = parse_index(schema::write_json(offered));
    if (!read.ok()) return read.error().message();

    const Result<> follows = check_succession(index_, *read, {index_.issued() + 10});
    return follows.ok() ? "" : follows.error().message();
  }

  const std::string text_ = fixture("index"), key_ = fixture("channel.crt");
  const schema::ChannelIndex index_ = read_index(text_, key_).value();
};

TEST_F(ChannelIndexTest, NoticesEveryChangeAndCut) {
  SeededRng rng(1);
  for (int round = 0; round < 300; ++round) {
    const size_t at = rng.below(text_.size() - 4);
    std::string altered = text_;
    altered[at] = static_cast<char>(altered[at] ^ (1 + rng.below(255)));
    EXPECT_FALSE(read_index(altered, key_).ok()) << at;
    EXPECT_FALSE(read_index(text_.substr(0, at), key_).ok()) << at;
  }
}

TEST_F(ChannelIndexTest, OnlyMovesForward) {
  EXPECT_EQ(refusal([](auto&) {}), "");
  EXPECT_EQ(refusal([](auto& it) { it.set_version(it.version() + "^20270101.000000"); }), "");
  EXPECT_TRUE(refusal([](auto& it) { it.set_version("0.0.1"); }).contains("older"));
  EXPECT_TRUE(refusal([](auto& it) { it.set_issued(it.issued() - 1); }).contains("older"));
  EXPECT_TRUE(refusal([](auto& it) { it.set_expires(it.issued() + 1); }).contains("expired"));
  EXPECT_TRUE(refusal([](auto& it) { it.set_issued(it.expires() - 1); }).contains("future"));
  EXPECT_TRUE(refusal([](auto& it) { it.set_name("beta"); }).contains("channel beta"));
  EXPECT_TRUE(refusal([](auto& it) { it.mutable_images(0)->set_arch("other"); }).contains("without a new version"));
}

TEST_F(ChannelIndexTest, HasLimits) {
  EXPECT_TRUE(refusal([](auto& it) { it.set_format(2); }).contains("format 2"));
  EXPECT_TRUE(refusal([](auto& it) { it.set_expires(2 * it.expires()); }).contains("90 days"));
  EXPECT_TRUE(refusal([](auto& it) { it.mutable_images(0)->clear_files(); }).contains("1 to 33"));
  EXPECT_TRUE(
      refusal([](auto& it) { it.mutable_images(0)->mutable_files(0)->set_sha256("../a"); }).contains("SHA-256"));
}

TEST_F(ChannelIndexTest, FollowsOnlyPlainWebAddresses) {
  schema::ChannelSettings settings;
  settings.set_key(key_);
  for (const char* url : {"file:///srv", "git::https://example.org/a", "https://example.org/?archive=zip", "/"}) {
    settings.set_url(url);
    EXPECT_FALSE(complete_settings(settings).ok()) << url;
  }

  settings.set_url("http://example.org/stable/");
  ASSERT_TRUE(complete_settings(settings).ok());
  EXPECT_EQ(settings.url(), "http://example.org/stable");
}

// The first key names an index key, which signs `delegated`. Both are then replaced, and the new index key signs `rotated`.
class ChannelKeysTest : public testing::Test {
 protected:
  ChannelKeysTest() { record_.mutable_settings()->set_key(fixture("first.crt")); }
  static std::string fixture(const std::string& name) {
    return io::read_path("tests/data/channel-2/" + name, kLargestIndex).value();
  }
  std::string refusal(const std::string& text) {
    const Result<> accepted = accept_index(record_, text, {1'798'588'800'000'000'000});  // 2026-12-30
    return accepted.ok() ? "" : accepted.error().message();
  }

  schema::ChannelRecord record_;
};

TEST_F(ChannelKeysTest, ARevokedKeyLeavesNoVersionBehindAndDoesNotComeBack) {
  ASSERT_EQ(refusal(fixture("delegated")), "");
  record_.mutable_index()->set_version("999");
  EXPECT_TRUE(refusal(fixture("delegated")).contains("older"));

  ASSERT_EQ(refusal(fixture("rotated")), "");
  EXPECT_EQ(record_.keys().serial(), 2U);
  EXPECT_TRUE(refusal(fixture("delegated")).contains("not signed"));
}

TEST_F(ChannelKeysTest, StatementsCountOnlyFromTheFollowedKey) {
  record_.mutable_settings()->set_key(io::read_path("tests/data/channel-1/channel.crt", kLargestIndex).value());
  EXPECT_TRUE(refusal(fixture("rotated")).contains("not signed"));
}

TEST_F(ChannelKeysTest, AnAlteredIndexChangesNoKey) {
  const std::string text = fixture("rotated");
  for (size_t at = 0; at < text.size() - 4; at += 97) {
    std::string altered = text;
    altered[at] ^= 1;
    EXPECT_NE(refusal(altered), "") << at;
    EXPECT_NE(refusal(text.substr(0, at)), "") << at;
  }
  EXPECT_FALSE(record_.has_keys());
}

}  // namespace
}  // namespace steppe::rollout
