#include "drivers/isolate/ping_filter.h"

#include <gtest/gtest.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

namespace steppe::isolate {
namespace {

struct SocketCall {
  long number, first, second, third;
};

// Behind the rules, the call fails with EDOM. So none reaches the kernel, and the test needs no capability.
int errno_behind_ping_rules(SocketCall call) {
  std::vector<sock_filter> filter{{BPF_LD | BPF_W | BPF_ABS, 0, 0, offsetof(seccomp_data, nr)},
                                  {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, static_cast<uint32_t>(call.number)},
                                  {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | EDOM},
                                  {BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW}};
  kernel::CapabilitySet bounding = 0;
  allow_ping(bounding, filter);
  const sock_fprog program{static_cast<uint16_t>(filter.size()), filter.data()};

  const pid_t child = ::fork();
  if (child == 0) {
    if (::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0)
      ::syscall(call.number, call.first, call.second, call.third, 0, 0);
    ::_exit(errno);
  }
  int status = 0;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  return WEXITSTATUS(status);
}

TEST(PingFilter, PassesPingAndOrdinarySockets) {
  constexpr SocketCall kCalls[] = {{SYS_socket, AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP},
                                   {SYS_socket, AF_INET, SOCK_STREAM, 0},
                                   {SYS_socket, AF_INET6, SOCK_DGRAM, IPPROTO_ICMPV6},
                                   {SYS_socket, AF_NETLINK, SOCK_RAW, 0},
                                   {SYS_socketpair, AF_UNIX, SOCK_STREAM, 0},
                                   {SYS_setsockopt, -1, IPPROTO_IP, IP_TTL},
                                   {SYS_setsockopt, -1, IPPROTO_TCP, IP_HDRINCL}};
  for (const SocketCall& call : kCalls) EXPECT_EQ(errno_behind_ping_rules(call), EDOM) << &call - kCalls;
}

TEST(PingFilter, RefusesWhatCouldForgeAnAddress) {
  constexpr SocketCall kCalls[] = {{SYS_socket, AF_PACKET, SOCK_DGRAM, 0},
                                   {SYS_socket, AF_XDP, SOCK_RAW, 0},
                                   {SYS_socket, AF_INET, SOCK_PACKET | SOCK_NONBLOCK, 0},
                                   {SYS_socket, AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW},
                                   {SYS_socket, AF_INET6, SOCK_RAW, IPPROTO_ICMP},
                                   {SYS_socket, AF_INET + (1L << 32), SOCK_RAW, IPPROTO_TCP},
                                   {SYS_setsockopt, -1, IPPROTO_IP, IP_HDRINCL},
                                   {SYS_setsockopt, -1, IPPROTO_IP, IP_TRANSPARENT},
                                   {SYS_setsockopt, -1, IPPROTO_IPV6, IPV6_TRANSPARENT}};
  for (const SocketCall& call : kCalls) EXPECT_EQ(errno_behind_ping_rules(call), EPERM) << &call - kCalls;
}

}  // namespace
}  // namespace steppe::isolate
