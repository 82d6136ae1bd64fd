#include "agent/client/ingress/relay_sockets.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <format>

#include "agent/endpoint/byte_stream.h"
#include "agent/ingress/route_table.h"
#include "agent/schema/ingress.pb.h"
#include "init/io/backoff.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

constexpr Duration kRelayListLimit = 6min, kAfterCaddyCloses = 10s, kAcceptPause = 100ms;

class RelaySockets {
 public:
  RelaySockets(RelaySocketParts parts, std::string ingress_alloc_id, kernel::Beneath secrets)
      : parts_(parts), ingress_alloc_id_(std::move(ingress_alloc_id)), secrets_(std::move(secrets)) {}

  io::Task<void> run(std::stop_token stop) {
    io::Backoff backoff(loop_, parts_.rng, {300ms, 5s});
    uint64_t index = 0;
    while (!stop.stop_requested()) {
      const Result<uint64_t> followed = co_await follow_list(index, stop);
      index = followed.value_or(0);
      if (followed.ok()) {
        backoff.reset();
        continue;
      }

      // UPGRADE-FROM(0.3.0): its servers lack the method, and list no relays.
      if (backoff.worth_logging() && followed.error().code() != Code::kUnsupported)
        parts_.logger.warn("the ingress's relays are not up to date", {{"error", followed.error()}});
      (void)co_await backoff.wait(stop);
    }

    for (auto& [name, socket] : sockets_) socket.stop.request_stop();
    tasks_.request_stop();
    co_await tasks_.join();
  }

 private:
  struct Socket {
    schema::IngressRelay relay;
    std::stop_source stop;  // ends the listening, and no connection
  };

  io::Task<Result<uint64_t>> follow_list(uint64_t seen, std::stop_token stop) {
    schema::IngressRelayRequest request = parts_.ways.new_request();
    request.mutable_query()->set_min_query_index(seen);
    const endpoint::CallContext context =
        parts_.ways.context(io::Deadline::in(loop_, kRelayListLimit, std::move(stop)));
    const auto reply = co_await parts_.ways.servers.call<endpoint::Method::kIngressRelays>(request, context);
    if (!reply.ok()) co_return Error(reply.error());

    std::map<std::string, const schema::IngressRelay*> wanted;
    for (const schema::IngressRelay& relay : (*reply)->relays()) wanted[relay.socket()] = &relay;
    std::erase_if(sockets_, [&](auto& entry) {
      if (wanted.contains(entry.first)) return false;
      entry.second.stop.request_stop();
      (void)secrets_.remove_tree(entry.first);
      return true;
    });

    for (const auto& [name, relay] : wanted) {
      if (!sockets_.contains(name)) STEPPE_CO_TRY_VOID(listen(name));
      sockets_.at(name).relay = *relay;
    }
    co_return (*reply)->meta().index();
  }

  // The folder is in memory, so these calls do not wait. Its name is longer than a socket's may be.
  Result<> listen(const std::string& name) {
    if (name.contains('/')) return {Code::kInvalid, "a relay's socket has a path for its name"};

    STEPPE_TRY_VOID(secrets_.remove_tree(name));
    STEPPE_TRY(std::unique_ptr<io::Listener> listener,
               network_->listen({.unix_path = std::format("/proc/self/fd/{}/{}", secrets_.fd(), name)}));
    if (fchmodat(secrets_.fd(), name.c_str(), 0666, AT_SYMLINK_NOFOLLOW) != 0)
      return Error::from_errno(errno, "open a relay's socket to the task's user");

    tasks_.spawn(accept(name, std::move(listener), sockets_[name].stop.get_token()));
    return {};
  }

  io::Task<void> accept(std::string name, std::unique_ptr<io::Listener> listener, std::stop_token stop) {
    while (true) {
      Result<std::unique_ptr<io::Stream>> caddy = co_await listener->accept({.stop = stop});
      if (stop.stop_requested()) co_return;
      if (caddy.ok()) tasks_.spawn(carry(sockets_.at(name).relay, *std::move(caddy)));
      else (void)co_await io::sleep_for(loop_, kAcceptPause, stop);
    }
  }

  io::Task<void> carry(schema::IngressRelay relay, std::unique_ptr<io::Stream> caddy) {
    const std::string key = ingress::target_key(relay.alloc_id(), relay.port());
    const std::stop_token stop = tasks_.token();
    Result<InstanceConnection> instance = Error(Code::kUnavailable, "there is no direct way");
    if (!relay.direct().empty())
      instance = co_await parts_.ways.connect_directly(ingress_alloc_id_, relay.direct(), stop);

    const bool is_detour = !relay.direct().empty() && !instance.ok();
    if (!instance.ok()) instance = co_await parts_.ways.connect_by_relay(relay.alloc_id(), relay.port(), stop);
    if (is_detour || !instance.ok()) parts_.visits[key] = false;
    if (!instance.ok()) co_return;

    endpoint::Carried carried;
    const endpoint::CarryLimits limits{stop, kAfterCaddyCloses};
    co_await endpoint::carry_bytes(loop_, *caddy, *instance->socket, limits, carried);
    if (carried.to_far > 0 || !carried.far_end.ok()) parts_.visits[key] = carried.to_near > 0 && !is_detour;
  }

  const RelaySocketParts parts_;
  const std::string ingress_alloc_id_;
  const kernel::Beneath secrets_;
  io::Loop& loop_ = parts_.ways.loop;
  const std::unique_ptr<io::Network> network_ = io::make_posix_network(loop_);
  std::map<std::string, Socket> sockets_;
  io::Scope tasks_{loop_};
};

}  // namespace

io::Task<void> serve_relay_sockets(RelaySocketParts parts, std::string ingress_alloc_id, kernel::Beneath secrets,
                                   std::stop_token stop) {
  RelaySockets sockets(parts, std::move(ingress_alloc_id), std::move(secrets));
  co_await sockets.run(std::move(stop));
}

}  // namespace steppe::client
