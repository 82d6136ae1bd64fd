#include "init/sys/kernel/network_namespace.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstddef>

#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {
namespace {

constexpr const char* kOwnNetworkNamespace = "/proc/thread-self/ns/net";

// A thread that stayed behind would put all its later work into a task's network.
void come_back(const Fd& home) { STEPPE_ASSERT(::setns(home.get(), CLONE_NEWNET) == 0); }

}  // namespace

Result<Fd> make_network_namespace(const std::function<Result<>()>& inside) {
  STEPPE_TRY(const Fd home, open_host(kOwnNetworkNamespace, O_RDONLY));
  if (::unshare(CLONE_NEWNET) != 0) return Error::from_errno(errno, "make a network namespace");
  Result<Fd> made = open_host(kOwnNetworkNamespace, O_RDONLY);
  const Result<> done = inside();
  come_back(home);
  STEPPE_TRY_VOID(done);
  return made;
}

Result<> in_network_namespace(const Fd& space, const std::function<Result<>()>& inside) {
  STEPPE_TRY(const Fd home, open_host(kOwnNetworkNamespace, O_RDONLY));
  if (::setns(space.get(), CLONE_NEWNET) != 0) return Error::from_errno(errno, "enter a network namespace");
  Result<> done = inside();
  come_back(home);
  return done;
}

Result<uint64_t> network_namespace_cookie() {
  const Fd probe(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  uint64_t cookie = 0;
  socklen_t size = sizeof cookie;
  if (!probe || ::getsockopt(probe.get(), SOL_SOCKET, SO_NETNS_COOKIE, &cookie, &size) != 0) {
    return Error::from_errno(errno, "identify the network namespace (needs Linux 5.14)");
  }
  return cookie;
}

Result<> set_sysctl(const std::string& path, const std::string& value) {
  const std::string file = "/proc/sys/" + path;
  if (trim(read_host_file(file).value_or("")) == value) return {};
  STEPPE_TRY(const Fd fd, open_host(file, O_WRONLY));
  return write_all(fd, file, as_bytes(value));
}

Result<Fd> claim_name(const std::string& name) {
  Fd holder(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{.sun_family = AF_UNIX};
  const size_t length = name.copy(address.sun_path + 1, sizeof address.sun_path - 1);  // abstract: unix(7)
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + length);
  if (holder && ::bind(holder.get(), reinterpret_cast<const sockaddr*>(&address), size) == 0) return holder;
  if (errno == EADDRINUSE) return {Code::kExists, name + " is taken"};
  return Error::from_errno(errno, "claim " + name);
}

}  // namespace steppe::kernel
