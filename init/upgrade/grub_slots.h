#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "init/upgrade/directory.h"
#include "init/upgrade/plan.h"

// Slots under a legacy BIOS. GRUB (image/build/bios_boot.cc) reads the same file names as systemd-boot, but can neither
// compare versions nor rename a file. Two files of one sector each make up for that, both overwritten in place:
//
//   order.env   the versions, newest first. Written before an image gets its name
//   tries.env   the name that GRUB has counted, and how many starts it has given it. Written by GRUB before a start
//
// The next system that comes up moves that count into the name, as systemd-boot would have. The old name is gone then,
// so the count no longer applies, whether or not a power cut keeps the file from being cleared.
namespace steppe::upgrade::grub {

inline constexpr std::string_view kDirectory = "EFI/steppe/bios";  // of the ESP
inline constexpr const char* kOrderFile = "order.env";
inline constexpr const char* kTriesFile = "tries.env";
inline constexpr const char* kBootCodeFile = "boot.img";  // the disk's first sector, then GRUB's core
inline constexpr size_t kSector = 512;
inline constexpr size_t kMbrCodeBytes = 440;
inline constexpr uint64_t kCoreSector = 34;  // behind the partition table, before the first partition at 1 MiB

// GRUB's environment block. Values hold no newline or backslash. Nullopt: they do not fit into `size` bytes.
using Variables = std::map<std::string, std::string>;
std::optional<std::string> write_environment(const Variables& variables, size_t size = kSector);
Variables read_environment(std::string_view block);  // of any bytes

// order.env for these file names. The oldest versions are left out if not all fit.
std::string order_of(const std::vector<std::string>& names);

// Both do nothing on a disk without the two files, which lie in `bios`.
Result<> keep_order(SlotDirectory& bios, SlotDirectory& images, const Plan& coming);
Result<> take_over_count(SlotDirectory& bios, SlotDirectory& images);

}  // namespace steppe::upgrade::grub
