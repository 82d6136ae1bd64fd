#include "agent/client/containers/image_volumes.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <map>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/image_volumes.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {
namespace {

constexpr std::string_view kUnnamedVolumePrefix = "volume-";

std::string plain_target(const std::string& path) {
  const std::string rest = path.substr(std::min(path.find_first_not_of('/'), path.size()));
  return (std::filesystem::path("/" + rest) / "").lexically_normal().parent_path();
}

Result<> move_into_volume(const kernel::Beneath& root, const std::string& from, const AttemptPlace& place,
                          const std::string& name) {
  const std::string folder = "volumes/" + place.space, path = std::format("{}/{}", folder, name);
  STEPPE_TRY_VOID(root.make_directories(folder, 0755));

  // The node has gone back to the earlier release for a while. The task has worked on `from` since.
  for (int number = 1; root.stat(path).ok(); ++number) {
    const std::string older = std::format("{}-older{}", path, number);
    if (!root.stat(older).ok()) STEPPE_TRY_VOID(root.move(path, root, older));
  }
  STEPPE_TRY_VOID(root.move(from, root, path));

  STEPPE_TRY(const kernel::Fd parent, root.open(folder, O_RDONLY | O_DIRECTORY));
  if (::fsync(parent.get()) != 0) return Error::from_errno(errno, "sync " + folder);
  return {};
}

}  // namespace

std::vector<ImageVolume> image_volumes_of(const schema::Allocation& alloc, const schema::Task& task,
                                          const drivers::ContainerConfig& config,
                                          const std::vector<std::string>& declared) {
  if (!model::keeps_image_volumes(alloc.job())) return {};
  const schema::TaskGroup* group = model::find_group(alloc.job(), alloc.task_group());
  if (group != nullptr && model::is_beside_its_service(*group)) return {};

  std::set<std::string> taken{"/", "/alloc", "/local", "/secrets"};
  for (const drivers::ContainerMount& mount : config.mounts) taken.insert(plain_target(mount.target));
  for (const schema::VolumeMount& mount : task.volume_mounts()) taken.insert(plain_target(mount.destination()));

  std::vector<ImageVolume> volumes;
  const uint64_t index = model::alloc_index(alloc.name()).value_or(0);
  for (const std::string& written : declared) {
    const std::string path = plain_target(written);
    if (taken.insert(path).second)
      volumes.push_back({path, model::image_volume_name({alloc.job_id(), task.name()}, index, path)});
  }
  std::ranges::stable_sort(volumes, {}, [](const ImageVolume& one) { return std::ranges::count(one.path, '/'); });
  return volumes;
}

drivers::ContainerMount mount_of(const ImageVolume& volume) {
  return {.type = drivers::ContainerMount::Type::kVolume, .source = volume.name, .target = volume.path};
}

bool can_keep_volumes(const drivers::ContainerOptions& options) {
  struct statfs found{};
  if (options.host_path_root.empty() || ::statfs(options.data_root.c_str(), &found) != 0) return true;
  return found.f_type != TMPFS_MAGIC && found.f_type != RAMFS_MAGIC;
}

Result<> adopt_image_volumes(const AttemptPlace& place, const std::vector<ImageVolume>& volumes) {
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(place.data_root));
  const std::string scratch = "roots/" + place.attempt;
  const auto entries = root.list(scratch);
  if (!entries.ok()) return entries.error().code() == Code::kNotFound ? Result<>() : entries.error();

  std::map<uint64_t, std::string> unnamed;  // by their places among all mounts
  for (const kernel::DirectoryEntry& entry : *entries) {
    if (!entry.name.starts_with(kUnnamedVolumePrefix)) continue;
    STEPPE_TRY(const uint64_t number, parse_uint(entry.name.substr(kUnnamedVolumePrefix.size())));
    unnamed[number] = std::format("{}/{}", scratch, entry.name);
  }
  if (unnamed.size() > volumes.size()) return {Code::kInvalid, scratch + " has more volumes than its image"};

  // The last goes first, so that those which are left keep their positions.
  while (!unnamed.empty()) {
    const auto last = std::prev(unnamed.end());
    STEPPE_TRY_VOID(move_into_volume(root, last->second, place, volumes[unnamed.size() - 1].name));
    unnamed.erase(last);
  }
  return {};
}

}  // namespace steppe::client
