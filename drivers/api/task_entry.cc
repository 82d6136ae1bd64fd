#include "drivers/api/task_entry.h"

#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/process.h"

namespace steppe::drivers {
namespace {

Result<TaskEntry> decode(std::string_view text) {
  constexpr size_t kFixed = 6;
  std::vector<uint64_t> numbers;
  for (const std::string_view word : split(text, ',')) {
    STEPPE_TRY(numbers.emplace_back(), parse_uint(word));
  }
  if (numbers.size() < kFixed) return {Code::kInvalid, "only the agent runs this command"};

  return TaskEntry{.pid = static_cast<int>(numbers[0]),
                   .mount_namespace = numbers[1],
                   .namespaces = numbers[2],
                   .uid = static_cast<uint32_t>(numbers[3]),
                   .gid = static_cast<uint32_t>(numbers[4]),
                   .capabilities = numbers[5],
                   .groups = {numbers.begin() + kFixed, numbers.end()}};
}

Result<> become(const TaskEntry& entry) {
  if (::prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) != 0 || ::setgroups(entry.groups.size(), entry.groups.data()) != 0 ||
      ::setgid(entry.gid) != 0 || ::setuid(entry.uid) != 0) {
    return Error::from_errno(errno, "become the task's user");
  }

  const auto low = static_cast<uint32_t>(entry.capabilities), high = static_cast<uint32_t>(entry.capabilities >> 32);
  __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct sets[] = {{low, low, 0}, {high, high, 0}};
  if (::syscall(SYS_capset, &header, sets) != 0) return Error::from_errno(errno, "drop capabilities");

  if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || ::prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0)
    return Error::from_errno(errno, "give up new privileges");
  return {};
}

}  // namespace

std::string TaskEntry::encode() const {
  std::string out = std::format("{},{},{},{},{},{}", pid, mount_namespace, namespaces, uid, gid, capabilities);
  for (const uint32_t group : groups) out += std::format(",{}", group);
  return out;
}

Result<uint64_t> mount_namespace_of(int pid) {
  struct stat st;
  if (::stat(std::format("/proc/{}/ns/mnt", pid).c_str(), &st) != 0) return Error::from_errno(errno, "find the task");
  return uint64_t{st.st_ino};
}

Result<> enter_task(std::string_view encoded) {
  STEPPE_TRY(const TaskEntry entry, decode(encoded));
  STEPPE_TRY(const kernel::Process task, kernel::Process::open(entry.pid));
  STEPPE_TRY(const uint64_t found, mount_namespace_of(entry.pid));
  if (found != entry.mount_namespace) return {Code::kNotFound, "the task has ended"};

  const int namespaces = (static_cast<int>(entry.namespaces) | CLONE_NEWNS) & ~CLONE_NEWPID;
  if (::prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0 || ::setns(task.fd(), namespaces) != 0)
    return Error::from_errno(errno, "enter the task's namespaces");
  return become(entry);
}

}  // namespace steppe::drivers
