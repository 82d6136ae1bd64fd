#include "init/supervise/machine_end.h"

#include <fcntl.h>
#include <linux/reboot.h>
#include <pthread.h>
#include <sys/reboot.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>

#include "init/control/cold_start.h"
#include "init/control/reboot_argument.h"
#include "init/sys/kernel/fd.h"

namespace steppe::supervise {
namespace {

constexpr int64_t kResetAfterSeconds = 10;

struct Forced {
  std::atomic<int64_t> at_ns;  // of CLOCK_BOOTTIME; 0: nobody asked yet
  Ending ending;
  int trigger;  // /proc/sysrq-trigger, open before anything can hang
};
Forced forced;

void wait_until(MonoTime at) {
  timespec until = {static_cast<time_t>(at.ns / 1'000'000'000), static_cast<long>(at.ns % 1'000'000'000)};
  while (::clock_nanosleep(CLOCK_BOOTTIME, TIMER_ABSTIME, &until, nullptr) == EINTR) {
  }
}

void* reset_later(void*) {
  wait_until(MonoTime{forced.at_ns} + std::chrono::seconds(kResetAfterSeconds));
  (void)!::write(forced.trigger, "b", 1);
  return nullptr;
}

void* end_at_deadline(void*) {
  // It may have moved meanwhile.
  for (int64_t waited_ns = 0; waited_ns != forced.at_ns;) {
    waited_ns = forced.at_ns;
    wait_until({waited_ns});
  }
  // Whoever calls reboot(2) may not come back, so the last resort needs a thread of its own.
  pthread_t last;
  (void)::pthread_create(&last, nullptr, reset_later, nullptr);
  end_machine(forced.ending);
  return nullptr;
}

void restart() {
  char argument[64] = {};
  const kernel::Fd file(::open(control::kRebootArgument, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  if (file && ::read(file.get(), argument, sizeof argument - 1) > 0)
    (void)::syscall(SYS_reboot, LINUX_REBOOT_MAGIC1, LINUX_REBOOT_MAGIC2, LINUX_REBOOT_CMD_RESTART2, argument);
  (void)::reboot(RB_AUTOBOOT);
}

}  // namespace

void end_machine(Ending ending) {
  switch (ending) {
    case Ending::kReboot: restart(); return;
    case Ending::kPowerOff: (void)::reboot(control::may_power_off("/") ? RB_POWER_OFF : RB_AUTOBOOT); return;
    case Ending::kHalt: (void)::reboot(RB_HALT_SYSTEM); return;
  }
}

Result<> force_end_at(MonoTime at, Ending ending) {
  if (forced.at_ns.exchange(at.ns) != 0) return {};
  forced.ending = ending;
  forced.trigger = ::open("/proc/sysrq-trigger", O_WRONLY | O_CLOEXEC);
  pthread_t thread;
  if (int error = ::pthread_create(&thread, nullptr, end_at_deadline, nullptr); error != 0) return Error::from_errno(error, "start the thread that forces the end");
  return {};
}

}  // namespace steppe::supervise
