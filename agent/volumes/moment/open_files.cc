#include "agent/volumes/moment/open_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::volumes {
namespace {

constexpr Bytes kMaxMapsBytes = Bytes::mib(64);

Result<> add_mapped_files(const kernel::Beneath& process, OpenFiles& found) {
  STEPPE_TRY(const std::string maps, kernel::read_host_file(process.name() + "/maps", kMaxMapsBytes));
  if (maps.empty()) {
    STEPPE_TRY(const auto threads, process.list("task"));
    if (threads.size() > 1) return {Code::kUnsupported, "a process whose first thread has ended shows no files"};
  }

  // The fields are the addresses, permissions, offset, device and inode. mprotect(2) may have taken the "w" away.
  for (const std::string_view line : split(maps, '\n')) {
    const std::vector<std::string_view> fields = split(line, ' ');
    if (fields.size() < 5 || !fields[1].ends_with('s')) continue;
    STEPPE_TRY(const uint64_t inode, parse_uint(fields[4]));
    found.inodes.insert(inode);
  }
  return {};
}

Result<> add_descriptors(const kernel::Beneath& process, size_t max_descriptors, OpenFiles& found) {
  STEPPE_TRY(const kernel::Beneath table, process.sub("fd"));
  STEPPE_TRY(const auto entries, table.list("", max_descriptors - found.descriptors));
  found.descriptors += entries.size();

  for (const kernel::DirectoryEntry& entry : entries) {
    // The server of a FUSE or network file system is not asked, since it may be frozen too.
    struct statx status{};
    if (::statx(table.fd(), entry.name.c_str(), AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO, &status) != 0) {
      if (errno != ENOENT) return Error::from_errno(errno, "look at a file in " + table.name());
    } else if (S_ISREG(status.stx_mode)) {
      found.inodes.insert(status.stx_ino);
    }
  }
  return {};
}

}  // namespace

void add_open_files(const std::string& process, size_t max_descriptors, OpenFiles& found) {
  const Result<kernel::Beneath> opened = kernel::Beneath::at(process);
  if (!opened.ok() || !add_descriptors(*opened, max_descriptors, found).ok() || !add_mapped_files(*opened, found).ok())
    found.complete = false;
}

OpenFiles open_files_in_cgroups(const std::set<std::string>& names, size_t max_descriptors, const std::string& proc) {
  const Result<kernel::Beneath> all = kernel::Beneath::at(proc);
  if (names.empty() || !all.ok()) return {.complete = false};
  const auto entries = all->list("");
  if (!entries.ok()) return {.complete = false};

  OpenFiles found;
  std::set<std::string> unseen = names;
  for (const kernel::DirectoryEntry& entry : *entries) {
    if (!parse_uint(entry.name).ok()) continue;
    const std::string process = proc + "/" + entry.name;
    const Result<std::string> cgroups = kernel::read_host_file(process + "/cgroup");
    if (!cgroups.ok()) {
      const bool has_ended = cgroups.error().code() == Code::kNotFound || cgroups.error().sys_errno() == ESRCH;
      if (!has_ended) found.complete = false;
      continue;
    }

    for (const std::string& name : names) {
      if (!cgroups->contains(name)) continue;
      unseen.erase(name);
      add_open_files(process, max_descriptors, found);
    }
  }
  if (!unseen.empty()) found.complete = false;
  return found;
}

}  // namespace steppe::volumes
