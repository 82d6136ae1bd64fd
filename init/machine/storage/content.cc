#include "init/machine/storage/content.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::storage {
namespace {

constexpr size_t kHead = 128 << 10;
constexpr uint64_t kSpareSuperblock = uint64_t{32768} * 4096;  // of the second block group, as mke2fs is told to lay it out
constexpr size_t kSuperblock = 1024, kMagicAt = 56;
constexpr std::string_view kExtMagic = "\x53\xef";

struct Sign {
  size_t at;
  std::string_view bytes;
  const char* name;
};
using std::string_view_literals::operator""sv;
constexpr Sign kSigns[] = {
    {kSuperblock + kMagicAt, kExtMagic, "ext4"},
    {0, "XFSB", "xfs"},
    {65600, "_BHRfS_M", "btrfs"},
    {0, "LUKS\xba\xbe"sv, "crypto_LUKS"},
    {512, "LABELONE", "LVM2_member"},
    {4086, "SWAPSPACE2", "swap"},
    {0, "hsqs", "squashfs"},
    {3, "NTFS    ", "ntfs"},
    {3, "EXFAT   ", "exfat"},
    {82, "FAT32   ", "vfat"},
    {54, "FAT16   ", "vfat"},
    {54, "FAT12   ", "vfat"},
    {32769, "CD001", "iso9660"},
    {510, "\x55\xaa", "dos"},
};

// Up to `bytes` from a place that is a multiple of 4096; fewer at the end, none past it.
Result<std::string> read_up_to(machine::BlockReader& disk, uint64_t offset, size_t bytes) {
  const uint64_t block = disk.block_bytes(), first = offset / block;
  if (first >= disk.blocks()) return std::string();
  std::string out(std::min<uint64_t>(bytes / block, disk.blocks() - first) * block, '\0');
  STEPPE_TRY_VOID(disk.read(first, std::as_writable_bytes(std::span(out))));
  return out;
}

bool has(std::string_view bytes, size_t at, std::string_view sign) { return bytes.size() >= at + sign.size() && bytes.substr(at, sign.size()) == sign; }

// The entry of the root directory that is the volume's name (Microsoft's FAT specification, 1.03: "FAT Directory Structure"). Its first
// cluster is enough: formatting puts it first.
Result<std::string> fat_root_label(machine::BlockReader& disk, std::string_view boot) {
  constexpr size_t kEntry = 32, kNameBytes = 11, kAttributesAt = 11;
  constexpr char kVolumeId = 0x08, kLongNameBits = 0x3f, kFree = '\xe5';
  const uint32_t sector = load_le<uint16_t>(boot.data() + 11), cluster = static_cast<uint8_t>(boot[13]) * sector;
  const uint32_t reserved = load_le<uint16_t>(boot.data() + 14), tables = static_cast<uint8_t>(boot[16]);
  const uint32_t root_entries = load_le<uint16_t>(boot.data() + 17), short_table = load_le<uint16_t>(boot.data() + 22);
  const uint64_t table = short_table != 0 ? short_table : load_le<uint32_t>(boot.data() + 36);
  if (sector < 512 || sector > 4096 || cluster == 0) return std::string();
  uint64_t at = (reserved + tables * table) * sector;
  if (root_entries == 0) at += (uint64_t{load_le<uint32_t>(boot.data() + 44)} - 2) * cluster;
  // A directory need not begin where read_up_to() can.
  const uint64_t before = at % 4096;
  STEPPE_TRY(const std::string read, read_up_to(disk, at - before, 4096 + (root_entries == 0 ? cluster : root_entries * kEntry) / 4096 * 4096 + 4096));
  for (size_t i = before; i + kEntry <= read.size() && read[i] != '\0'; i += kEntry) {
    if (read[i] != kFree && (read[i + kAttributesAt] & kLongNameBits) == kVolumeId) return std::string(trim(std::string_view(read).substr(i, kNameBytes)));
  }
  return std::string();
}

}  // namespace

Result<std::string> content_of(machine::BlockReader& disk) {
  STEPPE_TRY(const std::string head, read_up_to(disk, 0, kHead));
  for (const Sign& sign : kSigns) {
    if (has(head, sign.at, sign.bytes)) return std::string(sign.name);
  }
  // Not at 1024 there: the copies stand at the beginning of their block.
  STEPPE_TRY(const std::string spare, read_up_to(disk, kSpareSuperblock, 4096));
  if (has(spare, kMagicAt, kExtMagic)) return std::string("ext4");
  return std::string(std::ranges::all_of(head, [](char c) { return c == 0; }) ? "" : "unknown data");
}

Result<std::string> label_of(machine::BlockReader& disk) {
  STEPPE_TRY(const std::string head, read_up_to(disk, 0, 68 << 10));
  struct Place {
    Sign sign;
    size_t at, length;
  };
  static constexpr Place kPlaces[] = {{{82, "FAT32   ", "vfat"}, 71, 11}, {{54, "FAT16   ", "vfat"}, 43, 11}, {{54, "FAT12   ", "vfat"}, 43, 11}, {{32769, "CD001", ""}, 32808, 32},
                                      {{kSuperblock + kMagicAt, kExtMagic, ""}, kSuperblock + 120, 16}, {{0, "XFSB", ""}, 108, 12}, {{65600, "_BHRfS_M", ""}, 65835, 256}};
  for (const Place& place : kPlaces) {
    if (!has(head, place.sign.at, place.sign.bytes) || head.size() < place.at + place.length) continue;
    if (std::string_view(place.sign.name) == "vfat") {
      STEPPE_TRY(std::string of_root, fat_root_label(disk, head));
      if (!of_root.empty()) return of_root;
    }
    const std::string_view text = std::string_view(head).substr(place.at, place.length);
    return std::string(trim(text.substr(0, text.find('\0'))));
  }
  return std::string();
}

Result<std::string> uuid_of(machine::BlockReader& disk) {
  STEPPE_TRY(const std::string head, read_up_to(disk, 0, 68 << 10));
  if (head.size() < 68 << 10) return std::string();
  const auto uuid_at = [&](size_t at) {
    std::string text = hex(as_bytes(std::string_view(head).substr(at, 16)));
    for (const size_t dash : {8, 13, 18, 23}) text.insert(dash, "-");
    return text;
  };
  const auto serial_at = [&](size_t at) { return std::format("{:04X}-{:04X}", load_le<uint16_t>(&head[at + 2]), load_le<uint16_t>(&head[at])); };

  if (has(head, kSuperblock + kMagicAt, kExtMagic)) return uuid_at(kSuperblock + 104);
  if (has(head, 0, "XFSB")) return uuid_at(32);
  if (has(head, 65600, "_BHRfS_M")) return uuid_at(65568);
  if (has(head, 3, "NTFS    ")) return std::format("{:016X}", load_le<uint64_t>(&head[72]));
  if (has(head, 3, "EXFAT   ")) return serial_at(100);
  if (has(head, 82, "FAT32   ")) return serial_at(67);
  return has(head, 54, "FAT1") ? serial_at(39) : std::string();
}

Result<std::string> description_of(machine::BlockReader& disk) {
  STEPPE_TRY(std::string what, content_of(disk));
  STEPPE_TRY(const std::string label, label_of(disk));
  return label.empty() ? what : std::format("{} \"{}\"", what, label);
}

Result<Bytes> ext4_size(machine::BlockReader& disk) {
  STEPPE_TRY(const std::string head, read_up_to(disk, 0, 4096));
  if (!has(head, kSuperblock + kMagicAt, kExtMagic)) return Error(Code::kNotFound, "no ext4 superblock");
  const char* super = head.data() + kSuperblock;
  // Documentation/filesystems/ext4/super.rst: s_blocks_count_lo, s_log_block_size, s_feature_incompat (64BIT is 0x80), s_blocks_count_hi.
  const uint32_t log = load_le<uint32_t>(super + 24);
  if (log > 6) return Error(Code::kCorrupt, "ext4: blocks of more than 64 KiB");
  uint64_t blocks = load_le<uint32_t>(super + 4);
  if ((load_le<uint32_t>(super + 96) & 0x80) != 0) blocks |= uint64_t{load_le<uint32_t>(super + 0x150)} << 32;
  if (blocks > (UINT64_MAX >> 16)) return Error(Code::kCorrupt, "ext4: more blocks than there can be");
  return Bytes{blocks << (10 + log)};
}

}  // namespace steppe::storage
