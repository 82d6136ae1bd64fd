#include "drivers/oci/terminal.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "drivers/oci/file_systems.h"

namespace steppe::oci {

Result<> mount_terminals(const Start& start, MountTree& tree, executor::Launch& launch) {
  constexpr uint64_t kAttributes = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC;
  if (!start.config.tty)
    return tree.mount_inside("devpts", "dev/pts", kAttributes, "source=devpts,ptmxmode=0666,mode=0620,gid=5");

  const MountOptions options = {{"source", "devpts"}, {"ptmxmode", "0666"}, {"mode", "0620"}, {"gid", "5"}};
  STEPPE_TRY(kernel::DetachedMount mount, make_file_system("devpts", options, kAttributes));
  STEPPE_TRY(kernel::Fd master, open_in_mount(mount, "ptmx", O_RDWR | O_NONBLOCK));
  const int unlocked = 0;
  if (::ioctl(master.get(), TIOCSPTLCK, &unlocked) != 0) return Error::from_errno(errno, "make a terminal");

  kernel::Fd terminal(::ioctl(master.get(), TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC));
  if (!terminal) return Error::from_errno(errno, "open the terminal");
  // The executor keeps this copy: the master would hang up when an init system closes its streams.
  STEPPE_TRY(kernel::Fd kept, terminal.duplicate());

  launch.plan.head.terminal_fd = master.get();
  std::ranges::fill(launch.plan.head.stdio_fd, terminal.get());
  launch.plan.step(isolate::Op::kControllingTty, "take the terminal");
  launch.hand_over(std::move(master));
  launch.hand_over(std::move(terminal));
  launch.hand_over(std::move(kept));
  return tree.attach(std::move(mount), "/dev/pts");
}

Result<> give_terminal_to(uint32_t uid, const executor::Launch& launch) {
  if (::fchown(launch.plan.head.stdio_fd[0], uid, static_cast<gid_t>(-1)) == 0) return {};
  return Error::from_errno(errno, "hand the terminal to the user");
}

}  // namespace steppe::oci
