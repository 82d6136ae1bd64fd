#include "agent/content/registry/route.h"

#include <gtest/gtest.h>

#include <format>

#include "init/base/rng.h"

namespace steppe::content {
namespace {

using Kind = RegistryRoute::Kind;

TEST(RegistryRoute, ANameMayHoldTheWordsOfRoutes) {
  SeededRng rng(1);
  const std::vector<std::string> words{"blobs", "manifests", "uploads", "tags", "list", "referrers", "app"};
  const std::vector<std::tuple<const char*, Kind, const char*>> routes{
      {"manifests/v1", Kind::kManifest, "v1"},
      {"blobs/sha256%3Aab", Kind::kBlob, "sha256:ab"},
      {"blobs/uploads/", Kind::kUploads, ""},
      {"blobs/uploads/12ab", Kind::kUpload, "12ab"},
      {"referrers/sha256:a", Kind::kReferrers, "sha256:a"},
      {"tags/list", Kind::kTags, ""}};

  for (int round = 0; round < 500; ++round) {
    std::string name = words[rng.below(words.size())];
    for (uint64_t more = rng.below(4); more > 0; --more) name += "/" + words[rng.below(words.size())];

    for (const auto& [rest, kind, reference] : routes) {
      const RegistryRoute route = RegistryRoute::parse(std::format("/v2/{}/{}", name, rest));
      EXPECT_EQ(std::tuple(route.kind, route.name, route.reference), std::tuple(kind, name, std::string(reference)));
    }
  }
}

TEST(RegistryRoute, TheFirstOfSeveralWordsIsTheNamespace) {
  const RegistryRoute one = RegistryRoute::parse("/v2/app/tags/list"),
                      three = RegistryRoute::parse("/v2/a/b/c/tags/list");
  EXPECT_EQ(one.space() + " " + one.repository(), "default app");
  EXPECT_EQ(three.space() + " " + three.repository(), "a b/c");
  EXPECT_EQ(RegistryRoute::parse("/v2/app").kind, Kind::kUnknown);
}

TEST(RegistryRoute, Ranges) {
  EXPECT_EQ(requested_range("bytes=2-4", 10), (ByteRange{2, 5}));
  EXPECT_EQ(requested_range("bytes=2-", 10), (ByteRange{2, 10}));
  EXPECT_EQ(requested_range("bytes=-3", 10), (ByteRange{7, 10}));
  EXPECT_EQ(requested_range("bytes=8-99", 10), (ByteRange{8, 10}));
  for (const char* header : {"bytes=10-", "bytes=4-2", "bytes=-0", "bytes=-", "2-4", "bytes=0-1,3-4"})
    EXPECT_EQ(requested_range(header, 10), std::nullopt) << header;
}

TEST(RegistryRoute, ThePasswordIsTheToken) {
  const auto token_in = [](const char* header) {
    return registry_token({.headers = {{"Authorization", header}}}).reveal();
  };
  EXPECT_EQ(token_in("Basic dXNlcjpzZWNyZXQ="), "secret");
  EXPECT_EQ(token_in("Bearer secret"), "secret");
  EXPECT_EQ(token_in("Basic !"), "");
}

}  // namespace
}  // namespace steppe::content
