#include "init/machine/boot_server.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "init/base/bytes.h"
#include "init/machine/machine_config.h"

namespace steppe::machine {
namespace {

using namespace std::string_literals;

std::string asked(const std::vector<Setting>& settings, Started started) {
  const Result<std::optional<BootServer>> server = boot_server(settings, started);
  if (!server.ok()) return "a fault";
  return *server ? "<" + (*server)->url + "> " + (*server)->key + ((*server)->must_confirm ? "if it confirms" : "")
                 : "nobody";
}

TEST(BootServer, OnlyMachinesFromTheNetworkAskUntold) {
  using enum Started;
  EXPECT_EQ(asked({}, kOtherwise), "nobody");
  EXPECT_EQ(asked({}, kOverNetwork), "<> ");
  EXPECT_EQ(asked({}, kWithoutMedium), "<> if it confirms");
  EXPECT_EQ(asked({{"netboot", ""}}, kWithoutMedium), "<> ");
  EXPECT_EQ(asked({{"netboot_key", "k"}}, kWithoutMedium), "<> k");
  EXPECT_EQ(asked({{"netboot", "off"}}, kWithoutMedium), "nobody");
  EXPECT_EQ(asked({{"netboot", "off"}, {"netboot_key", "k"}}, kOverNetwork), "nobody");
  EXPECT_EQ(asked({{"netboot", ""}}, kOtherwise), "<> ");
  EXPECT_EQ(asked({{"netboot_key", "k"}}, kOtherwise), "<> k");
  EXPECT_EQ(asked({{"netboot", "http://10.0.0.1:4650/"}}, kOtherwise), "<http://10.0.0.1:4650> ");
  EXPECT_EQ(asked({{"netboot", "10.0.0.1"}}, kOtherwise), "a fault");
  EXPECT_EQ(asked({{"netboot_key", ""}}, kOverNetwork), "a fault");
}

std::string node(char type, char subtype, const std::string& data = "\1\2") {
  return std::string{type, subtype, static_cast<char>(4 + data.size()), 0} + data;
}

std::string option(std::string path) {
  path += "\x7f\xff\x04\0"s;
  return "\7\0\0\0\1\0\0\0"s + static_cast<char>(path.size()) + "\0N\0e\0t\0\0\0"s + path;
}

std::string text_variable(std::string_view text) {
  std::string variable = "\6\0\0\0"s;
  for (const char c : text) variable += {c, '\0'};
  return variable + "\0\0"s;
}

// A GUID in the order of its text, as firmware stores it.
std::string guid(std::string_view digits) {
  std::string bytes = *unhex(digits);
  for (const auto& [from, to] : {std::pair{0, 4}, {4, 6}, {6, 8}})
    std::reverse(bytes.begin() + from, bytes.begin() + to);
  return bytes;
}

TEST(BootServer, KnowsTheNetworkEntriesOfRealFirmware) {
  const std::string pci = node(1, 1), card = pci + node(3, 11) + node(3, 12);
  const auto lenovo = [](std::string_view kind) {
    return node(3, 10, guid("bc7838d20f824d608316c068ee79d25b") + *unhex(kind));
  };
  const auto legacy = [](char kind) { return node(5, 1, std::string{kind, 0, 0, 0, 0}); };

  const std::vector<std::tuple<const char*, std::string, bool>> entries{
      {"PXE", card, true},
      {"HTTP boot", card + node(3, 24, ""), true},
      {"Dell's card", node(1, 4, guid("3a1918455f864e788fcec4cff59f9daa")), true},
      {"Lenovo's PCI LAN", lenovo("78a84aaf2b2afc4ea79cf5cc8f3d3803"), true},
      {"UEFI:Network Device", legacy('\x83'), true},
      {"a legacy card", legacy(6), true},
      {"a stick", pci + node(3, 5), false},
      {"iSCSI", card + node(3, 19), false},
      {"a partition behind a card", card + node(4, 1), false},
      {"another vendor's node", node(1, 4, std::string(16, 'x')), false},
      {"Lenovo's USB HDD", lenovo("33e821aaaf33bc4789bd419f88c50803"), false},
      {"Lenovo's ATA HDD0", lenovo("91af625956449f41a7b91f4f892ab0f600"), false},
      {"Lenovo's recovery service", lenovo("ad38ccbbf7edf04d959cf42aa74d3650") + node(3, 24, "https://x"), false},
      {"UEFI:CD/DVD Drive", legacy('\x81'), false},
      {"UEFI:Removable Device", legacy('\x82'), false},
      {"a legacy disk", legacy(2), false},
      {"nodes without data", node(1, 4, "") + node(3, 10, "") + node(5, 1, ""), false}};
  for (const auto& [name, path, is_network] : entries) {
    const std::string whole = option(path);
    EXPECT_EQ(is_network_option(whole), is_network) << name;
    for (size_t size = 0; size < whole.size(); ++size) EXPECT_FALSE(is_network_option(whole.substr(0, size))) << name;
  }

  EXPECT_EQ(boot_option_name("\6\0\0\0\x1a\0"s), "Boot001A");
  EXPECT_EQ(boot_option_name(""), "");
}

TEST(BootServer, AnyEntryWillDoWithoutAMediumAndSecureBoot) {
  using enum Started;
  const std::string card = option(node(3, 11)), unknown = option(node(1, 4, std::string(16, 'x')));
  const std::string no_file = text_variable(""), off = "\6\0\0\0\0"s, on = "\6\0\0\0\1"s;
  EXPECT_EQ(started_by({.boot_option = card, .secure_boot = off}), kOverNetwork);
  EXPECT_EQ(started_by({.boot_option = unknown, .image = no_file}), kWithoutMedium);
  EXPECT_EQ(started_by({.image = text_variable("Uri(http://10.0.0.1/amd64.efi)")}), kWithoutMedium);

  for (const std::string& entry : {card, unknown}) {
    EXPECT_EQ(started_by({.boot_option = entry, .image = no_file, .secure_boot = on}), kOtherwise);
    EXPECT_EQ(started_by({.boot_option = entry, .partition = text_variable("1234"), .image = no_file}), kOtherwise);
  }
  for (const char* medium : {"\\EFI\\BOOT\\BOOTX64.EFI", "kernel", "MemoryMapped(0x2,0x1000,0x2000)"})
    EXPECT_EQ(started_by({.boot_option = unknown, .image = text_variable(medium)}), kOtherwise) << medium;
  EXPECT_EQ(started_by({}), kOtherwise) << "a BIOS, or variables that cannot be read";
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
