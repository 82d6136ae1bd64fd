#include "agent/fetch/artifact_note.h"

#include <gtest/gtest.h>

#include "agent/fetch/retry_after.h"
#include "init/base/rng.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::note_test {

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

}  // namespace steppe::client::note_test
