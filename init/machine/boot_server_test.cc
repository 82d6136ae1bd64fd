#include "init/machine/boot_server.h"

#include <gtest/gtest.h>

#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

using namespace std::string_literals;

std::string asked(const std::vector<Setting>& settings, Started started) {
  const Result<std::optional<BootServer>> server = boot_server(settings, started);
  if (!server.ok()) return "a fault";
  return *server ? "<" + (*server)->url + "> " + (*server)->key : "nobody";
}

TEST(BootServer, OnlyMachinesFromTheNetworkAskUntold) {
  using enum Started;
  EXPECT_EQ(asked({}, kOtherwise), "nobody");
  EXPECT_EQ(asked({}, kOverNetwork), "<> ");
  EXPECT_EQ(asked({{"netboot", "off"}, {"netboot_key", "k"}}, kOverNetwork), "nobody");
  EXPECT_EQ(asked({{"netboot", ""}}, kOtherwise), "<> ");
  EXPECT_EQ(asked({{"netboot_key", "k"}}, kOtherwise), "<> k");
  EXPECT_EQ(asked({{"netboot", "http://10.0.0.1:4650/"}}, kOtherwise), "<http://10.0.0.1:4650> ");
  EXPECT_EQ(asked({{"netboot", "10.0.0.1"}}, kOtherwise), "a fault");
  EXPECT_EQ(asked({{"netboot_key", ""}}, kOverNetwork), "a fault");
}

TEST(BootServer, TheFirmwareSaysWhereTheImageCameFrom) {
  const auto node = [](char type, char subtype) { return std::string{type, subtype, 6, 0, 1, 2}; };
  const auto option = [](std::string path) {
    path += "\x7f\xff\x04\0"s;
    return "\7\0\0\0\1\0\0\0"s + static_cast<char>(path.size()) + "\0N\0e\0t\0\0\0"s + path;
  };
  const std::string pci = node(1, 1), card = pci + node(3, 11) + node(3, 12), whole = option(card);
  EXPECT_EQ(boot_option_name("\6\0\0\0\x1a\0"s), "Boot001A");
  EXPECT_EQ(boot_option_name(""), "");
  EXPECT_EQ(started_by(whole), Started::kOverNetwork);
  EXPECT_EQ(started_by(whole, "\6\0\0\0\0"s), Started::kOverNetwork);
  EXPECT_EQ(started_by(whole, "\6\0\0\0\1"s), Started::kOtherwise) << "Secure Boot";
  EXPECT_EQ(started_by(option(pci + node(3, 5))), Started::kOtherwise);
  EXPECT_EQ(started_by(option(card + node(3, 19))), Started::kOtherwise);
  EXPECT_EQ(started_by(option(card + node(4, 1))), Started::kOtherwise);
  for (size_t size = 0; size < whole.size(); ++size) EXPECT_EQ(started_by(whole.substr(0, size)), Started::kOtherwise);
}

TEST(BootServer, AJoinByTokenHasServersAlone) {
  const auto faults = [](const std::string& inside) {
    hcl::Diagnostics found;
    read_machine_config("x", "version = 1\njoin {\n" + inside + "\n}\n", found);
    return found.text();
  };
  const std::string servers = "servers = [\"a\"]\n", token = "token = \"abcd.efgh.ijkl\"\n";
  EXPECT_EQ(faults(servers + token), "");
  EXPECT_TRUE(faults(token).contains("servers alone"));
  EXPECT_TRUE(faults(servers + token + "rack = \"r1\"").contains("servers alone"));
  EXPECT_TRUE(faults(servers + "token = \"abcd.ef\\ngh.ijkl\"").contains("is no token"));
}

}  // namespace
}  // namespace steppe::machine
