#include "init/machine/install/blank_disk.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::install {
namespace {

constexpr uint64_t kBlankEndBytes = 4 << 20, kBlankSampleBytes = 64 << 10, kBlankSamples = 256;

Result<> check_blank(storage::Hardware& hardware, Files& files, const device::Disk& disk) {
  if (disk.removable) return {Code::kDenied, disk.path + " is removable"};

  const Error not_blank(Code::kExists, disk.path + " is not blank");
  STEPPE_TRY(const Target target, find_target(hardware, files, disk.path));
  if (const Result<> fits = check_target(target, false, {}); !fits.ok())
    return fits.error().code() == Code::kExists ? not_blank : fits.error();

  // check_target() accepts only the partitions of an installation that was cut off.
  if (target.facts.gpt && !target.facts.gpt->partitions.empty()) return {};

  STEPPE_TRY(const auto blocks, hardware.open(disk.path, storage::Hardware::Access::kRead));
  STEPPE_TRY(const bool zeros, holds_only_zeros(*blocks));
  if (!zeros) return not_blank;
  return {};
}

}  // namespace

Result<bool> holds_only_zeros(machine::BlockReader& disk) {
  const uint64_t all = disk.blocks(), at_end = std::min(all, kBlankEndBytes / disk.block_bytes());
  std::vector<std::pair<uint64_t, uint64_t>> runs{{0, at_end}, {all - at_end, at_end}};
  for (uint64_t i = 1; i < kBlankSamples; ++i) {
    const uint64_t first = all / kBlankSamples * i;
    runs.emplace_back(first, std::min(all - first, kBlankSampleBytes / disk.block_bytes()));
  }

  std::vector<std::byte> bytes;
  for (const auto& [first, count] : runs) {
    bytes.resize(count * disk.block_bytes());
    STEPPE_TRY_VOID(disk.read(first, bytes));
    if (std::ranges::any_of(bytes, [](std::byte one) { return one != std::byte{0}; })) return false;
  }
  return true;
}

Result<std::string> find_blank_disk(storage::Hardware& hardware, Files& files, std::string_view pattern, Bytes least) {
  STEPPE_TRY(std::vector<device::Disk> disks, hardware.disks());
  std::ranges::stable_sort(disks, {}, &device::Disk::bytes);

  const auto matches = [&](const std::string& path) { return glob_match(pattern, path); };
  std::vector<std::string> reasons;
  for (const device::Disk& disk : disks) {
    if (disk.bytes < least.count || (!matches(disk.path) && std::ranges::none_of(disk.links, matches))) {
      reasons.push_back(disk.path + " does not match the install block");
      continue;
    }

    const Result<> blank = check_blank(hardware, files, disk);
    if (blank.ok()) return disk.path;
    reasons.push_back(blank.error().message());
  }
  return Error(Code::kNotFound, reasons.empty() ? "it has no disk" : join(reasons, "; "));
}

}  // namespace steppe::install
