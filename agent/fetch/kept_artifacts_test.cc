// tests/integration/containers/kept_downloads.sh shows what a node asks its sources for.
#include "agent/fetch/kept_artifacts.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "agent/fetch/retry_after.h"
#include "agent/lib/sigv4/signer.h"
#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::kept_test {

TEST(ArtifactNote, Version1Opens) {
  const std::string kept = kernel::read_host_file("tests/data/artifacts-1/note").value();
  const ArtifactNote note = ArtifactNote::decode(kept).value();
  EXPECT_TRUE(note.is_kept && !note.fault);
  EXPECT_EQ(note.etag, "\"v1\"");
  EXPECT_EQ(note.encode(), kept);

  const std::string fault = kernel::read_host_file("tests/data/artifacts-1/fault").value();
  EXPECT_EQ(ArtifactNote::decode(fault)->fault.value_or(Error(Code::kIo, "")).code(), Code::kInvalid);
  EXPECT_EQ(ArtifactNote::decode(fault)->encode(), fault);
}

TEST(ArtifactNote, NoDamagePutsALineBreakIntoARequest) {
  SeededRng rng(71);
  const std::string whole = kernel::read_host_file("tests/data/artifacts-1/note").value();
  for (int round = 0; round < 2000; ++round) {
    std::string damaged = whole;
    damaged[rng.below(damaged.size())] = static_cast<char>(rng.below(40));
    const Result<ArtifactNote> note = ArtifactNote::decode(damaged);
    EXPECT_TRUE(!note.ok() || (note->etag + note->last_modified).find_first_of("\r\n") == std::string::npos);
    EXPECT_FALSE(ArtifactNote::decode(whole.substr(0, rng.below(whole.size()))).ok());
  }
}

TEST(RetryAfter, IsSecondsOrADate) {
  const Duration longest = std::chrono::minutes(2);
  EXPECT_EQ(parse_retry_after("7", {}, longest), std::chrono::seconds(7));
  EXPECT_EQ(parse_retry_after("Thu, 01 Jan 1970 00:00:09 GMT", {}, longest), std::chrono::seconds(9));
  EXPECT_EQ(parse_retry_after("3600", {}, longest), longest);
  EXPECT_EQ(parse_retry_after("soon", {}, longest), Duration::zero());
}

class Kept : public testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(path_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(path_); }

  KeptArtifact artifact(const std::string& name, uint64_t version, const std::string& space = "default") const {
    const ArtifactFetcher::Request request{.source = "http://files/" + name,
                                           .destination = "local",
                                           .mode = "any",
                                           .space = space,
                                           .instance = "web",
                                           .job_version = version};
    return {path_, ArtifactPlan::make(request).value(), request};
  }

  void download(const std::string& name, uint64_t version) const {
    const PartialDownload partial = PartialDownload::claim(path_, name).value();
    std::ofstream(path_ + "/.downloads/" + sigv4::sha256_hex(name)) << name;
    ASSERT_TRUE(artifact(name, version).keep({.etag = "1", .is_kept = true}, partial).ok());
    artifact(name, version).note_use();
  }

  std::string left_on_short_disk(const KeptArtifact::Instances& instances) const {
    EXPECT_TRUE(KeptArtifact::collect(path_, instances, -1, {}).ok());
    std::string left;
    for (const char* name : {"a", "b", "c"}) left += artifact(name, 0).find({}).file ? name : "";
    return left;
  }

  std::string path_ = std::filesystem::temp_directory_path() / "steppe-kept-XXXXXX";
};

TEST_F(Kept, AnotherNamespaceFindsNothing) {
  download("a", 1);
  EXPECT_TRUE(artifact("a", 2).find({}).file);
  EXPECT_FALSE(artifact("a", 1, "other").find({}).file);
}

TEST_F(Kept, TheLastVersionThatWorkedKeepsItsFiles) {
  download("a", 1);
  download("b", 3);
  download("c", 6);
  EXPECT_EQ(left_on_short_disk({{"web", std::nullopt}}), "abc");
  EXPECT_EQ(left_on_short_disk({{"web", 4}}), "bc");  // Version 4 was an update in place.
  EXPECT_EQ(left_on_short_disk({{"web", 6}}), "c");
  EXPECT_EQ(left_on_short_disk({}), "");
}

}  // namespace steppe::client::kept_test
