#include "agent/compose/current_secrets.h"

#include <gtest/gtest.h>

namespace steppe::compose {
namespace {

constexpr const char* kFileWithSecrets = R"(services:
  db: {image: a, environment: [PW]}
  web: {image: a, environment: {URL: "db://me:${PW}@db", KEY: "${KEY}", TWIN: "${TWIN}"}}
)";
constexpr const char* kDbSecrets = "nomad/jobs/shop/db/db";
constexpr const char* kWebSecrets = "nomad/jobs/shop/web/web";

TEST(CurrentSecrets, PutsEachChangedValueIntoItsOwnEntry) {
  PastedFile source{kFileWithSecrets, "# mine\nTWIN=same\nKEY=same\nPW=\"one\ntwo\"\n", "shop"};
  const ServiceSecrets current{{kDbSecrets, {{"PW", "it's $new"}}},
                               {kWebSecrets, {{"URL", "db://me:it's $new@db"}, {"KEY", "new"}, {"TWIN", "same"}}}};
  EXPECT_TRUE(show_current_secrets(source, {}, current).empty());
  EXPECT_EQ(source.env, "# mine\nTWIN=same\n" + env_line("KEY", "new") + env_line("PW", "it's $new"));
  EXPECT_EQ(translate_pasted(source).value().variables, current);
}

TEST(CurrentSecrets, LeavesAnEntryThatAnotherServiceStillHas) {
  PastedFile source{kFileWithSecrets, "PW=old\nKEY=k\nTWIN=t", "shop"};
  ServiceSecrets current = translate_pasted(source).value().variables;
  current[kDbSecrets]["PW"] = "new";
  EXPECT_EQ(show_current_secrets(source, {}, current).size(), 1U);
  EXPECT_EQ(source.env, "PW=old\nKEY=k\nTWIN=t");
}

TEST(CurrentSecrets, AnEditChangesOnlyWhatItHasChanged) {
  const ServiceSecrets opened{{kWebSecrets, {{"A", "old"}, {"B", "old"}, {"C", "old"}}}};
  const ServiceSecrets current{{kWebSecrets, {{"A", "rotated"}, {"B", "old"}, {"C", "rotated"}}}};
  ServiceSecrets edited{{kWebSecrets, {{"A", "old"}, {"B", "typed"}, {"C", "typed"}}}};

  const SecretChanges changes = keep_current_secrets(opened, current, edited);
  EXPECT_EQ(edited[kWebSecrets], (Items{{"A", "rotated"}, {"B", "typed"}, {"C", "typed"}}));
  EXPECT_EQ(changes.losses,
            std::vector<std::string>{"C of the service web loses the value that was set in its variable"});
}

}  // namespace
}  // namespace steppe::compose
