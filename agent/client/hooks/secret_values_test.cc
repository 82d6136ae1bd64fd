#include "agent/client/hooks/secret_values.h"

#include <gtest/gtest.h>

namespace steppe::client {
namespace {

TEST(SecretValues, AreFoundAsErrorsQuoteThem) {
  struct Row {
    const char *secret, *text, *shown;
  };
  const Row rows[] = {
      {"open-sesame", "GET /open-sesame/a, xopen-sesamex", "GET /<redacted>/a, x<redacted>x"},
      {"Open Sesame&", "GET /Open%20Sesame%26", "GET /<redacted>"},
      {"Open-Sesame\n", "resolve open-sesame: no", "resolve <redacted>: no"},
      {"a\"b\\c\nd", R"(got "a\"b\\c\nd")", R"(got "<redacted>")"},
      {"https://u:p@chat.example/T0123?k=v", "GET chat.example/T0123: 404", "GET <redacted>: 404"},
      {"star", "restart star", "restart <redacted>"},
      {"1", "exit 1", "exit 1"},
      {"shop", "job shop", "job shop"},
  };
  for (const Row& row : rows) {
    SecretValues values([](std::string_view value) { return value == "shop"; });
    values.add(row.secret);
    EXPECT_EQ(values.removed_from(row.text), row.shown);
  }
}

TEST(SecretValues, LeaveEveryTextOfAnEventButNotItsNumbers) {
  SecretValues values([](std::string_view) { return false; });
  values.add("5000");
  TaskEvent event{.message = "5000",
                  .details = {{"cause_reason", "5000"}, {"new_key", "5000"}, {"start_delay", "5000"}}};

  values.remove_from(event);
  EXPECT_EQ(event.message, "<redacted>");
  EXPECT_EQ(event.details["cause_reason"], "<redacted>");
  EXPECT_EQ(event.details["new_key"], "<redacted>");
  EXPECT_EQ(event.details["start_delay"], "5000");
}

}  // namespace

}  // namespace steppe::client
