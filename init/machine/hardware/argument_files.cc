#include "init/machine/hardware/argument_files.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <set>

#include "init/base/or_default.h"
#include "init/machine/layout.h"
#include "init/upgrade/esp/uboot_variables.h"
#include "init/upgrade/version.h"

namespace steppe::hardware {
namespace {

constexpr Bytes kMaxLoaderFile = Bytes::kib(64);

std::string trial_add_ons() { return std::format("{}{}", arguments::kTrialImage, arguments::kAddOnSuffix); }

}  // namespace

std::vector<std::string> ArgumentFiles::names_in(std::string_view directory) const {
  std::vector<std::string> names;
  for (const kernel::DirectoryEntry& entry : or_default(esp_.list(directory))) names.push_back(entry.name);
  return names;
}

std::vector<upgrade::SlotName> ArgumentFiles::images() const {
  std::vector<upgrade::SlotName> images;
  for (const std::string& name : names_in(machine::kImageDirectory)) {
    if (std::optional<upgrade::SlotName> image = upgrade::parse_slot_name(name)) images.push_back(*std::move(image));
  }
  return images;
}

ArgumentSet ArgumentFiles::kept() const {
  ArgumentSet set{.words =
                      arguments::EnvFile::decode(or_default(esp_.read(arguments::kKeptFile, kMaxLoaderFile))).words};
  for (const std::string& name : names_in(arguments::kKeptAddOns)) {
    std::string bytes = or_default(esp_.read(std::format("{}/{}", arguments::kKeptAddOns, name), kMaxLoaderFile));
    if (arguments::add_on_name(bytes) == name) set.add_ons.push_back(std::move(bytes));
  }
  return set;
}

std::optional<arguments::EnvFile> ArgumentFiles::tried() const {
  const Result<std::string> block = esp_.read(arguments::kTriedFile, kMaxLoaderFile);
  return block.ok() ? std::optional(arguments::EnvFile::decode(*block)) : std::nullopt;
}

Result<bool> ArgumentFiles::put(std::string_view path, std::string_view bytes) const {
  if (or_default(esp_.read(path, kMaxLoaderFile)) == bytes) return false;

  STEPPE_TRY_VOID(esp_.make_directories(path.substr(0, path.rfind('/')), 0700));
  STEPPE_TRY(const kernel::Fd file, esp_.open(path, O_WRONLY | O_CREAT, 0600));
  STEPPE_TRY_VOID(kernel::write_all(file, path, as_bytes(bytes)));
  if (::ftruncate(file.get(), static_cast<off_t>(bytes.size())) != 0 || ::fsync(file.get()) != 0)
    return Error::from_errno(errno, std::format("write {}", path));
  return true;
}

// Add-ons of other names are the owner's.
Result<bool> ArgumentFiles::put_add_ons(std::string_view directory, const std::vector<std::string>& add_ons) const {
  bool changed = false;
  std::set<std::string> wanted;
  for (const std::string& add_on : add_ons) {
    const std::string& name = *wanted.insert(arguments::add_on_name(add_on)).first;
    STEPPE_TRY(const bool written, put(std::format("{}/{}", directory, name), add_on));
    changed = changed || written;
  }

  for (const std::string& name : names_in(directory)) {
    if (wanted.contains(name) || !arguments::is_add_on_name(name)) continue;
    STEPPE_TRY_VOID(esp_.remove_tree(std::format("{}/{}", directory, name)));
    changed = true;
  }
  if (changed && names_in(directory).empty()) STEPPE_TRY_VOID(esp_.remove_tree(directory));
  return changed;
}

Result<> ArgumentFiles::put_overlays(const ArgumentSet& set) const {
  for (const auto& [name, bytes] : set.overlay_files)
    STEPPE_TRY_VOID(put(std::format("{}/{}", arguments::kOverlayDirectory, name), bytes));
  return {};
}

// KEPT.ENV comes last. After a power cut before it, the former words still count as kept, and these are tried again.
Result<bool> ArgumentFiles::keep(const ArgumentSet& set) const {
  bool changed = false;
  std::set<std::string> directories;
  for (const upgrade::SlotName& image : images()) directories.insert(arguments::add_on_directory(image.version));
  for (const std::string& directory : directories) {
    STEPPE_TRY(const bool written, put_add_ons(directory, set.add_ons));
    changed = changed || written;
  }

  for (const std::string& name : names_in(machine::kImageDirectory)) {
    const std::string path = std::format("{}/{}", machine::kImageDirectory, name);
    if (name.ends_with(arguments::kAddOnSuffix) && !directories.contains(path)) STEPPE_TRY_VOID(put_add_ons(path, {}));
  }

  STEPPE_TRY_VOID(put_add_ons(arguments::kKeptAddOns, set.add_ons));
  STEPPE_TRY_VOID(put_overlays(set));
  STEPPE_TRY(const bool written, put(arguments::kKeptFile, arguments::EnvFile{.words = set.words}.encode()));

  const std::string id = arguments::value_among(set.words, arguments::kChosenOverlays);
  for (const std::string& name : names_in(arguments::kOverlayDirectory)) {
    if (id.empty() || !name.starts_with(id))
      STEPPE_TRY_VOID(esp_.remove_tree(std::format("{}/{}", arguments::kOverlayDirectory, name)));
  }
  return changed || written;
}

Result<> ArgumentFiles::arm_script(const ArgumentSet& set, const std::string& boot) const {
  const std::string block = arguments::EnvFile{set.words, boot}.encode();
  STEPPE_TRY_VOID(put_overlays(set));
  STEPPE_TRY_VOID(put(arguments::kTriedFile, block));
  STEPPE_TRY_VOID(put(arguments::kOnceFile, block));
  return {};
}

Result<> ArgumentFiles::copy_image(const upgrade::SlotName& image) const {
  const std::string path = std::format("{}/{}", machine::kImageDirectory, upgrade::slot_file_name(image));
  STEPPE_TRY(const kernel::Fd from, esp_.open_file(path));
  STEPPE_TRY_VOID(esp_.make_directories(arguments::kDirectory, 0700));
  STEPPE_TRY(const kernel::Fd to, esp_.open(arguments::kTrialImage, O_WRONLY | O_CREAT | O_TRUNC, 0600));

  ssize_t sent = 1;
  while (sent > 0) sent = ::sendfile(to.get(), from.get(), nullptr, Bytes::mib(4).count);
  if (sent < 0 || ::fsync(to.get()) != 0) return Error::from_errno(errno, "copy " + path + " for the trial");
  return {};
}

Result<> ArgumentFiles::arm_entry(const ArgumentSet& set, const std::string& boot, Firmware firmware) const {
  std::vector<upgrade::SlotName> startable = images();
  std::erase_if(startable, [](const upgrade::SlotName& image) { return !image.good() && !image.tries_left(); });
  if (startable.empty()) return {Code::kUnavailable, "no image on the ESP is good or has a try left"};
  const upgrade::SlotName next = std::ranges::max(startable, [](const auto& a, const auto& b) {
    return std::is_lt(upgrade::compare_versions(a.version, b.version));
  });

  // An image on trial has a counted entry of its own, and the one before keeps its arguments.
  if (next.good()) STEPPE_TRY_VOID(copy_image(next));
  STEPPE_TRY_VOID(put(arguments::kTriedFile, arguments::EnvFile{set.words, boot}.encode()));
  STEPPE_TRY_VOID(put_add_ons(next.good() ? trial_add_ons() : arguments::add_on_directory(next.version), set.add_ons));
  if (!next.good()) return {};

  if (firmware == Firmware::kUBoot) {
    STEPPE_TRY_VOID(put(std::format("{}/{}", arguments::kEntryDirectory, arguments::kUncountedEntryName),
                        arguments::kUncountedEntry));
    return esp::request_entry(esp_, arguments::kUncountedEntryName);
  }

  const std::string entry = std::format("{}/{}1.conf", arguments::kEntryDirectory, arguments::kEntryPrefix);
  STEPPE_TRY_VOID(put(entry, arguments::kTrialEntry));
  return {};
}

Result<> ArgumentFiles::disarm() const {
  for (const std::string& name : names_in(arguments::kEntryDirectory)) {
    if (name.starts_with(arguments::kEntryPrefix))
      STEPPE_TRY_VOID(esp_.remove_tree(std::format("{}/{}", arguments::kEntryDirectory, name)));
  }
  if (!in_use()) return {};

  STEPPE_TRY_VOID(esp_.remove_tree(arguments::kOnceFile));
  STEPPE_TRY_VOID(esp_.remove_tree(arguments::kTrialImage));
  return esp_.remove_tree(trial_add_ons());
}

}  // namespace steppe::hardware
