#include "init/machine/boot_server.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"

namespace steppe::machine {
namespace {

using namespace std::string_view_literals;

constexpr size_t kVariableAttributes = 4;  // efivarfs puts them before the value
// Nodes of a device path (UEFI 2.10, 10.3).
constexpr uint8_t kHardwareNode = 1, kMessagingNode = 3, kMediaNode = 4, kLegacyNode = 5, kEndNode = 0x7f;
constexpr uint8_t kHardwareVendorNode = 4, kMessagingVendorNode = 10, kMacNode = 11, kIscsiNode = 19;

// Dell's VenHw(3a191845-5f86-4e78-8fce-c4cff59f9daa).
constexpr std::string_view kDellCard = "4518193a865f784e8fcec4cff59f9daa";
// Lenovo's VenMsg(bc7838d2-0f82-4d60-8316-c068ee79d25b,KIND). Its disks and sticks differ only in the kind.
constexpr std::string_view kLenovoCard =
    "d23878bc820f604d8316c068ee79d25b"
    "78a84aaf2b2afc4ea79cf5cc8f3d3803";

bool is_card_node(uint8_t type, uint8_t subtype, std::string_view data) {
  // BBS(Network), and the BBS(131) that firmware calls "UEFI:Network Device".
  if (type == kLegacyNode) return data.starts_with("\x06\0"sv) || data.starts_with("\x83\0"sv);
  if (type == kHardwareNode) return subtype == kHardwareVendorNode && hex(as_bytes(data)).starts_with(kDellCard);
  if (type != kMessagingNode) return false;
  return subtype == kMacNode || (subtype == kMessagingVendorNode && hex(as_bytes(data)).starts_with(kLenovoCard));
}

// The boot loader or the image's stub stores where it lies on its device, in UTF-16. After PXE or HTTP boot that is
// nothing, or nodes such as "Uri(...)". A loader on a medium may start a copy in memory, or leave the variable unset.
bool names_no_file(std::string_view identifier) {
  if (identifier.size() < kVariableAttributes + 2) return false;

  std::string text(identifier.substr(kVariableAttributes));
  std::erase(text, '\0');
  return text.empty() || (text.ends_with(')') && !text.contains("MemoryMapped("));
}

}  // namespace

Result<std::optional<BootServer>> boot_server(const std::vector<Setting>& settings, Started started) {
  const auto where = std::ranges::find(settings, "netboot", &Setting::name);
  const auto key = std::ranges::find(settings, "netboot_key", &Setting::name);
  const bool named = where != settings.end(), keyed = key != settings.end();
  if (named ? where->value == "off" : !keyed && started == Started::kOtherwise) return std::optional<BootServer>();
  BootServer server{.url = named ? where->value : "", .key = keyed ? key->value : ""};
  server.must_confirm = !named && !keyed && started == Started::kWithoutMedium;
  if (server.url.ends_with('/')) server.url.pop_back();
  if (!server.url.empty() && !server.url.starts_with("http://")) {
    return Error(Code::kInvalid, std::format("steppe.netboot is \"{}\", expected http://ADDRESS:PORT, off, or no value",
                                             server.url.substr(0, 80)));
  }
  if (keyed && server.key.empty()) {
    return Error(Code::kInvalid, "steppe.netboot_key is empty: `steppe netboot key create` makes one");
  }
  return std::optional(std::move(server));
}

std::string boot_option_name(std::string_view boot_current) {
  if (boot_current.size() != kVariableAttributes + 2) return "";
  return std::format("Boot{:04X}", load_le<uint16_t>(boot_current.data() + kVariableAttributes));
}

bool is_network_option(std::string_view boot_option) {
  // Attributes (4 bytes), the length of the paths (2), a description in UTF-16 up to its zero, the paths.
  size_t at = kVariableAttributes + 6;
  while (at + 2 <= boot_option.size() && load_le<uint16_t>(boot_option.data() + at) != 0) at += 2;
  if (at + 2 > boot_option.size()) return false;
  std::string_view path = boot_option.substr(at + 2, load_le<uint16_t>(boot_option.data() + kVariableAttributes + 4));
  bool card = false;
  while (path.size() >= 4) {
    const auto type = static_cast<uint8_t>(path[0]), subtype = static_cast<uint8_t>(path[1]);
    const size_t length = load_le<uint16_t>(path.data() + 2);
    if (type == kEndNode) return card;
    if (length < 4 || length > path.size()) break;
    if (type == kMediaNode || (type == kMessagingNode && subtype == kIscsiNode)) break;
    card = card || is_card_node(type, subtype, path.substr(4, length - 4));
    path.remove_prefix(length);
  }
  return false;
}

Started started_by(const StartVariables& variables) {
  const std::string& secure_boot = variables.secure_boot;
  if (secure_boot.size() > kVariableAttributes && secure_boot[kVariableAttributes] != 0) return Started::kOtherwise;
  if (!variables.partition.empty()) return Started::kOtherwise;

  if (is_network_option(variables.boot_option)) return Started::kOverNetwork;
  return names_no_file(variables.image) ? Started::kWithoutMedium : Started::kOtherwise;
}

}  // namespace steppe::machine
