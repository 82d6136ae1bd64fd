#include "agent/routes/task_api.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <format>

#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::agent {
namespace {

constexpr const char* kTaskSocket = "api.sock";
constexpr size_t kConnectionsOfTask = 64;
constexpr Duration kIdentityCheckLimit = std::chrono::seconds(10);

}  // namespace

TaskApi::TaskApi(endpoint::Caller& caller, client::EndpointLink& link, io::Loop& loop, log::Logger logger,
                 std::string region)
    : link_(link),
      loop_(loop),
      logger_(std::move(logger)),
      network_(io::make_posix_network(loop)),
      api_(caller, loop, logger_, std::move(region)) {}

Result<io::Task<void>> TaskApi::open(const kernel::Beneath& secrets, std::stop_token stop) {
  STEPPE_TRY_VOID(secrets.remove_tree(kTaskSocket));
  // By descriptor: the directory's name is longer than a socket's may be, and the task can change what it means.
  STEPPE_TRY(std::unique_ptr<io::Listener> listener,
             network_->listen({.unix_path = std::format("/proc/self/fd/{}/{}", secrets.fd(), kTaskSocket)}));
  if (fchmodat(secrets.fd(), kTaskSocket, 0666, AT_SYMLINK_NOFOLLOW) != 0)
    return Error::from_errno(errno, "open the API socket to the task's user");
  return serve(std::move(listener), std::move(stop));
}

io::Task<void> TaskApi::serve(std::unique_ptr<io::Listener> listener, std::stop_token stop) {
  http::ServerOptions options;
  options.connections = kConnectionsOfTask;
  options.bodies = Bytes::mib(8);
  options.other_names = http::OtherNames::kPrivate;
  options.in_pieces = &http::Api::body_in_pieces;
  http::Server server(loop_, io::system_rng(), logger_, std::move(options),
                      [this](http::Request& request, http::ResponseWriter& writer) { return handle(request, writer); });
  server.serve(std::move(listener));
  io::Event never(loop_);
  (void)co_await never.wait({.stop = stop});
  co_await server.stop();
}

io::Task<void> TaskApi::handle(http::Request& request, http::ResponseWriter& writer) {
  Secret token = http::Api::token_in(request);
  if (token.empty()) {
    (void)co_await writer.send(http::Response::text(401, "Unauthorized"));
    co_return;
  }
  if (acls) co_return co_await api_.handle(request, writer);
  const io::Deadline deadline = io::Deadline::in(loop_, kIdentityCheckLimit, writer.stop());
  const Result<> counts = co_await link_.check_identity(node_secret(), std::move(token), deadline);
  if (counts.ok()) co_return co_await api_.handle(request, writer);
  const bool denied = counts.error().code() == Code::kDenied;
  (void)co_await writer.send(denied ? http::Response::text(403, "Forbidden")
                                    : http::Response::text(500, counts.error().message()));
}

}  // namespace steppe::agent
