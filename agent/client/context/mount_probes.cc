#include "agent/client/context/mount_probes.h"

#include <fcntl.h>

#include <cerrno>

#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

// NFS, SMB and FUSE cache attributes, but send each statfs(2) to the server.
Result<kernel::Fd> open_and_ask(const std::string& path, const MountProbes::Open& open) {
  STEPPE_TRY(kernel::Fd opened, open());

  const Result<kernel::FileSystemUsage> answer = kernel::file_system_usage(opened);
  const int number = answer.ok() ? 0 : answer.error().sys_errno();
  if (number == ENOTCONN || number == ESTALE || number == EHOSTDOWN || number == EIO)
    return {Code::kUnavailable, answer.error().wrap(path).message()};
  return opened;
}

}  // namespace

io::Task<Result<kernel::Fd>> MountProbes::ask(Probe& probe, Open open, io::Deadline deadline) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await probe.turn.take(deadline));
  co_return co_await probe.guard.run(std::move(open), std::move(deadline));
}

io::Task<Result<kernel::Fd>> MountProbes::open(std::string path, Open open, std::stop_token stop) {
  std::erase_if(probes_, [](const auto& entry) { return entry.second.users == 0 && !entry.second.guard.stuck(); });
  Probe& probe = probes_.try_emplace(path, loop_).first->second;

  ++probe.users;
  Open work = [path, open = std::move(open)] { return open_and_ask(path, open); };
  Result<kernel::Fd> opened = co_await ask(probe, std::move(work), io::Deadline::in(loop_, kAnswerLimit, stop));
  --probe.users;

  if (!opened.ok() && opened.error().code() == Code::kTimeout)
    co_return Error(Code::kUnavailable, path + " does not answer: its disk or file server hangs");
  co_return opened;
}

io::Task<Result<kernel::Fd>> MountProbes::open_directory(std::string path, std::stop_token stop) {
  Open directory = [path] { return kernel::open_host(path, O_PATH | O_DIRECTORY); };
  return open(std::move(path), std::move(directory), std::move(stop));
}

}  // namespace steppe::client
