#include "init/machine/wifi_config.h"

#include <algorithm>
#include <array>

namespace steppe::machine {
namespace {

using Security = network::WifiNetwork::Security;

constexpr size_t kLongestSsid = 32, kShortestPassphrase = 8, kLongestPassphrase = 63, kMostWifiNetworks = 16;
constexpr std::array<std::string_view, 4> kSecurities = {"auto", "wpa2", "wpa3", "open"};  // as Security

Result<> must_be(bool fit, const char* expected) { return fit ? Result<>() : Result<>(Code::kInvalid, expected); }

bool is_wpa2_key(std::string_view text) {
  return text.size() == kLongestPassphrase + 1 &&
         text.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos;
}

// IEEE 802.11, J.4.1.
Result<> check_passphrase(std::string_view text) {
  const bool printable = std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
  return must_be(
      is_wpa2_key(text) || (printable && text.size() >= kShortestPassphrase && text.size() <= kLongestPassphrase),
      "must be 8 to 63 printable ASCII characters, or the 64 hexadecimal digits of a key");
}

network::WifiNetwork read_wifi_network(BodyReader& reader, const std::string& name) {
  network::WifiNetwork out{.name = name};
  std::string security = "auto";
  reader.text("security", security, [](std::string_view text) {
    return must_be(std::ranges::contains(kSecurities, text), "must be auto, wpa2, wpa3 or open");
  });
  out.security = static_cast<Security>(std::ranges::find(kSecurities, security) - kSecurities.begin());
  reader.flag("hidden", out.hidden);
  const bool given = reader.text("passphrase", out.passphrase, check_passphrase);
  if (given && out.security == Security::kOpen) reader.error("security", "an open network has no passphrase");
  if (!given && out.security != Security::kOpen)
    reader.error("passphrase", "is missing; for a network without one, write security = \"open\"");
  if (is_wpa2_key(out.passphrase) && out.security == Security::kWpa3)
    reader.error("security", "WPA3 needs the passphrase, not a key of 64 digits");
  return out;
}

}  // namespace

void read_wifi(BodyReader& network, network::WifiSettings& into) {
  network.text("wifi_country", into.country, [](std::string_view text) {
    return must_be(text.size() == 2 && std::ranges::all_of(text, [](char c) { return c >= 'A' && c <= 'Z'; }),
                   "must be a country's two capital letters, such as DE");
  });
  const auto check_name = [](std::string_view text) {
    return must_be(!text.empty() && text.size() <= kLongestSsid, "must be the network's name, of 1 to 32 bytes");
  };
  network.blocks("wifi", check_name, [&](BodyReader& inner, const std::string& name) {
    into.networks.push_back(read_wifi_network(inner, name));
  });
  if (into.networks.size() > kMostWifiNetworks) network.error("wifi", "at most 16 networks");
}

}  // namespace steppe::machine
