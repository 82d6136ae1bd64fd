// What runs as a task, as a container and as a plain process, so that they can be compared. Static, libc only.
//
//   bench-task count DIR ADDRESS PORT   runs every workload in marked rounds (mark.h), with its files in DIR, against
//                                       the echo server at that address. guests.py knows their numbers and sizes
//   bench-task time DIR ADDRESS PORT    prints the median nanoseconds of a round trip, and of a small file
//   bench-task echo PORT                that server
//   bench-task answer PORT              tells each caller the machine's clocks, idle time and memory
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <string_view>

#include "bench/guests/mark.h"

namespace steppe::bench {
namespace {

constexpr size_t kPage = 4096;
alignas(kPage) char buffer[16 * kPage];

template <typename Number>
Number must(Number result, const char* what) {
  if (result >= 0) return result;
  std::perror(what);
  std::exit(1);
}

long long now_ns() {
  timespec now = {};
  ::clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1'000'000'000LL + now.tv_nsec;
}

sockaddr_in address_of(const char* host, const char* port) {
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(std::strtoul(port, nullptr, 10)));
  must(::inet_pton(AF_INET, host, &address.sin_addr) - 1, host);
  return address;
}

int connect_to(const sockaddr_in& address) {
  const int peer = must(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
  const int on = 1;
  must(::setsockopt(peer, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "TCP_NODELAY");
  must(::connect(peer, reinterpret_cast<const sockaddr*>(&address), sizeof address), "connect");
  return peer;
}

int listen_on(const char* port) {
  const sockaddr_in address = address_of("0.0.0.0", port);
  const int listener = must(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
  must(::bind(listener, reinterpret_cast<const sockaddr*>(&address), sizeof address), "bind");
  must(::listen(listener, 64), "listen");
  return listener;
}

void touch_pages() {
  constexpr size_t kSize = 256 * kPage;  // too small for a huge page
  void* memory = ::mmap(nullptr, kSize, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  must(memory == MAP_FAILED ? -1 : 0, "mmap");
  for (size_t at = 0; at < kSize; at += kPage) static_cast<volatile char*>(memory)[at] = 1;
  ::munmap(memory, kSize);
}

// Not by fork(), whose cost depends on where this process's memory happens to lie.
void start_process() {
  char name[] = "bench-task", verb[] = "exit";
  char* const words[] = {name, verb, nullptr};
  char* const environment[] = {nullptr};
  const pid_t child = ::vfork();  // NOLINT(bugprone-unsafe-functions): posix_spawn() adds a call for each signal
  if (child == 0) {
    ::execve("/proc/self/exe", words, environment);
    ::_exit(1);
  }
  must(child, "vfork");

  int status = 0;
  must(::waitpid(child, &status, 0), "waitpid");
  must(status == 0 ? 0 : -1, "the child");
}

void small_file() {
  const int file = must(::open("small", O_WRONLY | O_CREAT | O_EXCL, 0600), "create a file");
  must(::write(file, buffer, 1024), "write");
  ::close(file);
  must(::unlink("small"), "unlink");
}

void round_trip(int peer) {
  must(::write(peer, buffer, 64), "send");
  must(::recv(peer, buffer, 64, MSG_WAITALL) - 64, "receive");
}

template <uint32_t kWorkload>
void rounds(int count, int steps, auto step) {
  for (int round = 0; round < count; ++round) {
    mark<0>();
    for (int i = 0; i < steps; ++i) step();
    mark<kWorkload>();
  }
}

// Rounds are short, so that most of them meet neither a timer's tick nor another process.
void count(int peer) {
  rounds<1>(200, 1000, [] { ::syscall(SYS_getppid); });
  rounds<2>(100, 1, touch_pages);
  rounds<3>(100, 1, start_process);
  rounds<4>(200, 4, small_file);

  const int file = must(::open("direct", O_RDWR | O_CREAT | O_DIRECT, 0600), "create a file for direct I/O");
  must(::write(file, buffer, sizeof buffer), "write");
  must(::fsync(file), "fsync");
  rounds<5>(400, 1, [&] {
    must(::pwrite(file, buffer, kPage, 0), "write");
    must(::pread(file, buffer, kPage, kPage), "read");
  });
  must(::unlink("direct"), "unlink");

  rounds<6>(400, 1, [&] { round_trip(peer); });
}

// Waking another processor takes longer, and varies more, than all that is compared.
void stay_on_first_processor() {
  cpu_set_t first = {};
  CPU_SET(0, &first);
  must(::sched_setaffinity(0, sizeof first, &first), "sched_setaffinity");
}

long long median_ns(auto step) {
  static std::array<long long, 20'000> times;
  for (long long& time : times) {
    const long long start = now_ns();
    step();
    time = now_ns() - start;
  }
  std::ranges::sort(times);
  return times[times.size() / 2];
}

[[noreturn]] void echo(int listener) {
  stay_on_first_processor();
  while (true) {
    const int peer = must(::accept(listener, nullptr, nullptr), "accept");
    ssize_t size = 0;
    while ((size = ::read(peer, buffer, kPage)) > 0) (void)!::write(peer, buffer, static_cast<size_t>(size));
    ::close(peer);
  }
}

void send_file(int peer, const char* path) {
  const int file = must(::open(path, O_RDONLY), path);
  (void)!::write(peer, buffer, static_cast<size_t>(must(::read(file, buffer, 200), path)));
  (void)!::write(peer, "\n", 1);
  ::close(file);
}

// Under QEMU's -icount the time stamp counter has nanoseconds since power on, and runs on through a reboot.
[[noreturn]] void answer(int listener) {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGTERM, [](int) { ::_exit(0); });  // the first process of a container ignores it by default
  while (true) {
    const int peer = must(::accept(listener, nullptr, nullptr), "accept");
    ::dprintf(peer, "uptime %lld\npowered %llu\n", now_ns(), __builtin_readcyclecounter());
    send_file(peer, "/proc/stat");
    send_file(peer, "/proc/meminfo");
    ::close(peer);
  }
}

}  // namespace
}  // namespace steppe::bench

int main(int argc, char** argv) {
  using namespace steppe::bench;
  const std::string_view verb = argc > 1 ? argv[1] : "";
  if (verb == "exit") return 0;
  if (verb == "echo" && argc == 3) echo(listen_on(argv[2]));
  if (verb == "answer" && argc == 3) answer(listen_on(argv[2]));
  if ((verb != "count" && verb != "time") || argc != 5) {
    std::fputs("usage: bench-task count|time DIR ADDRESS PORT, or bench-task echo|answer PORT\n", stderr);
    return 2;
  }

  must(::chdir(argv[2]), argv[2]);
  const int peer = connect_to(address_of(argv[3], argv[4]));
  if (verb == "count") {
    count(peer);
    return 0;
  }
  stay_on_first_processor();
  const long long trip = median_ns([&] { round_trip(peer); });
  std::printf("%lld %lld\n", trip, median_ns(small_file));
  return 0;
}
