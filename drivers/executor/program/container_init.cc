#include "drivers/executor/program/container_init.h"

#include <linux/wait.h>

#include "drivers/executor/program/system.h"

namespace steppe::executor {
namespace {

constexpr long kChildSignal = 17, kSetMask = 2;

const char* search_path(char** environment) {
  for (; *environment != nullptr; ++environment) {
    const char* entry = *environment;
    const char* name = "PATH=";
    while (*name != '\0' && *name == *entry) ++name, ++entry;
    if (*name == '\0') return entry;
  }
  return "";
}

[[noreturn]] void execute(char** command, char** environment) {
  const long argv = pointer(static_cast<void*>(command)), envp = pointer(static_cast<void*>(environment));
  bool has_slash = false;
  size_t length = 0;
  for (; command[0][length] != '\0'; ++length) has_slash = has_slash || command[0][length] == '/';
  if (has_slash) syscall(__NR_execve, pointer(command[0]), argv, envp);
  for (const char* at = has_slash ? "" : search_path(environment); *at != '\0';) {
    char path[4096];
    size_t n = 0;
    for (; *at != '\0' && *at != ':'; ++at) {
      if (n + 2 < sizeof path) path[n++] = *at;
    }
    if (*at == ':') ++at;
    path[n++] = '/';
    if (n + length >= sizeof path) continue;
    for (size_t i = 0; i <= length; ++i) path[n + i] = command[0][i];
    syscall(__NR_execve, pointer(path), argv, envp);
  }
  constexpr char kFailed[] = ": init cannot execute it\n";
  sys_write(2, command[0], length);
  sys_write(2, kFailed, sizeof kFailed - 1);
  sys_exit(127);
}

}  // namespace

int run_container_init(char** command, char** environment) {
  const uint64_t all = ~0ULL, none = 0;
  syscall(__NR_rt_sigprocmask, kSetMask, pointer(&all), 0, sizeof all);
  const long child = syscall(__NR_clone, kChildSignal, 0, 0, 0, 0);
  if (child < 0) return 126;
  if (child == 0) {
    syscall(__NR_rt_sigprocmask, kSetMask, pointer(&none), 0, sizeof none);
    execute(command, environment);
  }
  for (;;) {
    const long signal = syscall(__NR_rt_sigtimedwait, pointer(&all), 0, 0, sizeof all);
    if (signal > 0 && signal != kChildSignal) syscall(__NR_kill, child, signal);
    int status = 0;
    for (long ended = 0; (ended = syscall(__NR_wait4, -1, pointer(&status), WNOHANG, 0)) > 0;) {
      if (ended == child) return (status & 0x7f) != 0 ? 128 + (status & 0x7f) : status >> 8 & 0xff;
    }
  }
}

void pause_container() {
  for (;;) syscall(__NR_ppoll, 0, 0, 0, 0, 0);
}

}  // namespace steppe::executor
