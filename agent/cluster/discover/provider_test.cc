#include "agent/cluster/discover/provider.h"

#include <gtest/gtest.h>

#include "agent/cluster/discover/kept_answer.h"
#include "agent/cluster/discover/srv.h"

namespace steppe::discover {
namespace {

TEST(Provider, QuotesAreReadAndCredentialsHidden) {
  const auto provider =
      parse_provider(R"(tag_key="a \"b\\" provider = aws tag_value='x=y' access_key_id=ID secret_access_key=S/+==)");
  ASSERT_TRUE(provider.ok()) << provider.error().message();
  EXPECT_EQ(provider->get("tag_key"), "a \"b\\");
  EXPECT_EQ(provider->get("secret_access_key"), "S/+==");
  EXPECT_TRUE(provider->shown.ends_with(R"(tag_value="x=y" access_key_id=<redacted> secret_access_key=<redacted>)"));
  EXPECT_EQ(parse_provider("provider=srv service=steppe domain=example.org")->type, "_steppe._tcp.example.org");
}

TEST(Provider, AMistakeIsNamedAndShowsNoCredential) {
  const std::pair<const char*, const char*> cases[] = {
      {"provder=hetzner api_token=MARK", "provider=NAME"},
      {"provider=hetzner api_tokn=MARK", "has no \"api_tokn\""},
      {"provider=hetzner api_token MARK", "word 2"},
      {"provider=hetzner api_token=a MARK=", "has no"},
      {"provider=hetzner api_token=\"MARK", "not closed"},
      {"provider=hetzner api_token=\"MARK\r\nX: y\"", "control"},
      {"provider=hetzner location= api_token=MARK", "missing"},
      {"provider=hetzner,api_token=MARK", "double quotes"},
      {"provider=hetzner api_token=a api_token=MARK", "twice"},
      {"provider=hetzner address_type=MARK", "private_v4"},
      {"provider=aws tag_key=a tag_value=b secret_access_key=MARK", "both"},
      {"provider=aws tag_key=a tag_value=b endpoint=https://a:MARK@b", "endpoint="},
      {"provider=aws tag_key=a tag_value=b service=ecs", "ECS"},
      {"provider=azure tag_name=a vm_scale_set=b", "either"},
      {"provider=gce label_key=a", "label_value="},
      {"provider=srv service=a", "domain="},
  };
  for (const auto& [text, said] : cases) {
    const auto provider = parse_provider(text);
    ASSERT_FALSE(provider.ok()) << text;
    EXPECT_TRUE(provider.error().message().contains(said)) << provider.error().message();
    EXPECT_FALSE((provider.error().message() + without_credentials(text)).contains("MARK")) << text;
  }
}

TEST(Srv, EachTargetThatResolvesHasItsOwnPort) {
  using namespace std::string_literals;
  std::string answer = "\0\1\x81\x80\0\1\0\4\0\0\0\0\2_s\4_tcp\4test\0\0\x21\0\1"s;
  // "test" stands at byte 20.
  for (const std::string& data : {"\0\2\1y\xc0\x14"s, "\0\1\1x\xc0\x14"s, "\0\3\4gone\0"s, "\0\4\0"s})
    answer.append("\xc0\x0c\0\x21\0\1\0\0\0\1\0"s)
        .append(1, static_cast<char>(4 + data.size()))
        .append(4, '\0')
        .append(data);
  const auto resolve = [](const std::string& host, uint16_t port) -> Result<std::vector<io::Address>> {
    if (host == "gone") return Error(Code::kUnavailable, host);
    return std::vector<io::Address>{{.ip = host, .port = port}};
  };
  EXPECT_EQ(srv_addresses(as_bytes(answer), resolve).value(),
            (std::vector<io::Address>{{"", "x.test", 1}, {"", "y.test", 2}}));
  for (size_t size = 0; size < answer.size(); ++size)
    EXPECT_FALSE(srv_addresses(as_bytes(answer).first(size), resolve).ok());
  EXPECT_TRUE(is_srv_name("_s._tcp.test"));
  EXPECT_FALSE(is_srv_name("_gateway"));
}

TEST(KeptAnswer, ThePauseGrowsUntilSomethingChanges) {
  KeptAnswer kept;
  std::vector<int> asked;
  for (int second = 0; second < 145; ++second) {
    const MonoTime now = MonoTime() + std::chrono::seconds(second);
    if (!kept.due(now)) continue;
    asked.push_back(second);
    kept.keep(std::vector<io::Address>{{.ip = second < 100 ? "10.0.0.1" : "10.0.0.2"}}, now);
  }
  EXPECT_EQ(asked, (std::vector{0, 5, 15, 35, 75, 135, 140}));
  kept.keep(Error(Code::kUnavailable, ""), {});
  EXPECT_TRUE(kept.answer().ok());
  kept.keep(Error(Code::kNotFound, ""), {});
  EXPECT_FALSE(kept.answer().ok());
}

}  // namespace
}  // namespace steppe::discover
