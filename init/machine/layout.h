#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

// The disk of a machine: the one place that names its partitions. The builder writes them, PID 1 finds them by type, and by
// label where several disks have them.
namespace steppe::machine {

// A GUID as text, as sfdisk and people write it. In a GPT its first three groups are little-endian.
inline constexpr std::string_view kTypeEsp = "C12A7328-F81F-11D2-BA4B-00A0C93EC93B";    // UEFI specification 5.3.3
inline constexpr std::string_view kTypeState = "53544550-5045-4E53-9A01-5354415445A1";  // ours
inline constexpr std::string_view kTypeData = "53544550-5045-4E53-9A02-444154415FA1";   // ours
inline constexpr std::string_view kTypeConfig = "53544550-5045-4E53-9A03-434F4E4649A1"; // ours: a partition with steppe.hcl
// Microsoft's "basic data", the only type that Windows and macOS show. With kLabelConfig it counts as kTypeConfig.
inline constexpr std::string_view kTypeVisible = "EBD0A0A2-B9E5-4433-87C0-68B6B72699C7";

inline constexpr std::string_view kLabelEsp = "STEPPE-ESP";
inline constexpr std::string_view kLabelState = "STEPPE-STATE";
inline constexpr std::string_view kLabelData = "STEPPE-DATA";
inline constexpr std::string_view kLabelConfig = "STEPPE-CONFIG";

inline constexpr uint64_t kMinEspMib = 512;
inline constexpr uint64_t kMinStateMib = 128;
inline constexpr uint64_t kStateMib = 1024;    // when a disk is laid out
inline constexpr uint64_t kMinDataMib = 512;
inline constexpr uint64_t kAlignMib = 1;       // every partition starts on such a boundary

// What an ESP takes so that images of this size can replace each other: one runs, one is good, one is written; and what the extensions on it,
// firmware, FAT and the loader take.
constexpr uint64_t esp_mib_for(uint64_t image_bytes, uint64_t extension_bytes) {
  return std::max(kMinEspMib, 3 * ((image_bytes >> 20) + 1) + ((extension_bytes + (1 << 20) - 1) >> 20) + 16);
}

// Below the ESP's root.
inline constexpr std::string_view kImageDirectory = "EFI/Linux";
inline constexpr std::string_view kExtensionDirectory = "EFI/steppe/extensions";
inline constexpr std::string_view kLoaderX64 = "EFI/BOOT/BOOTX64.EFI";
inline constexpr std::string_view kLoaderArm64 = "EFI/BOOT/BOOTAA64.EFI";
// loader/loader.conf is one of the first two lines, and the rest. With the first, any key opens the menu, which then
// waits for ever. That must not be on a board, whose serial port may be receiving text.
inline constexpr std::string_view kMenuOnKey = "timeout 0\n", kNoMenu = "timeout menu-disabled\n";
inline constexpr std::string_view kLoaderSettings = "editor no\nauto-entries no\nauto-firmware yes\n";
inline constexpr std::string_view kConfigFile = "steppe.hcl";
inline constexpr std::string_view kSealedKeyFile = "disk-key.sealed";  // of an encrypted machine

// An encrypted installation keeps its medium's steppe.hcl under this name in /state/config, not on the ESP.
inline constexpr std::string_view kInstalledConfigFile = "installed.hcl";

// What storage::content_of() calls an encrypted partition.
inline constexpr std::string_view kEncryptedContent = "crypto_LUKS";

}  // namespace steppe::machine
