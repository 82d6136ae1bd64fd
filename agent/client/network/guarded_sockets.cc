#include "agent/client/network/guarded_sockets.h"

#include <sys/socket.h>

#include <cerrno>

#include "agent/client/network/guard_plan.h"
#include "init/io/socket_opener.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {

std::unique_ptr<io::Network> network_with_pass(io::Loop& loop, std::string_view alloc_id) {
  return io::make_posix_network(loop, [pass = pass_of(alloc_id)](int family, int type) -> Result<int> {
    const int fd = ::socket(family, type, 0);
    if (fd < 0) return Error::from_errno(errno, "socket");

    // An agent that may not set it has no filter either.
    (void)::setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &pass, sizeof pass);
    return fd;
  });
}

std::unique_ptr<io::Network> network_inside(io::Loop& loop, const kernel::Fd& space) {
  return io::make_posix_network(loop, [&space](int family, int type) -> Result<int> {
    int fd = -1;
    STEPPE_TRY_VOID(kernel::in_network_namespace(space, [&]() -> Result<> {
      fd = ::socket(family, type, 0);
      if (fd < 0) return Error::from_errno(errno, "socket");
      return {};
    }));
    return fd;
  });
}

}  // namespace steppe::network
