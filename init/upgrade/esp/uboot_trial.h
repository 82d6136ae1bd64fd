#pragma once

#include <optional>
#include <string>

#include "init/upgrade/directory.h"
#include "init/upgrade/plan.h"

// Counts the tries of an image where the UEFI is U-Boot's. U-Boot 2025.01 cannot rename a file (efi_file_setinfo()), so
// systemd-boot would start a kernel that panics for ever.
//
// While an image has tries left, the entry kHoldEntry puts the image before it first, and each try is requested for one
// start (uboot_variables.h). The entry also has the name of the image on trial. The next start of either image counts a
// try in that name, unless a newer U-Boot has renamed the file.
//
//   a power cut                             leaves
//   after the entry, before the new name    an entry for an image that is not there, which the next start removes
//   after the new name, before the request  one start of the old image, which costs a try
//   in the request                          the same
//   after a blessing, before the entry goes a start of either image; the old one reboots into the new one
//
// All calls block, and leave nothing open on the ESP.
namespace steppe::esp {

inline constexpr const char* kHoldEntry = "before-trial.conf";  // in upgrade::kFallbackDirectory

class UBootTrial {
 public:
  UBootTrial(std::string efi, std::string efivars) : efi_(std::move(efi)), efivars_(std::move(efivars)) {}

  // Call these before and after each plan, the second also if the plan has failed. Other firmware gets no entry.
  Result<> prepare(upgrade::SlotDirectory& images, const upgrade::Plan& coming) const;
  Result<> arrange(upgrade::SlotDirectory& images) const;

  // Call it once at a start. If the entry was there, it returns the version that the next start runs.
  Result<std::optional<std::string>> count_start(upgrade::SlotDirectory& images) const;

 private:
  std::string efi_, efivars_;
};

}  // namespace steppe::esp
