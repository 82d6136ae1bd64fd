#include "agent/lib/sockaddr/sockaddr.h"

#include <gtest/gtest.h>
#include <net/if.h>

#include <algorithm>
#include <format>
#include <random>

#include "init/base/text.h"

namespace steppe::sockaddr {
namespace {

// A host with a VPN, a VLAN, a container bridge, a floating address and an interface that is down.
std::vector<device::Interface> host() {
  constexpr uint32_t kEthernet = IFF_BROADCAST | IFF_MULTICAST;
  return {
      {"docker0", true, false, {{"172.17.0.1", 16}}, 6, kEthernet},
      {"eth0",
       true,
       false,
       {{"10.1.0.5", 20}, {"2001:4860::7", 64}, {"fe80::1", 64}},
       2,
       kEthernet,
       "02:00:5e:10:00:01",
       1500,
       true},
      {"eth0.100", true, false, {{"10.64.9.9", 12}}, 7, kEthernet},
      {"eth1", true, false, {{"192.168.7.100", 32}, {"192.168.7.5", 24}}, 3, kEthernet},
      {"eth10", false, false, {{"172.20.0.1", 14}}, 4, kEthernet},
      {"lo", true, true, {{"127.0.0.1", 8}, {"::1", 128}}, 1},
      {"tailscale0", true, false, {{"100.64.0.9", 32}}, 5, IFF_POINTOPOINT},
  };
}

std::string on_host(std::string_view pipeline) {
  const Result<Rendered> out = render(std::format("{{{{ {} }}}}", pipeline), host());
  return out.ok() ? out->text : "error: " + out.error().message();
}

TEST(Sockaddr, SelectsAndSorts) {
  const std::pair<const char*, const char*> cases[] = {
      {"GetPrivateIP", "10.1.0.5"},
      {"GetPublicIP", "2001:4860::7"},
      {"GetPrivateIPs", "10.64.9.9 172.20.0.1 172.17.0.1 10.1.0.5 192.168.7.5 192.168.7.100 100.64.0.9"},
      {"GetPublicIPs", "2001:4860::7"},
      {R"(GetInterfaceIP "eth0")", "10.1.0.5"},
      {R"(GetInterfaceIP "eth1")", "192.168.7.5"},
      {R"(GetInterfaceIP "^tail.*")", "100.64.0.9"},
      {R"(GetInterfaceIP "lo")", ""},
      {R"(GetInterfaceIPs "lo")", "127.0.0.1 ::1"},
      {R"(GetDefaultInterfaces | attr "name")", "eth0"},
      {R"(GetPrivateInterfaces | unique "name" | join "name" ",")", "eth0,eth0.100,docker0,eth1,tailscale0"},
      {R"(GetAllInterfaces | attr "name")", "lo"},
      {R"(GetAllInterfaces | include "flags" "loopback" | join "address" " ")", "127.0.0.1 ::1"},
      {R"(GetAllInterfaces | include "flags" "up|point-to-point" | attr "name")", "tailscale0"},
      {R"(GetAllInterfaces | include "flag" "down" | attr "name")", "eth10"},
      {R"(GetAllInterfaces | include "flags" "link-local unicast" | attr "string")", "fe80::1/64"},
      {R"(GetAllInterfaces | exclude "rfc" "1918|6598" | include "type" "IPv4" | join "name" " ")", "lo"},
      {R"(GetAllInterfaces | include "network" "100.64.0.0/10|172.17.0.0/16" | join "name" " ")", "tailscale0 docker0"},
      {R"(GetAllInterfaces | include "size" "32" | sort "-address" | attr "address")", "192.168.7.100"},
      {R"(GetAllInterfaces | include "address" "^172.*/14$" | attr "name")", "eth10"},
      {R"(GetAllInterfaces | include "port" "^0$" | len)", "11"},
      {R"(GetPrivateInterfaces | exclude "name" "docker.*|eth0" | sort "size" | attr "address")", "192.168.7.5"},
      {R"(GetAllInterfaces | sort "-private,name" | attr "address")", "2001:4860::7"},
      {R"(GetAllInterfaces | sort "default,-type" | offset 1 | limit 2 | join "address" " ")", "fe80::1 10.1.0.5"},
      {R"(GetAllInterfaces | offset -1 | attr "name")", "eth0.100"},
      {R"(. | include "name" "^eth1$" | len)", "2"},
      {R"(or (GetInterfaceIP "wg0") GetPrivateIP)", "10.1.0.5"},
  };
  for (const auto& [pipeline, text] : cases) EXPECT_EQ(on_host(pipeline), text) << pipeline;
}

TEST(Sockaddr, GivesAttributesAndCalculates) {
  const std::pair<const char*, const char*> cases[] = {
      {R"(attr "netmask")", "255.255.240.0"},
      {R"(attr "network")", "10.1.0.0"},
      {R"(attr "broadcast")", "10.1.15.255"},
      {R"(attr "first_usable")", "10.1.0.1"},
      {R"(attr "last_usable")", "10.1.15.254"},
      {R"(attr "mask_bits")", "20"},
      {R"(attr "size")", "4096"},
      {R"(attr "hex")", "0a010005"},
      {R"(attr "binary")", "00001010000000010000000000000101"},
      {R"(attr "octets")", "10 1 0 5"},
      {R"(attr "uint32")", "167837701"},
      {R"(attr "FLAGS")", "up|broadcast|multicast"},
      {R"(offset 1 | attr "size")", "18446744073709551616"},
      {R"(offset 1 | attr "last_usable")", "2001:4860::ffff:ffff:ffff:ffff"},
      {R"(math "address" "+256" | attr "address")", "10.1.1.5"},
      {R"(math "address" "-6" | attr "address")", "10.0.255.255"},
      {R"(math "network" "+2" | attr "address")", "10.1.0.2"},
      {R"(math "network" "-2" | join "address" " ")",
       "10.1.15.254 2001:4860::ffff:ffff:ffff:fffe fe80::ffff:ffff:ffff:fffe"},
      {R"(math "mask" "8" | attr "string")", "10.0.0.0/8"},
  };
  for (const auto& [step, text] : cases)
    EXPECT_EQ(on_host(std::format("GetDefaultInterfaces | {}", step)), text) << step;
  const char* whole =
      R"( {{- range GetDefaultInterfaces | limit 1 }}{{ .Name }} {{ .MTU }} {{ . | attr "address" }} {{ . }}{{ end -}} )";
  EXPECT_EQ(render(whole, host())->text,
            "eth0 1500 10.1.0.5 10.1.0.5/20 {2 1500 eth0 02:00:5e:10:00:01 up|broadcast|multicast}");
}

TEST(Sockaddr, FaultsAreFoundWithoutTheMachine) {
  for (const char* step :
       {R"(include "colour" "red")", R"(include "flags" "fast")", R"(include "network" "ten")", R"(include "name" "(")",
        R"(include "rfc" "1")", R"(include "size" "129")", R"(sort "age")", R"(unique "mtu")", R"(math "address" "1")",
        R"(math "times" "+1")", R"(limit "1")", "limit -1", R"(attr "mtu")", "attr", "first"}) {
    const std::string text = std::format(R"({{{{ GetAllInterfaces | include "name" "^none$" | {} }}}})", step);
    const Result<std::string> checked = render_example(text);
    ASSERT_FALSE(checked.ok()) << step;
    EXPECT_NE(checked.error().code(), Code::kNotFound) << step;
  }
  EXPECT_EQ(render_example(R"({{ GetPublicInterfaces | offset 3 | attr "address" }}:80)").value(), "10.0.0.5:80");
  EXPECT_TRUE(render(R"({{ GetInterfaceIP "wg0" }})", host())->found_nothing);
  EXPECT_EQ(render("{{ GetAllInterfaces | offset 12 }}", host()).error().code(), Code::kNotFound);
}

// `include` and `exclude` part the addresses between them, and `sort` loses none.
TEST(Sockaddr, FiltersPartitionAndSortsPermute) {
  const char* selectors[] = {R"("flags" "up|broadcast")", R"("flags" "forwardable|loopback")",
                             R"("rfc" "1918|4291")",      R"("type" "ipv4|ip")",
                             R"("name" "^eth.$")",        R"("network" "10.0.0.0/8|10.1.0.0/16")"};
  const char* orders[] = {"address", "default", "name", "port", "private", "size", "type"};
  const auto names = [](const std::string& pipeline) {
    const std::string text = on_host("GetAllInterfaces | " + pipeline + R"( | join "string" " ")");
    std::vector<std::string> found;
    for (const std::string_view word : split(text, ' ')) {
      if (!word.empty()) found.emplace_back(word);
    }
    std::ranges::sort(found);
    return found;
  };
  const std::vector<std::string> all = names("limit 99");
  for (unsigned seed = 0; seed < 50; ++seed) {
    std::mt19937 random(seed);
    const std::string by = selectors[random() % std::size(selectors)];
    const std::string sort = std::format(R"(sort "-{},{}")", orders[random() % 7], orders[random() % 7]);
    std::vector<std::string> both;
    std::ranges::merge(names(std::format("{} | include {}", sort, by)), names(std::format("exclude {} | {}", by, sort)),
                       std::back_inserter(both));
    EXPECT_EQ(both, all) << "seed " << seed;
  }
}

}  // namespace
}  // namespace steppe::sockaddr
