#include "init/upgrade/grub_slots.h"

#include <algorithm>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/upgrade/carry.h"
#include "init/upgrade/version.h"

namespace steppe::upgrade::grub {
namespace {

constexpr std::string_view kSignature = "# GRUB Environment Block\n";

Result<std::string> read_sector(SlotDirectory& directory, const std::string& name) {
  std::string block(kSector, '\0');
  STEPPE_TRY(const size_t size, directory.read(name, 0, std::as_writable_bytes(std::span(block))));
  block.resize(size);
  return block;
}

Result<> replace_sector(SlotDirectory& directory, const std::string& name, const std::string& block) {
  const Result<std::string> before = read_sector(directory, name);
  if (!before.ok()) return before.error().code() == Code::kNotFound ? Result<>() : Result<>(before.error());
  if (*before == block) return {};
  STEPPE_TRY_VOID(directory.overwrite(name, 0, as_bytes(block)));
  return directory.sync_file(name);
}

}  // namespace

std::optional<std::string> write_environment(const Variables& variables, size_t size) {
  std::string block(kSignature);
  for (const auto& [name, value] : variables) block.append(name).append("=").append(value).append("\n");
  if (block.size() > size) return std::nullopt;
  block.resize(size, '#');
  return block;
}

Variables read_environment(std::string_view block) {
  Variables out;
  if (!block.starts_with(kSignature)) return out;
  for (const std::string_view line : split(block, '\n')) {
    const size_t equals = line.find('=');
    if (!line.starts_with('#') && equals != std::string_view::npos)
      out[std::string(line.substr(0, equals))] = line.substr(equals + 1);
  }
  return out;
}

std::string order_of(const std::vector<std::string>& names) {
  std::vector<std::string> versions;
  for (const std::string& name : names) {
    const std::optional<SlotName> slot = parse_slot_name(name);
    if (slot && !std::ranges::contains(versions, slot->version)) versions.push_back(slot->version);
  }
  std::ranges::sort(versions,
                    [](const std::string& a, const std::string& b) { return std::is_gt(compare_versions(a, b)); });
  for (;; versions.pop_back()) {
    if (std::optional<std::string> block = write_environment({{"order", join(versions, " ")}}))
      return *std::move(block);
  }
}

Result<> keep_order(SlotDirectory& bios, SlotDirectory& images, const Plan& coming) {
  STEPPE_TRY(const std::vector<DirectoryEntry> entries, images.list());
  std::vector<std::string> names;
  names.reserve(entries.size() + coming.steps.size());
  for (const DirectoryEntry& entry : entries) names.push_back(entry.name);
  for (const Step& step : coming.steps) names.push_back(step.to);
  return replace_sector(bios, kOrderFile, order_of(names));
}

Result<> take_over_count(SlotDirectory& bios, SlotDirectory& images) {
  Variables tries = read_environment(or_default(read_sector(bios, kTriesFile)));
  if (tries["counted"].empty()) return {};
  STEPPE_TRY_VOID(count_tries(images, tries["counted"], parse_uint(tries["used"]).value_or(0)));
  return replace_sector(bios, kTriesFile, write_environment({}).value_or(""));
}

}  // namespace steppe::upgrade::grub
