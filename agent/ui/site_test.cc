#include "agent/ui/site.h"

#include <gtest/gtest.h>

#include "agent/ui/assets.h"

namespace steppe::ui {
namespace {

http::Response get(std::string path, const SiteSettings& settings = {}, http::Headers headers = {}) {
  return serve_site({.method = "GET", .path = std::move(path), .headers = std::move(headers)}, settings);
}

TEST(Site, LeavesOtherPathsToTheApi) {
  for (const char* path : {"/v1/jobs", "/uix", "/v1/ui/"}) EXPECT_FALSE(is_site_path(path)) << path;
}

TEST(Site, APageAtAnyDepthFindsItsFiles) {
  EXPECT_EQ(*http::find_header(get("/").headers, "Location"), "ui/");
  EXPECT_TRUE(get("/ui/").body.contains(R"(<base href="./">)"));
  EXPECT_TRUE(get("/ui/jobs/a%2Fb@default/versions").body.contains(R"(<base href="./../../">)"));
}

TEST(Site, TheLabelStaysText) {
  const std::string page = get("/ui/", {.label = R"("><script>)"}).body;
  EXPECT_TRUE(page.contains("label=%22%3E%3Cscript%3E")) << page;
}

TEST(Site, FilesAreCompressedOnlyForThoseWhoAsk) {
  for (const Asset& asset : assets()) {
    if (!asset.path.starts_with("assets/")) continue;
    const std::string path = "/ui/" + std::string(asset.path);
    EXPECT_EQ(get(path, {}, {{"Accept-Encoding", "gzip, br"}}).body, asset.gzip);
    EXPECT_EQ(get(path).body.size(), asset.size);
  }
  EXPECT_EQ(get("/ui/assets/../../v1/jobs").status, 404);
}

TEST(Site, OnlyReads) { EXPECT_EQ(serve_site({.method = "POST", .path = "/ui/"}, {}).status, 405); }

}  // namespace
}  // namespace steppe::ui
