#include "agent/lib/url/url.h"

#include <gtest/gtest.h>

#include "agent/lib/url/percent_encoding.h"
#include "init/base/bytes.h"

namespace steppe {
namespace {

TEST(Url, HasItsParts) {
  const Url url = Url::parse("HTTPS://[fd00::7]:8443?a=1#part").value();
  EXPECT_EQ(url.scheme, "https");
  EXPECT_EQ(url.host, "fd00::7");
  EXPECT_EQ(url.port, 8443);
  EXPECT_EQ(url.authority, "[fd00::7]:8443");
  EXPECT_EQ(url.target, "/?a=1");

  EXPECT_EQ(Url::parse("http://[::1]").value().port, 80);
  constexpr UrlScheme kSyslog[] = {{"tcp+tls", 6514}};
  EXPECT_EQ(Url::parse("tcp+tls://logs", kSyslog).value().port, 6514);
}

TEST(Url, TakesWhatGoTakes) {
  for (const std::string target : {"/a|b", "/a[1].tgz", "/é.tgz", "/a^b", "/a?f[x]={1}", "/a?b=100%"})
    EXPECT_EQ(Url::parse("http://h" + target).value().target, target);
  EXPECT_EQ(Url::parse("http://u:p@ss@h/").value().authorization, "Basic " + base64(as_bytes("u:p@ss")));
}

TEST(Url, RefusesWithoutQuotingASecret) {
  const std::pair<const char*, Code> cases[] = {
      {"u:Sesame@h/a", Code::kUnsupported},       {"u:Sesame@h/?next=http://a", Code::kUnsupported},
      {"ftp://u:Sesame@h", Code::kUnsupported},   {"http://u:Sesame@", Code::kInvalid},
      {"http://u:Sesame", Code::kInvalid},        {"http://h:0/?Sesame", Code::kInvalid},
      {"http://h/Sesame\r\nA: 1", Code::kInvalid}};
  for (const auto& [text, code] : cases) {
    const Error error = Url::parse(text).error();
    EXPECT_EQ(error.code(), code) << text;
    EXPECT_FALSE(error.message().contains("esame")) << error.message();
  }
}

TEST(PercentEncoding, KeepsOnlyWhatItIsTold) {
  EXPECT_EQ(percent_encode("aZ9-._~/ +é"), "aZ9-._~%2F%20%2B%C3%A9");
  EXPECT_EQ(percent_encode("a-._~", "-._"), "a-._%7E");
  EXPECT_EQ(form_encode("a b+~"), "a+b%2B~");
}

TEST(PercentEncoding, ABrokenEscapeStaysOrIsRefused) {
  EXPECT_EQ(percent_decode("%41%2f+%2541").value(), "A/+%41");
  for (const char* broken : {"%", "a%4", "%zz", "%%"}) {
    EXPECT_EQ(percent_decode_leniently(broken), broken);
    EXPECT_EQ(percent_decode(broken).error().code(), Code::kInvalid);
  }
}

}  // namespace
}  // namespace steppe
