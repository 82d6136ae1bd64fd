#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/upgrade/directory.h"
#include "init/upgrade/plan.h"

// The boot loader's entry by which a step back that has failed returns to the image that was set aside.
//
// systemd-boot renames a file with a counter before it starts it, also one without tries left, and a power cut in the
// firmware's rename can lose the file. This entry names the image and has no counter itself, so nothing is renamed.
// It has no sort key either: that puts it behind the images that are good or have tries left, and before all others.
// The loader skips an entry whose file is not there, so it stays when the image is renamed or removed. The older image
// need not know of it.
namespace steppe::upgrade {

inline constexpr std::string_view kFallbackDirectory = "loader/entries";  // of the ESP
inline constexpr const char* kFallbackEntry = "set-aside.conf";

// Returns the images that are there after `coming`, which has not begun, the newest first.
Result<std::vector<SlotName>> slots_after(SlotDirectory& images, const Plan& coming);
// Writes an entry of one sector, in place if it is there. `entries` is kFallbackDirectory.
Result<> write_loader_entry(SlotDirectory& entries, const std::string& name, std::string text);

bool sets_aside(const Plan& plan);

// Writes the entry for the newest image that is set aside after `coming`, which must be a plan that sets_aside() and
// has not begun. `entries` is kFallbackDirectory. May be repeated after a power cut.
Result<> write_fallback_entry(SlotDirectory& entries, SlotDirectory& images, const Plan& coming);

}  // namespace steppe::upgrade
