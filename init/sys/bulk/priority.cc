#include "init/sys/bulk/priority.h"

#include <fcntl.h>
#include <sys/resource.h>

#include "init/io/thread_start.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::bulk {
namespace {

// This gives a third of the caller's weight, and the I/O priority follows it. Work that is starved further would hold
// its locks for long.
int lower_nice_value() { return ::getpriority(PRIO_PROCESS, 0) + 5; }

struct OnSpareThread {
  io::Loop& loop;
  const std::function<void()>& work;

  static bool await_ready() noexcept { return false; }
  void await_suspend(std::coroutine_handle<> waiting) const {
    loop.run_on_spare_thread([this] { call_at_low_priority(work); }, [waiting] { waiting.resume(); });
  }
  void await_resume() const noexcept {}
};

}  // namespace

// On Linux a nice value belongs to a thread.
void call_at_low_priority(const std::function<void()>& work) {
  const Result<pthread_t> thread = io::start_thread([&work] {
    ::pthread_setname_np(::pthread_self(), "steppe-bulk");
    (void)::setpriority(PRIO_PROCESS, 0, lower_nice_value());
    work();
  });
  if (thread.ok()) ::pthread_join(*thread, nullptr);
  else work();
}

io::Task<void> run_beside_pool(io::Loop& loop, std::function<void()> work) {
  OnSpareThread call{loop, work};
  co_await call;
}

io::Task<void> lower_priority(io::Loop& loop, int pid) {
  (void)::setpriority(PRIO_PGRP, static_cast<id_t>(pid), lower_nice_value());

  // PID 1 of a machine makes it: init/boot/cgroup_tree.h.
  const Result<kernel::Fd> members = kernel::open_host("/sys/fs/cgroup/steppe.bulk/cgroup.procs", O_WRONLY);
  if (!members.ok()) co_return;
  const auto move = [&] { return kernel::write_all(*members, "cgroup.procs", as_bytes(std::to_string(pid))); };
  (void)co_await run(loop, move);
}

}  // namespace steppe::bulk
