#include "agent/client/network/guarded_sockets.h"

#include <sys/socket.h>

#include "agent/client/network/guard_plan.h"
#include "init/io/socket_opener.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {

std::unique_ptr<io::Network> network_with_pass(io::Loop& loop, std::string_view alloc_id) {
  return io::make_posix_network(loop, [pass = pass_of(alloc_id)](const io::MakeSocket& make) -> Result<int> {
    STEPPE_TRY(const int fd, make());

    // An agent that may not set it has no filter either.
    (void)::setsockopt(fd, SOL_SOCKET, SO_PRIORITY, &pass, sizeof pass);
    return fd;
  });
}

std::unique_ptr<io::Network> network_inside(io::Loop& loop, const kernel::Fd& space) {
  return io::make_posix_network(loop, [&space](const io::MakeSocket& make) -> Result<int> {
    int fd = -1;
    STEPPE_TRY_VOID(kernel::in_network_namespace(space, [&]() -> Result<> {
      STEPPE_TRY(fd, make());
      return {};
    }));
    return fd;
  });
}

}  // namespace steppe::network
