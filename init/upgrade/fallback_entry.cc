#include "init/upgrade/fallback_entry.h"

#include <algorithm>
#include <set>

#include "init/upgrade/version.h"

namespace steppe::upgrade {
namespace {

// One sector, which is overwritten in place.
constexpr size_t kEntryBytes = 512;

bool is_set_aside(std::string_view name) { return parse_slot_name(name).value_or(SlotName()).set_aside(); }

}  // namespace

Result<std::vector<SlotName>> slots_after(SlotDirectory& images, const Plan& coming) {
  STEPPE_TRY(const std::vector<DirectoryEntry> before, images.list());
  std::set<std::string> names;
  for (const DirectoryEntry& entry : before) names.insert(entry.name);
  for (const Step& step : coming.steps) {
    names.erase(step.name);
    if (step.kind == StepKind::kRename) names.insert(step.to);
  }

  std::vector<SlotName> slots;
  for (const std::string& name : names) {
    if (std::optional<SlotName> slot = parse_slot_name(name)) slots.push_back(*std::move(slot));
  }
  std::ranges::stable_sort(
      slots, [](const SlotName& a, const SlotName& b) { return std::is_gt(compare_versions(a.version, b.version)); });
  return slots;
}

Result<> write_loader_entry(SlotDirectory& entries, const std::string& name, std::string text) {
  text.resize(kEntryBytes, '#');

  STEPPE_TRY(const std::vector<DirectoryEntry> there, entries.list());
  const auto old = std::ranges::find(there, name, &DirectoryEntry::name);
  if (old != there.end() && old->size == kEntryBytes) {
    STEPPE_TRY_VOID(entries.overwrite(name, 0, as_bytes(text)));
  } else {
    if (old != there.end()) STEPPE_TRY_VOID(entries.remove(name));
    STEPPE_TRY_VOID(entries.create(name));
    STEPPE_TRY_VOID(entries.append(name, as_bytes(text)));
  }
  return entries.sync_file(name);
}

bool sets_aside(const Plan& plan) { return std::ranges::any_of(plan.steps, is_set_aside, &Step::to); }

Result<> write_fallback_entry(SlotDirectory& entries, SlotDirectory& images, const Plan& coming) {
  STEPPE_TRY(const std::vector<SlotName> slots, slots_after(images, coming));
  const auto newest = std::ranges::find(slots, true, &SlotName::set_aside);
  if (newest == slots.end()) return {};

  return write_loader_entry(entries, kFallbackEntry,
                            "title Image that was set aside\nefi /EFI/Linux/" + slot_file_name(*newest) + "\n");
}

}  // namespace steppe::upgrade
