#include "agent/client/migrations/open_directories.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <format>
#include <map>
#include <vector>

#include "init/base/ids.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/access/directory_users.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client::migrations {
namespace {

using UsersByAlloc = std::map<std::string, std::vector<uint32_t>, std::less<>>;

constexpr size_t kAllocIdLength = 36;

// The owner of /proc/PID does not say it for a process that has changed its user.
uint32_t user_of_process(const std::string& process) {
  const std::string status = kernel::read_host_file(process + "/status").value_or("");
  for (const std::string_view line : split(status, '\n')) {
    if (line.starts_with("Uid:")) return static_cast<uint32_t>(parse_uint(split(line, '\t').back()).value_or(0));
  }
  return 0;
}

// A task's cgroup has the allocation's id in its name. Without cgroups, its working directory usually has.
void add_running_users(const std::string& alloc_dir, UsersByAlloc& allocs) {
  const Result<kernel::Beneath> proc = kernel::Beneath::at("/proc");
  if (!proc.ok()) return;

  for (const kernel::DirectoryEntry& entry : or_default(proc->list(""))) {
    if (!parse_uint(entry.name).ok()) continue;

    std::error_code ignored;  // The process may have ended.
    const std::string process = "/proc/" + entry.name;
    const std::string places = kernel::read_host_file(process + "/cgroup").value_or("") +
                               std::filesystem::read_symlink(process + "/cwd", ignored).string();
    for (const std::string_view name : split(places, '/')) {
      const auto alloc = allocs.find(name.substr(0, kAllocIdLength));
      if (alloc == allocs.end()) continue;

      const bool sees_host =
          std::filesystem::exists(std::format("{}/root/{}/{}", process, alloc_dir, alloc->first), ignored);
      if (sees_host) alloc->second.push_back(user_of_process(process));
    }
  }
}

Result<> close_directory(const kernel::Beneath& root, const std::string& id, std::span<const uint32_t> uids) {
  const uint32_t before = or_default(root.stat(id)).mode;
  STEPPE_TRY_VOID(kernel::change_mode(root, id, 0700));

  // A task that runs must not lose its files because the disk is full or has no access lists.
  if (Result<> admitted = kernel::admit_users(std::format("{}/{}", root.name(), id), uids); !admitted.ok()) {
    STEPPE_TRY_VOID(kernel::change_mode(root, id, before));
    return admitted;
  }

  STEPPE_TRY(const kernel::Fd directory, root.open(id, O_RDONLY | O_DIRECTORY));
  if (::fsync(directory.get()) != 0) return Error::from_errno(errno, "sync " + id);
  return {};
}

}  // namespace

Result<> close_open_directories(const Node& node) {
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at(node.alloc_dir));
  STEPPE_TRY(const std::vector<kernel::DirectoryEntry> entries, root.list("", SIZE_MAX));

  UsersByAlloc open;
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.type != kernel::FileType::kDirectory || !Uuid::parse(entry.name).ok()) continue;
    if ((or_default(root.stat(entry.name)).mode & S_IRWXO) != 0) open[entry.name] = node.alloc_dir_users;
  }
  if (open.empty()) return {};

  add_running_users(node.alloc_dir, open);
  Result<> outcome;
  for (const auto& [id, uids] : open) {
    if (Result<> closed = close_directory(root, id, uids); !closed.ok()) outcome = std::move(closed);
  }
  return outcome;
}

}  // namespace steppe::client::migrations
