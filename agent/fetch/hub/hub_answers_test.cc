// tests/integration/jobs/models.sh has whole lookups, against a stand-in for the Hub.
#include "agent/fetch/hub/hub_answers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::hub {
namespace {

using testing::HasSubstr;

// Two entries are as the Hub lists them for HuggingFaceTB/SmolLM2-135M-Instruct.
constexpr std::string_view kListing = R"([
  {"type":"directory","oid":"1","size":0,"path":"onnx"},
  {"type":"file","oid":"36293b6099200eb8aeb55ae2c01bca2ba46d80d0","size":861,"path":"config.json"},
  {"type":"file","oid":"2ef707371406f95f8aa91fb03a75f22f3c568299","size":269060552,
   "lfs":{"oid":"5af571cbf074e6d21a03528d2330792e532ca608f24ac70a143f6b369968ab8c","size":269060552,"pointerSize":134},
   "path":"model.safetensors"}])";

TEST(HubAnswers, AListingHasFilesWithTheirSizesAndLfsDigests) {
  const std::vector<ListedFile> files = read_listing(kListing).value();
  ASSERT_EQ(files.size(), 2U);
  EXPECT_EQ(files[0].blob_id, "36293b6099200eb8aeb55ae2c01bca2ba46d80d0");
  EXPECT_EQ(files[0].lfs_sha256, "");
  EXPECT_EQ(files[1].path, "model.safetensors");
  EXPECT_EQ(files[1].size, 269060552U);
  EXPECT_THAT(files[1].lfs_sha256, testing::StartsWith("5af571cb"));
}

TEST(HubAnswers, APageOfAnotherKindIsRefused) {
  EXPECT_THAT(read_listing("<html>Sign in</html>").error().message(), HasSubstr("no JSON array"));
  EXPECT_THAT(read_listing(R"([{"type":"file","path":"a","size":-1}])").error().message(), HasSubstr("a size"));
  EXPECT_THAT(read_commit(R"({"sha":"../../x"})").error().message(), HasSubstr("names no commit"));
  EXPECT_EQ(read_commit(R"({"sha":")" + std::string(40, 'a') + "\"}").value(), std::string(40, 'a'));
}

TEST(HubAnswers, AListingThatIsCutShortIsNeverTakenForAShorterOne) {
  for (size_t size = 0; size < kListing.size(); ++size)
    EXPECT_FALSE(read_listing(kListing.substr(0, size)).ok()) << size;
}

TEST(HubAnswers, OneDamagedByteChangesAtMostOneFile) {
  const std::vector<ListedFile> whole = read_listing(kListing).value();
  SeededRng rng(584);
  int accepted = 0;
  for (int round = 0; round < 3000; ++round) {
    std::string text(kListing);
    text[rng.below(text.size())] = static_cast<char>(rng.below(128));
    const auto files = read_listing(text);
    if (!files.ok()) continue;

    ++accepted;
    EXPECT_LE(files->size(), whole.size()) << text;
    EXPECT_TRUE(std::ranges::any_of(*files, [&](const ListedFile& file) {
      return std::ranges::contains(whole, file.blob_id, &ListedFile::blob_id);
    })) << text;
  }
  EXPECT_GT(accepted, 500);
}

TEST(HubAnswers, OnlyTheQueryOfTheNextLinkCounts) {
  EXPECT_EQ(next_page_query(R"(<https://other.example/tree?cursor=a,b>; rel="next")"), "?cursor=a,b");
  EXPECT_EQ(next_page_query(R"(<https://h/t?cursor=1>; rel="prev", <https://h/t?cursor=3>; rel="next")"), "?cursor=3");
  for (const char* last : {"", R"(<https://h/t?cursor=1>; rel="prev")", "<?x"}) EXPECT_EQ(next_page_query(last), "");
}

TEST(HubAnswers, ARefusalSaysWhatToDo) {
  const client::HttpHeaders gated{{"x-error-code", "GatedRepo"}};
  const client::HttpHeaders bad_token{{"x-error-message", "Invalid credentials in Authorization header"}};
  EXPECT_THAT(explain_refusal(401, gated, Token::kAbsent), HasSubstr("give the artifact the option token"));
  EXPECT_THAT(explain_refusal(403, gated, Token::kSent), HasSubstr("the token has no access"));
  EXPECT_THAT(explain_refusal(401, bad_token, Token::kSent), HasSubstr("does not accept the token"));
  EXPECT_THAT(explain_refusal(401, {}, Token::kAbsent), HasSubstr("no such model"));
  EXPECT_THAT(explain_refusal(404, {{"x-error-code", "RevisionNotFound"}}, Token::kAbsent),
              HasSubstr("no such branch"));
  EXPECT_EQ(explain_refusal(503, {}, Token::kAbsent), "");
}

}  // namespace
}  // namespace steppe::hub
