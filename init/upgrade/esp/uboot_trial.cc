#include "init/upgrade/esp/uboot_trial.h"

#include <algorithm>
#include <format>
#include <vector>

#include "init/base/text.h"
#include "init/sys/fat/mounted_directory.h"
#include "init/upgrade/carry.h"
#include "init/upgrade/esp/uboot_variables.h"
#include "init/upgrade/fallback_entry.h"
#include "init/upgrade/version.h"

namespace steppe::esp {
namespace {

using upgrade::SlotName;

constexpr std::string_view kTrialComment = "# on trial: ";

std::string hold_entry_path() { return std::format("{}/{}", upgrade::kFallbackDirectory, kHoldEntry); }

// Returns the images that are there after `coming` and have not failed, in the order in which they are to start.
Result<std::vector<SlotName>> startable_after(upgrade::SlotDirectory& images, const upgrade::Plan& coming) {
  STEPPE_TRY(std::vector<SlotName> slots, upgrade::slots_after(images, coming));
  std::erase_if(slots, [](const SlotName& slot) { return slot.bad(); });
  std::ranges::stable_partition(slots, [](const SlotName& slot) { return !slot.set_aside(); });
  return slots;
}

}  // namespace

Result<> UBootTrial::prepare(upgrade::SlotDirectory& images, const upgrade::Plan& coming) const {
  if (!uboot_takes_requests(efi_, efivars_)) return {};
  STEPPE_TRY(const std::vector<SlotName> slots, startable_after(images, coming));
  const auto before = std::ranges::find(slots, false, &SlotName::tries_left);
  if (before == slots.begin() || before == slots.end()) return {};

  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(efi_));
  STEPPE_TRY_VOID(esp.make_directories(upgrade::kFallbackDirectory, 0700));
  STEPPE_TRY(fat::MountedDirectory entries,
             fat::MountedDirectory::open(std::format("{}/{}", efi_, upgrade::kFallbackDirectory), {}));
  return upgrade::write_loader_entry(
      entries, kHoldEntry,
      std::format("title Image before the trial\nsort-key 0\nefi /EFI/Linux/{}\n{}{}\n", slot_file_name(*before),
                  kTrialComment, slot_file_name(slots.front())));
}

Result<> UBootTrial::arrange(upgrade::SlotDirectory& images) const {
  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(efi_));
  if (uboot_takes_requests(efi_, efivars_)) {
    STEPPE_TRY(const std::vector<SlotName> slots, startable_after(images, {}));
    if (!slots.empty() && slots.front().tries_left()) {
      STEPPE_TRY_VOID(prepare(images, {}));
      return request_entry(esp, upgrade::slot_file_name({.version = slots.front().version, .counter = {}}));
    }

    // The request may be that of a trial of kernel arguments.
    STEPPE_TRY(const std::string variables, esp.read(kUBootVariables, Bytes::mib(1)));
    if (upgrade::parse_slot_name(requested_entry(variables))) STEPPE_TRY_VOID(request_entry(esp, ""));
  }
  return esp.stat(hold_entry_path()).ok() ? esp.remove_tree(hold_entry_path()) : Result<>();
}

Result<std::optional<std::string>> UBootTrial::count_start(upgrade::SlotDirectory& images) const {
  STEPPE_TRY(const kernel::Beneath esp, kernel::Beneath::at(efi_));
  const Result<std::string> entry = esp.read(hold_entry_path(), Bytes::kib(4));

  std::string tried;
  for (const std::string_view line : split(entry.ok() ? std::string_view(*entry) : "", '\n')) {
    if (line.starts_with(kTrialComment)) tried = line.substr(kTrialComment.size());
  }
  STEPPE_TRY_VOID(upgrade::count_tries(images, tried, 1));
  STEPPE_TRY_VOID(arrange(images));

  STEPPE_TRY(const std::vector<SlotName> slots, startable_after(images, {}));
  if (!entry.ok() || slots.empty()) return std::optional<std::string>();
  return std::optional(slots.front().version);
}

}  // namespace steppe::esp
