#include "init/machine/boot_server.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"

namespace steppe::machine {
namespace {

constexpr size_t kVariableAttributes = 4;  // efivarfs puts them before the value
// Nodes of a device path (UEFI 2.10, 10.3).
constexpr uint8_t kMessagingNode = 3, kMediaNode = 4, kEndNode = 0x7f;
constexpr uint8_t kMacNode = 11, kIscsiNode = 19;

}  // namespace

Result<std::optional<BootServer>> boot_server(const std::vector<Setting>& settings, Started started) {
  const auto where = std::ranges::find(settings, "netboot", &Setting::name);
  const auto key = std::ranges::find(settings, "netboot_key", &Setting::name);
  const bool named = where != settings.end(), keyed = key != settings.end();
  if (named ? where->value == "off" : !keyed && started != Started::kOverNetwork) return std::optional<BootServer>();
  BootServer server{.url = named ? where->value : "", .key = keyed ? key->value : ""};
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

Started started_by(std::string_view boot_option, std::string_view secure_boot) {
  if (secure_boot.size() > kVariableAttributes && secure_boot[kVariableAttributes] != 0) return Started::kOtherwise;
  // Attributes (4 bytes), the length of the paths (2), a description in UTF-16 up to its zero, the paths.
  size_t at = kVariableAttributes + 6;
  while (at + 2 <= boot_option.size() && load_le<uint16_t>(boot_option.data() + at) != 0) at += 2;
  if (at + 2 > boot_option.size()) return Started::kOtherwise;
  std::string_view path = boot_option.substr(at + 2, load_le<uint16_t>(boot_option.data() + kVariableAttributes + 4));
  bool card = false;
  while (path.size() >= 4) {
    const auto type = static_cast<uint8_t>(path[0]), subtype = static_cast<uint8_t>(path[1]);
    const size_t length = load_le<uint16_t>(path.data() + 2);
    if (type == kEndNode) return card ? Started::kOverNetwork : Started::kOtherwise;
    if (length < 4 || length > path.size()) break;
    if (type == kMediaNode || (type == kMessagingNode && subtype == kIscsiNode)) break;
    card = card || (type == kMessagingNode && subtype == kMacNode);
    path.remove_prefix(length);
  }
  return Started::kOtherwise;
}

}  // namespace steppe::machine
