#include "drivers/isolate/ping_filter.h"

#include <linux/audit.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <optional>

#include "init/base/assert.h"

namespace steppe::isolate {
namespace {

// libseccomp compares an argument once in a rule, and would apply these rules to socketcall(2)'s pointer.
using Instructions = std::vector<sock_filter>;

struct SocketCalls {
  uint32_t abi, socket, socketpair, setsockopt;
  std::optional<uint32_t> socketcall = {};
};

#if defined(__x86_64__)
constexpr SocketCalls kSocketCalls[] = {{AUDIT_ARCH_X86_64, SYS_socket, SYS_socketpair, SYS_setsockopt},
                                        {AUDIT_ARCH_I386, 359, 360, 366, 102}};
#else
constexpr SocketCalls kSocketCalls[] = {{AUDIT_ARCH_AARCH64, SYS_socket, SYS_socketpair, SYS_setsockopt},
                                        {AUDIT_ARCH_ARM, 281, 288, 294}};
#endif

// 32 bits of seccomp_data. The kernel reads only the lower half of these calls' arguments.
struct CallField {
  uint32_t offset;
  uint32_t mask = UINT32_MAX;
};

constexpr CallField kAbiField{offsetof(seccomp_data, arch)}, kNumberField{offsetof(seccomp_data, nr)};
constexpr CallField kFamilyField{offsetof(seccomp_data, args[0])}, kTypeField{offsetof(seccomp_data, args[1]), 0xf};
constexpr CallField kProtocolField{offsetof(seccomp_data, args[2])};
constexpr CallField kLevelField{offsetof(seccomp_data, args[1])}, kOptionField{offsetof(seccomp_data, args[2])};

enum class Match : uint8_t { kAnyOf, kNoneOf };

// Runs `body` if the field matches, and goes on behind it.
Instructions only_if(CallField field, Match match, std::initializer_list<uint32_t> values, const Instructions& body) {
  STEPPE_ASSERT(values.size() + body.size() <= UINT8_MAX);
  Instructions out{{BPF_LD | BPF_W | BPF_ABS, 0, 0, field.offset}, {BPF_ALU | BPF_AND | BPF_K, 0, 0, field.mask}};

  size_t left = values.size();
  for (const uint32_t value : values) {
    --left;
    const size_t if_equal = match == Match::kAnyOf ? left : left + body.size();
    const size_t otherwise = match == Match::kAnyOf && left == 0 ? body.size() : 0;
    out.push_back({BPF_JMP | BPF_JEQ | BPF_K, static_cast<uint8_t>(if_equal), static_cast<uint8_t>(otherwise), value});
  }
  out.insert(out.end(), body.begin(), body.end());
  return out;
}

Instructions in_turn(std::initializer_list<Instructions> parts) {
  Instructions out;
  for (const Instructions& part : parts) out.insert(out.end(), part.begin(), part.end());
  return out;
}

Instructions ping_rules(const SocketCalls& calls) {
  using enum Match;
  const Instructions refuse{{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ERRNO | EPERM}};
  const Instructions only_icmp = in_turn(
      {only_if(kFamilyField, kNoneOf, {AF_INET}, refuse), only_if(kProtocolField, kNoneOf, {IPPROTO_ICMP}, refuse)});

  const Instructions sockets =
      in_turn({only_if(kFamilyField, kNoneOf, {AF_UNIX, AF_INET, AF_INET6, AF_NETLINK, AF_ALG, AF_VSOCK}, refuse),
               only_if(kTypeField, kAnyOf, {SOCK_PACKET}, refuse),
               only_if(kFamilyField, kAnyOf, {AF_INET, AF_INET6}, only_if(kTypeField, kAnyOf, {SOCK_RAW}, only_icmp))});
  const Instructions options = in_turn(
      {only_if(kLevelField, kAnyOf, {IPPROTO_IP}, only_if(kOptionField, kAnyOf, {IP_HDRINCL, IP_TRANSPARENT}, refuse)),
       only_if(kLevelField, kAnyOf, {IPPROTO_IPV6}, only_if(kOptionField, kAnyOf, {IPV6_TRANSPARENT}, refuse))});

  return only_if(
      kAbiField, kAnyOf, {calls.abi},
      in_turn({only_if(kNumberField, kAnyOf, {calls.socket, calls.socketpair}, sockets),
               only_if(kNumberField, kAnyOf, {calls.setsockopt}, options),
               calls.socketcall ? only_if(kNumberField, kAnyOf, {*calls.socketcall}, refuse) : Instructions()}));
}

}  // namespace

void allow_ping(kernel::CapabilitySet& bounding, std::vector<sock_filter>& filter) {
  STEPPE_ASSERT(!filter.empty());
  bounding |= kernel::capability_bit(CAP_NET_RAW);
  for (const SocketCalls& calls : kSocketCalls) filter = in_turn({ping_rules(calls), filter});
}

}  // namespace steppe::isolate
