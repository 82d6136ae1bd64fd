#include "init/machine/storage/content.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/storage/xfs.h"
#include "init/sys/signatures/probe.h"

namespace steppe::storage {
namespace {

constexpr size_t kHead = 128 << 10;
constexpr uint64_t kSpareSuperblock = uint64_t{32768} * 4096;  // of the second block group, as mke2fs is told to lay it out
constexpr size_t kSuperblock = 1024, kMagicAt = 56;
constexpr std::string_view kExtMagic = "\x53\xef";

// Up to `bytes` from a place that is a multiple of 4096; fewer at the end, none past it.
Result<std::string> read_up_to(machine::BlockReader& disk, uint64_t offset, size_t bytes) {
  const uint64_t block = disk.block_bytes(), first = offset / block;
  if (first >= disk.blocks()) return std::string();
  std::string out(std::min<uint64_t>(bytes / block, disk.blocks() - first) * block, '\0');
  STEPPE_TRY_VOID(disk.read(first, std::as_writable_bytes(std::span(out))));
  return out;
}

bool has(std::string_view bytes, size_t at, std::string_view sign) { return bytes.size() >= at + sign.size() && bytes.substr(at, sign.size()) == sign; }

constexpr const char* kUnknownData = "unknown data";

using Signatures = std::vector<signatures::Signature>;

signatures::Area area_of(machine::BlockReader& disk) {
  const machine::BlockReader::Backing backing = disk.backing();
  return {backing.fd, backing.offset, disk.blocks() * disk.block_bytes()};
}

Result<std::vector<std::string>> types_on(machine::BlockReader& disk) {
  STEPPE_TRY(const Signatures found, signatures::find_all(area_of(disk)));
  std::vector<std::string> types;
  for (const signatures::Signature& signature : found) {
    const std::string type = signature.type.starts_with("ext") ? "ext4" : signature.type;
    if (!std::ranges::contains(types, type)) types.push_back(type);
  }
  return types;
}

}  // namespace

Result<std::string> signatures_of(machine::BlockReader& disk) {
  STEPPE_TRY(const std::vector<std::string> types, types_on(disk));
  return join(types, " and ");
}

Result<std::string> content_of(machine::BlockReader& disk) {
  STEPPE_TRY(std::string found, signatures_of(disk));
  if (!found.empty()) return found;
  STEPPE_TRY(found, signatures::find_partition_table(area_of(disk)));
  if (!found.empty()) return found;

  // libblkid does not look for this copy, which is at the beginning of its block.
  STEPPE_TRY(const std::string spare, read_up_to(disk, kSpareSuperblock, 4096));
  if (has(spare, kMagicAt, kExtMagic)) return std::string("ext4");

  STEPPE_TRY(const std::string head, read_up_to(disk, 0, kHead));
  return std::string(std::ranges::all_of(head, [](char c) { return c == 0; }) ? "" : kUnknownData);
}

Result<std::string> own_content_of(machine::BlockReader& partition) {
  STEPPE_TRY(const std::vector<std::string> types, types_on(partition));
  // LUKS comes last, because its second header may outlive a formatting.
  for (const std::string_view own : {"ext4", "xfs", "vfat", "crypto_LUKS"}) {
    if (std::ranges::contains(types, own)) return std::string(own);
  }
  STEPPE_TRY(std::string content, content_of(partition));
  if (!content.empty() && content != kUnknownData) return content;

  // XFS without its first block must be neither formatted as a blank partition, nor kept from its repair.
  STEPPE_TRY(const bool xfs, has_spare_xfs_superblock(partition));
  return xfs ? std::string(kXfs) : content;
}

Result<> erase_signatures(machine::BlockWriter& disk) {
  constexpr int kMaxCopies = 1024;  // erasing one uncovers the next, and ZFS may have hundreds
  const uint64_t block = disk.block_bytes();
  for (int copy = 0; copy < kMaxCopies; ++copy) {
    STEPPE_TRY(Signatures found, signatures::find_all(area_of(disk)));
    std::erase_if(found, [](const signatures::Signature& one) { return one.magic_bytes == 0; });
    if (found.empty()) return {};

    const uint64_t first = found[0].magic_offset / block, within = found[0].magic_offset % block;
    std::vector<std::byte> bytes((within + found[0].magic_bytes + block - 1) / block * block);
    STEPPE_TRY_VOID(disk.read(first, bytes));
    std::fill_n(bytes.data() + within, found[0].magic_bytes, std::byte{0});
    STEPPE_TRY_VOID(disk.write(first, bytes));
    STEPPE_TRY_VOID(disk.flush());
  }
  return {Code::kIo, "an old signature stays on the disk although it was overwritten"};
}

Result<std::string> label_of(machine::BlockReader& disk) {
  STEPPE_TRY(const Signatures found, signatures::find_all(area_of(disk)));
  return found.empty() ? std::string() : found.front().label;
}

Result<std::string> uuid_of(machine::BlockReader& disk) {
  STEPPE_TRY(const Signatures found, signatures::find_all(area_of(disk)));
  return found.empty() ? std::string() : found.front().uuid;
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
