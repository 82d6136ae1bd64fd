#include "agent/client/services/ingress_reach.h"

#include <format>

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/network/guarded_sockets.h"
#include "agent/ingress/ingress_job.h"
#include "agent/schema/ingress.pb.h"
#include "init/base/text.h"
#include "init/io/posix_net.h"
#include "init/io/scope.h"

namespace steppe::client {
namespace {

constexpr Duration kCaddyDialLimit = std::chrono::seconds(3);
constexpr int kMaxReachAddresses = 256;

io::Task<void> try_to_reach(io::Network& from, io::Address address, io::Deadline deadline, std::string& failure) {
  const auto stream = co_await from.connect(address, std::move(deadline));
  if (stream.ok()) co_return;

  // The leader names the address itself.
  const std::string text = stream.error().message(), prefix = std::format("connect {}: ", address.text());
  if (stream.error().code() == Code::kTimeout) failure = "no answer, as when a firewall drops the connection";
  else failure = lower(text.substr(text.starts_with(prefix) ? prefix.size() : 0));
}

io::Task<endpoint::Outcome<>> reach_instances(io::Loop& loop, const ContainerHost* containers,
                                              const schema::IngressReachRequest& request, std::stop_token stop,
                                              schema::IngressReachReply& reply) {
  if (containers == nullptr) co_return endpoint::bad_request("this node has no network namespaces");
  if (request.addresses_size() > kMaxReachAddresses)
    co_return endpoint::bad_request(std::format("a request can have {} addresses", kMaxReachAddresses));

  std::vector<io::Address> addresses;
  for (const std::string& text : request.addresses()) {
    const Result<io::Address> address = io::Address::parse(text);
    if (!address.ok() || address->ip.empty()) co_return endpoint::bad_request("each address must be IP:PORT");
    addresses.push_back(*address);
  }

  // The owner of the ingress may have put it on the host's network.
  const std::string& id = request.ingress_alloc_id();
  Result<kernel::Fd> space = containers->network_namespace(container_network_id(id, ingress::kTask));
  if (!space.ok()) space = containers->network_namespace(id);
  const auto from = space.ok() ? network::network_inside(loop, *space) : io::make_posix_network(loop);

  io::Scope tries(loop);
  for (const io::Address& address : addresses)
    tries.spawn(try_to_reach(*from, address, io::Deadline::in(loop, kCaddyDialLimit, stop), *reply.add_failures()));
  co_await tries.join();
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the call was cancelled");
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_ingress_reach(io::Loop& loop, const ContainerHost* containers, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kIngressReach>(
      loop, [&loop, containers](const auto& request, const endpoint::Call& call, auto& reply) {
        return reach_instances(loop, containers, request, call.deadline().stop, reply);
      });
}

}  // namespace steppe::client
