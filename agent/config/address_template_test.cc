#include "agent/config/address_template.h"

#include <gtest/gtest.h>

namespace steppe::config {
namespace {

const std::vector<device::Interface> kMachine = {
    {"eth0", true, false, {{"192.168.1.7", 24}, {"2a01:4f8::7", 64, true}, {"fe80::1", 64, true, true}}},
    {"eth0.9", false, false, {{"10.9.0.1", 30}}},
    {"lo", true, true, {{"127.0.0.1", 8}, {"::1", 128, true}}},
    {"wan", true, false, {{"93.184.215.14", 22}}},
    {"wg0", true, false, {{"10.0.0.7", 16}}},
};

TEST(AddressTemplate, NamesAnAddressOfTheMachine) {
  const std::pair<const char*, const char*> cases[] = {
      {"10.0.0.1", "10.0.0.1"},
      {"{{- GetPrivateIP -}} ", "10.0.0.7"},
      {"{{GetPrivateIP}}:4646", "10.0.0.7:4646"},
      {"{{ GetPublicIP }}", "93.184.215.14"},
      {"{{ GetInterfaceIP \"wg0\" }}", "10.0.0.7"},
      {"{{ GetInterfaceIP `^eth0$` }}", "192.168.1.7"},
      {"{{ GetPrivateInterfaces | include \"network\" \"10.0.0.0/8\" | attr \"address\" }}", "10.0.0.7"},
      {"{{ GetPublicInterfaces | exclude \"type\" \"IPv4\" | attr \"address\" }}", "2a01:4f8::7"},
      {"{{ GetAllInterfaces|include \"name\" \"^eth0\"|attr \"address\" }}", "192.168.1.7"},
      {"{{ GetAllInterfaces | include \"network\" \"127.0.0.0/9\" | attr \"name\" }}", "lo"},
  };
  for (const auto& [text, address] : cases) EXPECT_EQ(fill_address(text, &kMachine).value_or("none"), address) << text;
}

TEST(AddressTemplate, SaysWhatToWriteInstead) {
  for (const char* text : {"{{ GetInterfaceIP }}", "{{ GetInterfaceIP \"eth[01\" }}", "{{ GetPrivateIP | join }}", "{{ GetPrivateIP",
                           "{{ GetAllInterfaces | include \"network\" \"ten\" | attr \"address\" }}",
                           "{{ GetAllInterfaces | attr \"mtu\" }}", "{{ }}", "{{ | }}", "{{ GetInterfaceIP \"eth0 }}"}) {
    const auto filled = fill_address(text, &kMachine);
    ASSERT_FALSE(filled.ok()) << text;
    EXPECT_NE(filled.error().message().find("such as {{ GetPrivateIP }}"), std::string::npos) << filled.error().message();
    const auto anywhere = fill_address(text, nullptr);
    ASSERT_FALSE(anywhere.ok()) << text;
    EXPECT_EQ(anywhere.error().message(), filled.error().message());
  }
  EXPECT_EQ(fill_address("{{ GetInterfaceIP \"eth1\" }}:80", &kMachine).error().code(), Code::kNotFound);
  EXPECT_EQ(fill_address("{{ GetInterfaceIP \"eth1\" }}", &kMachine).error().message(), "{{ GetInterfaceIP \"eth1\" }}: no interface of this machine has such an address");
}

}  // namespace
}  // namespace steppe::config
