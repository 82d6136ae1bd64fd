#include "agent/cli/debug/redaction.h"

#include <gmock/gmock.h>

namespace steppe::cli {
namespace {

using testing::HasSubstr;
using testing::Not;

TEST(Redaction, RemovesSecretsByTheirForm) {
  const std::pair<const char*, const char*> rows[] = {
      {"GET https://me:p/w@host:1/hook?k=v failed", "GET https://[removed]@host:1/[removed] failed"},
      {"join steppe1-client-AAAABBBBCCCC now", "join [removed] now"},
      {"got eyJhbGciOiJSUzI1NiJ9.e30.c2ln", "got [removed]"},
      {R"(api_key = "a \" b" port=1)", "api_key = [removed] port=1"},
      {R"("db.password" = "a"  # https://host/signed)", R"("db.password" = [removed]  # https://host/[removed])"},
      {"quiet steppe.config=x ro", "quiet steppe.config=[removed] ro"},
      {"id 01234567-89ab-cdef-0123-456789abcdef.", "id 01234567."},
      {"a -----BEGIN EC PRIVATE KEY-----\nabc", "a [removed]"},
      {"execute mysql -psesame: not found", "execute mysql [removed]"},
      {"execute PIN=1234 run: not found", "execute PIN [removed]"},
      {"execute /bin/run: not found", "execute /bin/run: not found"},
      {"node 10.0.0.1:4647 is down", "node 10.0.0.1:4647 is down"},
  };
  for (const auto& [text, shown] : rows) EXPECT_EQ(Redaction().of_text(text), shown);
}

TEST(Redaction, RemovesAllBelowAPrivateFieldAndNothingAfterIt) {
  const std::string shown = Redaction().of_json(R"({"Meta":{"a":["one",{"b":1234},"two"]},"Token":"six","N":"kept"})");
  for (const char* secret : {"one", "1234", "two", "six"}) EXPECT_THAT(shown, Not(HasSubstr(secret)));
  EXPECT_THAT(shown, HasSubstr("kept"));
}

TEST(Redaction, AValueThatIsSecretInOneAnswerIsRemovedFromOthers) {
  Redaction redaction;
  redaction.learn(R"({"Meta":{"wallet":"4AbCdEfG","longer":"4AbCdEfGhI","rack":"1"}})");
  EXPECT_EQ(redaction.of_text("1 pays 4AbCdEfGhI, 4AbCdEfG"), "1 pays [removed], [removed]");
}

TEST(Redaction, NoTruncatedAnswerShowsASecret) {
  const std::string answer = R"([{"Password":"sesame"},{"Env":{"A":"sesame"}}])";
  for (size_t size = 0; size <= answer.size(); ++size)
    EXPECT_THAT(Redaction().of_json(answer.substr(0, size)), Not(HasSubstr("ses")));
}

}  // namespace
}  // namespace steppe::cli
