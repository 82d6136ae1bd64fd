#include "agent/fetch/artifact_sources.h"

#include <gtest/gtest.h>

#include "agent/fetch/s3_signature.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

std::string understood(const std::string& text, std::map<std::string, std::string> options = {}) {
  const Result<ArtifactSource> source = ArtifactSource::parse(text, options);
  if (!source.ok()) return "refused";
  if (const auto& git = source->git) return "git " + source->url + " " + git->ref + " " + git->directory;
  if (const auto& s3 = source->s3) return "s3 " + source->url + " " + s3->region + " " + s3->key_id;
  return source->url;
}

TEST(ArtifactSource, ReadsGoGettersNotation) {
  EXPECT_EQ(understood("https://a/b.git?ref=c"), "https://a/b.git?ref=c");
  EXPECT_EQ(understood("git::https://a/b.git//c/d?ref=v1"), "git https://a/b.git v1 c/d");
  EXPECT_EQ(understood("github.com/a/b/c", {{"ref", "main"}}), "git https://github.com/a/b main c");
  EXPECT_EQ(understood("git://a:1/b"), "git http://a:1/b  ");
  EXPECT_EQ(understood("b.s3-eu-west-1.amazonaws.com/a b"), "s3 https://b.s3-eu-west-1.amazonaws.com/a%20b eu-west-1 ");
  EXPECT_EQ(understood("s3::http://h:9000/b/k?aws_access_key_id=i&aws_access_key_secret=s&version=a+b"),
            "s3 http://h:9000/b/k?versionId=a%2Bb us-east-1 i");
  for (const char* text : {"git::file:///etc", "git::ext::sh -c x://", "git::https://a/b?ref=--upload-pack=x",
                           "git@a:b", "git::https://a/b?depth=x", "git::https://a/b?checksum=c", "s3::https://h/b/",
                           "s3::ftp://h/b", "s3::https://h/b?aws_access_key_id=i"})
    EXPECT_EQ(understood(text), "refused") << text;
}

TEST(ArtifactSource, GitAndS3LeadToHttpAloneWhateverIsWritten) {
  const std::vector<std::string> pieces = {
      "git::", "s3::", "git://", "s3://", "http://", "file://", "github.com/",    "/", "//", "?", "&",
      "ref=",  "-",    "%",      "%2",    "a",       "..",      ".amazonaws.com", "@", "::"};
  SeededRng rng(1);
  for (int round = 0; round < 20'000; ++round) {
    ArtifactFetcher::Request request;
    request.mode = "any";
    for (uint64_t i = rng.below(7); i > 0; --i) request.source += pieces[rng.below(pieces.size())];
    const Result<ArtifactPlan> plan = ArtifactPlan::make(request);
    if (!plan.ok() || (!plan->git && !plan->s3)) continue;
    EXPECT_TRUE(plan->url.scheme == "http" || plan->url.scheme == "https") << request.source;
    EXPECT_FALSE(plan->git.value_or(GitSource()).ref.starts_with('-')) << request.source;
  }
}

// The example "GET Object" of Amazon's "Signature Calculations for the Authorization Header".
TEST(S3Signature, IsThatOfAmazonsExample) {
  std::map<std::string, std::string> headers{{"Range", "bytes=0-9"}};
  sign_s3_request(Url::parse("https://examplebucket.s3.amazonaws.com/test.txt").value(),
                  {"us-east-1", "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""},
                  parse_rfc3339("2013-05-24T00:00:00Z").value(), headers);
  EXPECT_TRUE(headers["Authorization"].ends_with("f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"))
      << headers["Authorization"];
}

}  // namespace
}  // namespace steppe::client
