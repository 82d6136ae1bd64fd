#include "drivers/api/failed_layers.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <map>

#include "drivers/api/kept_layers.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::drivers {
namespace {

using kernel::Beneath;

constexpr Bytes kRoomNeeded = Bytes::gib(1);

bool disk_is_short(const Beneath& root) {
  const Result<kernel::Fd> top = root.open_directory(".");
  return !top.ok() || or_default(kernel::file_system_usage(*top)).available < kRoomNeeded.count;
}

Result<kernel::Fd> lock_directory(const Beneath& root, const std::string& path, int kind) {
  STEPPE_TRY(kernel::Fd directory, root.open(path, O_RDONLY | O_DIRECTORY));
  if (::flock(directory.get(), kind | LOCK_NB) != 0) return Error::from_errno(errno, "lock " + path);
  return directory;
}

Result<> remove_unless_used(const Beneath& root, const std::string& path) {
  const Result<kernel::Fd> lock = lock_directory(root, path, LOCK_EX);
  return lock.ok() ? root.remove_tree(path) : Result<>();
}

// The paths of a task's layers, by the number of their attempt.
std::map<uint64_t, std::string> layers_of_task(const Beneath& root, std::string_view attempt) {
  const std::string_view task = attempt.substr(0, attempt.rfind('.') + 1);
  std::map<uint64_t, std::string> out;
  for (const kernel::DirectoryEntry& entry : or_default(root.list("failed"))) {
    if (!entry.name.starts_with(task)) continue;
    if (const auto number = parse_uint(entry.name.substr(task.size())); number.ok())
      out[*number] = "failed/" + entry.name;
  }
  return out;
}

}  // namespace

Result<> keep_failed_layer(const std::string& data_root, const std::string& attempt) {
  STEPPE_TRY(const Beneath root, Beneath::at(data_root));
  const std::string layer = "roots/" + attempt + "/upper";
  STEPPE_TRY_VOID(root.stat(layer));

  for (const auto& [number, path] : layers_of_task(root, attempt)) STEPPE_TRY_VOID(remove_unless_used(root, path));
  if (disk_is_short(root)) return {};

  // Containers leave set-id programs there, which no user of the host may reach.
  STEPPE_TRY_VOID(root.make_directories("failed/" + attempt, 0700));
  return root.move(layer, root, "failed/" + attempt + "/upper");
}

Result<FailedLayer> open_failed_layer(const std::string& data_root, std::string_view attempt) {
  STEPPE_TRY(const Beneath root, Beneath::at(data_root));
  const std::map<uint64_t, std::string> layers = layers_of_task(root, attempt);
  const std::string path = layers.empty() ? kept_layer_path(attempt) : layers.rbegin()->second;
  if (!root.stat(path).ok()) return {Code::kNotFound, "no layer of the task is kept"};

  STEPPE_TRY(kernel::Fd lock, lock_directory(root, path, LOCK_SH));
  STEPPE_TRY_VOID(root.stat(path + "/upper"));
  return FailedLayer{data_root + "/" + path + "/upper", std::move(lock)};
}

Result<> sweep_failed_layers(const std::string& data_root, WallTime now,
                             const std::function<bool(std::string_view alloc_id)>& known) {
  const Result<Beneath> root = Beneath::at(data_root);
  if (!root.ok()) return {};

  for (const kernel::DirectoryEntry& entry : or_default(root->list("failed"))) {
    const std::string path = "failed/" + entry.name;
    const Duration age = now - WallTime{or_default(root->stat(path)).modified_ns};
    const bool wanted = age < kFailedLayerLifetime && known(entry.name.substr(0, entry.name.find('.')));
    if (!wanted || disk_is_short(*root)) STEPPE_TRY_VOID(remove_unless_used(*root, path));
  }
  return {};
}

}  // namespace steppe::drivers
