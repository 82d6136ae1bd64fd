#include "agent/routes/front_door.h"

#include <gtest/gtest.h>

namespace steppe::agent {
namespace {

const http::Headers kBrowser{{"User-Agent", "Mozilla/5.0"}, {"Accept-Language", "en"}};

TEST(FrontDoor, ABrowsersGetChangesNothing) {
  for (const char* path : {"/v1/client/gc", "/v1/client/%67c", "/v1/client/allocation/a/gc"}) {
    EXPECT_TRUE(is_forgeable_write({.method = "GET", .path = path, .headers = kBrowser})) << path;
    EXPECT_FALSE(is_forgeable_write({.method = "PUT", .path = path, .headers = kBrowser})) << path;
    EXPECT_FALSE(is_forgeable_write({.method = "GET", .path = path, .headers = {{"User-Agent", "curl"}}})) << path;
  }
  EXPECT_FALSE(is_forgeable_write({.method = "GET", .path = "/v1/jobs", .headers = kBrowser}));
}

}  // namespace
}  // namespace steppe::agent
