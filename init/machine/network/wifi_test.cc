#include "init/machine/network/wifi.h"

#include <gtest/gtest.h>

namespace steppe::network {
namespace {

WifiSettings two_networks() {
  return {{{"a \"b\"\n", "pass \"#word", WifiNetwork::Security::kWpa3, true}, {"c", std::string(64, 'f')}}, "DE"};
}

TEST(Wifi, ANameStaysAName) {
  EXPECT_EQ(
      supplicant_config(two_networks()),
      "sae_pwe=2\np2p_disabled=1\ncountry=DE\n"
      "network={\nssid=61202262220a\nscan_ssid=1\npriority=2\nproto=RSN\nkey_mgmt=SAE\nieee80211w=2\nsae_password="
      "70617373202223776f7264\n}\n"
      "network={\nssid=63\nscan_ssid=0\npriority=1\nproto=RSN\nkey_mgmt=WPA-PSK WPA-PSK-SHA256 \nieee80211w=1\npsk=" +
          std::string(64, 'f') + "\n}\n");
}

TEST(Wifi, TheKeyIsThatOfTheStandardsExample) {
  EXPECT_TRUE(supplicant_config({{{"IEEE", "password"}}})
                  .contains("psk=f42c6fc52df0ebef9ebb4b90b38a5f902e83fe1b135a70e23aed762e9710a12e\n"));
}

TEST(Wifi, OnlyOurOwnWordsAreShown) {
  const auto shown = [](std::string_view line) { return read_supplicant_line(two_networks(), line).text; };
  EXPECT_EQ(shown("wlan0: CTRL-EVENT-CONNECTED - Connection to 02:00:00:00:01:00 completed [id=0 id_str=]"),
            R"(joined "a \"b\"\n")");
  EXPECT_EQ(shown("wlan0: CTRL-EVENT-SSID-TEMP-DISABLED id=1 ssid=\"c\" auth_failures=1 duration=10 reason=WRONG_KEY"),
            "the passphrase for \"c\" is wrong");
  EXPECT_EQ(shown("wlan0: CTRL-EVENT-SSID-TEMP-DISABLED id=2 reason=WRONG_KEY"), "");
  EXPECT_EQ(shown("wlan0: Trying to associate with SSID 'x: CTRL-EVENT-CONNECTED id=0 '"), "");
  EXPECT_EQ(shown("Line 9: failed to parse psk '\"pass \"#word\"'."), "");
}

}  // namespace
}  // namespace steppe::network
