#include "agent/tls/https_redirect.h"

#include <gtest/gtest.h>

namespace steppe::tls {
namespace {

TEST(HttpsRedirect, LeadsOnlyBrowsersToTheSamePlace) {
  EXPECT_EQ(https_location("GET /ui/jobs?a=b HTTP/1.1\r\nhost: [::1]:4646\r\n\r\n"), "https://[::1]:4646/ui/jobs?a=b");
  EXPECT_EQ(https_location("GET /v1/x HTTP/1.1\r\nHost: h\r\nAccept: text/html\r\n\r\n"), "https://h:80/v1/x");

  for (const char* request : {"", "\x16\x03\x01", "GET /v1/jobs HTTP/1.1\r\nHost: h\r\n\r\n",
                              "PUT / HTTP/1.1\r\nHost: h\r\n\r\n", "GET / HTTP/1.1\r\nHost: cut-o",
                              "GET / HTTP/1.1\r\nHost: a@b\r\n\r\n", "GET /ui/\nX:y HTTP/1.1\r\nHost: h\r\n\r\n"})
    EXPECT_EQ(https_location(request), "") << request;
}

}  // namespace

}  // namespace steppe::tls
