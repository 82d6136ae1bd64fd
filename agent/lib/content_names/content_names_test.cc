#include "agent/lib/content_names/content_names.h"

#include <gtest/gtest.h>

#include "init/base/rng.h"

namespace steppe::content {
namespace {

const std::string kDigest = "sha256:" + std::string(64, 'a');

TEST(ContentNames, RepositoriesFollowTheSpecification) {
  for (const char* name : {"a", "a/b", "a.b", "a_b", "a__b", "a---b", "0/1-2"})
    EXPECT_TRUE(is_repository(name)) << name;
  for (const char* name : {"", "A", "a/", "/a", "a//b", "a..b", "a___b", "a._b", "-a", "a-", "a b", "a:1"})
    EXPECT_FALSE(is_repository(name)) << name;
}

TEST(ContentNames, OnlyRelativePathsAreLocal) {
  for (const char* source : {".", "./app", "../app", "app", "app.tar.gz", "build/app", "./${meta.x}"})
    EXPECT_TRUE(is_local_path(source)) << source;
  for (const char* source : {"", "/srv/app", "file:///app", "https://a/b", "github.com/a/b", "git@host:a/b", "s3::x",
                             "${meta.url}", "bucket.s3.amazonaws.com/key"})
    EXPECT_FALSE(is_local_path(source)) << source;
}

TEST(ContentNames, MalformedSourcesAreRefused) {
  for (const std::string& rest : {std::string("app"), kDigest, kDigest + "/", kDigest + "/a/b", kDigest + "/%2F",
                                  kDigest + "/..", kDigest + "/%0", kDigest + "/%00"})
    EXPECT_FALSE(ArtifactName::parse("steppe://" + rest).ok()) << rest;
  EXPECT_EQ(ArtifactName::parse("steppe://" + kDigest + "/a.zip?archive=false")->file_name, "a.zip");
}

TEST(ContentNames, AnyFileNameSurvivesItsSource) {
  SeededRng rng(1);
  const std::vector<std::string> parts{"a", "Z", ".", " ", "?", "%", "#", "${", "}", "\"", "é", ":", "&"};
  for (int round = 0; round < 2000; ++round) {
    ArtifactName name{.digest = kDigest};
    for (uint64_t count = 1 + rng.below(8); count > 0; --count) name.file_name += parts[rng.below(parts.size())];
    if (!is_file_name(name.file_name)) continue;

    EXPECT_EQ(name.text().find_first_of("${\"? "), std::string::npos);
    EXPECT_EQ(ArtifactName::parse(name.text()).value_or(ArtifactName()), name);
  }
}

}  // namespace
}  // namespace steppe::content
