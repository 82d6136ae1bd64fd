#include "init/upgrade/fallback_entry.h"

#include <algorithm>
#include <set>

#include "init/upgrade/version.h"

namespace steppe::upgrade {
namespace {

// One sector, which is overwritten in place.
constexpr size_t kEntryBytes = 512;

bool is_set_aside(std::string_view name) { return parse_slot_name(name).value_or(SlotName()).set_aside(); }

std::string newest_set_aside(const std::vector<DirectoryEntry>& before, const Plan& plan) {
  std::set<std::string> names;
  for (const DirectoryEntry& entry : before) names.insert(entry.name);
  for (const Step& step : plan.steps) {
    names.erase(step.name);
    names.insert(step.to);
  }

  SlotName newest;
  for (const std::string& name : names) {
    const SlotName slot = parse_slot_name(name).value_or(SlotName());
    if (slot.set_aside() && (!newest.counter || std::is_gt(compare_versions(slot.version, newest.version))))
      newest = slot;
  }
  return slot_file_name(newest);
}

}  // namespace

bool sets_aside(const Plan& plan) { return std::ranges::any_of(plan.steps, is_set_aside, &Step::to); }

Result<> write_fallback_entry(SlotDirectory& entries, SlotDirectory& images, const Plan& coming) {
  STEPPE_TRY(const std::vector<DirectoryEntry> before, images.list());
  std::string text = "title Image that was set aside\nefi /EFI/Linux/" + newest_set_aside(before, coming) + "\n";
  text.resize(kEntryBytes, '#');

  STEPPE_TRY(const std::vector<DirectoryEntry> there, entries.list());
  const auto old = std::ranges::find(there, kFallbackEntry, &DirectoryEntry::name);
  if (old != there.end() && old->size == kEntryBytes) {
    STEPPE_TRY_VOID(entries.overwrite(kFallbackEntry, 0, as_bytes(text)));
  } else {
    if (old != there.end()) STEPPE_TRY_VOID(entries.remove(kFallbackEntry));
    STEPPE_TRY_VOID(entries.create(kFallbackEntry));
    STEPPE_TRY_VOID(entries.append(kFallbackEntry, as_bytes(text)));
  }
  return entries.sync_file(kFallbackEntry);
}

}  // namespace steppe::upgrade
