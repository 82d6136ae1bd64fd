#include "init/machine/secret_settings.h"

#include <gtest/gtest.h>

namespace steppe::machine {
namespace {

TEST(SecretSettings, AreHiddenAndRestored) {
  for (const std::string known :
       {"join { token = \"sesame\" }\n", "\xef\xbb\xbfjoin {\r\n key = \"sesame\" # why\r\n}\r\n",
        "join { servers = [\"provider=aws secret_access_key=sesame\"] }\n",
        "network {\n wifi \"a\" { passphrase = \"sesame 1\" }\n wifi \"b\" { passphrase = \"sesame 2\" }\n}\n",
        "proxy { http = \"http://me:sesame@proxy\" }\n",
        "agent {\n cluster { bootstrap_token = \"sesame\" }\n server { encrypt = \"sesame\" }\n}\n",
        "agent {\n cluster = { \"join_token\" = \"sesame\" }\n}\n"}) {
    const std::string document = hide_secret_settings(known);
    EXPECT_FALSE(document.contains("sesame")) << document;
    EXPECT_EQ(restore_secret_settings(document, known).value_or(""), known);
    EXPECT_FALSE(restore_secret_settings(document, "").ok());
  }
}

TEST(SecretSettings, AHeredocKeepsItsBlockIntact) {
  const std::string known = "join {\n token = <<E\nsesame\nE\n rack = \"a\"\n}\n";
  const std::string document = hide_secret_settings(known);
  EXPECT_EQ(document, "join {\n token = \"(hidden)\"\n rack = \"a\"\n}\n");
  EXPECT_TRUE(restore_secret_settings(document, known).value_or("").contains("<<E\nsesame\nE\n"));
}

TEST(SecretSettings, APassphraseDoesNotMoveToAnotherNetwork) {
  EXPECT_FALSE(restore_secret_settings("network {\n wifi \"b\" { passphrase = \"(hidden)\" }\n}\n",
                                       "network {\n wifi \"a\" { passphrase = \"sesame\" }\n}\n")
                   .ok());
}

}  // namespace

}  // namespace steppe::machine
