#include "agent/client/volumes/replaced_files.h"

#include <format>

#include "agent/client/volumes/host_tools.h"
#include "agent/volumes/archive/replacement.h"
#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/tree_clone.h"
#include "init/base/text.h"
#include "init/sys/bulk/tree_sync.h"

namespace steppe::client {
namespace {

constexpr const char *kReplacedDirectory = "/.replaced", *kUnfinishedSuffix = "+unfinished";
constexpr Duration kUnfinishedLifetime = std::chrono::days(1);

Result<volumes::CloneLimits> limits_for_replaced(const ReplacedFiles& files, const kernel::Beneath& all) {
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(all));
  return volumes::CloneLimits{.keep_free = files.free_reserves * reserve};
}

Result<> copy_replaced(const Clock& clock, const kernel::Beneath& source, const kernel::Beneath& all,
                       const std::string& name, const volumes::CloneLimits& limits) {
  if (volumes::is_on_encrypted_disk(source) && !volumes::is_on_encrypted_disk(all))
    return {Code::kDenied, std::format("their disk is encrypted, and that of {} is not", all.name())};
  STEPPE_TRY(const volumes::TreeScan scan, volumes::scan_tree(source));
  STEPPE_TRY_VOID(volumes::check_clone_room(all, {.keep_free = limits.keep_free + scan.disk_bytes}));

  STEPPE_TRY_VOID(all.make_directories(name + kUnfinishedSuffix, 0700));
  STEPPE_TRY(const kernel::Beneath target, all.sub(name + kUnfinishedSuffix));
  STEPPE_TRY_VOID(volumes::TreeClone(clock).update(source, target, volumes::Writers::kStopped, limits));
  STEPPE_TRY_VOID(bulk::sync_tree(target));
  STEPPE_TRY_VOID(all.move(name + kUnfinishedSuffix, all, name));
  return bulk::sync_names(all);
}

Result<> keep_replaced(const ReplacedFiles& files, const kernel::Beneath& volume, const std::string& path,
                       const std::string& name) {
  STEPPE_TRY_VOID(private_directory(files.volumes_dir));
  STEPPE_TRY(const kernel::Beneath all, private_directory(files.volumes_dir + kReplacedDirectory));
  STEPPE_TRY(const volumes::CloneLimits limits, limits_for_replaced(files, all));
  STEPPE_TRY_VOID(volumes::check_clone_room(all, limits));
  if (volume.move(path, all, name).ok()) return {};

  STEPPE_TRY(const kernel::Beneath source, volume.sub(path));
  Result<> copied = copy_replaced(files.clock, source, all, name, limits);
  if (!copied.ok()) (void)all.remove_tree(name + kUnfinishedSuffix);  // or sweep() does
  return copied;
}

}  // namespace

Result<std::string> ReplacedFiles::settle(const kernel::Beneath& volume, const schema::HomeData& data) const {
  std::string note;
  const auto keep = [&](const std::string& path) {
    const std::string name =
        std::format("{}_{:.200}", format_rfc3339(clock.wall()), volumes::moment_directory_name(data));
    const Result<> kept = keep_replaced(*this, volume, path, name);

    note = "The replaced files of " + volumes::volume_title(data);
    if (kept.ok())
      note +=
          std::format(" are kept for a week, while there is room, in {}{}/{}", volumes_dir, kReplacedDirectory, name);
    else if (kept.error().code() == Code::kExhausted)
      note += " were deleted: there is no room for them in " + volumes_dir;
    else note += " were deleted: " + kept.error().message();
  };
  STEPPE_TRY_VOID(volumes::settle_replacement(volume, keep));
  return to_utf8(note);
}

Result<bool> ReplacedFiles::sweep() const {
  const Result<kernel::Beneath> all = kernel::Beneath::at(volumes_dir + kReplacedDirectory);
  if (!all.ok() && all.error().code() == Code::kNotFound) return false;
  if (!all.ok()) return all.error();
  STEPPE_TRY(const volumes::CloneLimits limits, limits_for_replaced(*this, *all));
  STEPPE_TRY(const auto entries, all->list(""));

  bool any_left = false;
  for (const kernel::DirectoryEntry& entry : entries) {
    const Duration age = clock.wall() - parse_rfc3339(entry.name.substr(0, entry.name.find('_'))).value_or(WallTime());
    const bool stays = entry.name.ends_with(kUnfinishedSuffix)
                           ? age < kUnfinishedLifetime
                           : age < kLifetime && volumes::check_clone_room(*all, limits).ok();
    if (stays) {
      any_left = true;
      continue;
    }

    // A part of the files must not pass for all after a crash. A name without a time counts as old.
    const bool is_renamed = !entry.name.starts_with('.') && all->move(entry.name, *all, "." + entry.name).ok();
    (void)all->remove_tree(is_renamed ? "." + entry.name : entry.name);  // An immutable file must not keep the others.
  }
  return any_left;
}

}  // namespace steppe::client
