#include "agent/client/ingress/instance_ways.h"

#include "agent/client/containers/container_host.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/network/guarded_sockets.h"
#include "agent/endpoint/byte_stream.h"
#include "agent/ingress/ingress_job.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/posix_net.h"

namespace steppe::client {

io::Task<Result<InstanceConnection>> InstanceWays::connect_directly(std::string ingress_alloc_id, std::string address,
                                                                    std::stop_token stop) const {
  STEPPE_CO_TRY(const io::Address to, io::Address::parse(address));
  if (to.ip.empty() || containers == nullptr) co_return Error(Code::kInvalid, "this node cannot try that address");

  // The owner of the ingress may have put it on the host's network.
  Result<kernel::Fd> space = containers->network_namespace(container_network_id(ingress_alloc_id, ingress::kTask));
  if (!space.ok()) space = containers->network_namespace(ingress_alloc_id);
  const auto from = space.ok() ? network::network_inside(loop, *space) : io::make_posix_network(loop);

  STEPPE_CO_TRY(auto socket, co_await from->connect(to, io::Deadline::in(loop, kCaddyDialLimit, std::move(stop))));
  co_return InstanceConnection{nullptr, std::move(socket)};
}

io::Task<Result<InstanceConnection>> InstanceWays::connect_by_relay(std::string alloc_id, int64_t port,
                                                                    std::stop_token stop) const {
  schema::IngressRelayRequest request = new_request();
  request.set_instance_alloc_id(std::move(alloc_id));
  request.set_port(port);

  auto relay = co_await servers.open(endpoint::Method::kIngressRelay, request, context({.stop = std::move(stop)}));
  if (!relay.ok()) co_return Error(relay.error());
  auto socket = endpoint::socket_over(**relay);
  co_return InstanceConnection{*std::move(relay), std::move(socket)};
}

schema::IngressRelayRequest InstanceWays::new_request() const {
  schema::IngressRelayRequest request;
  request.mutable_query()->set_region(region);
  request.mutable_query()->set_allow_stale(true);  // The ingress serves on without a quorum.
  request.set_node_id(node().id());
  request.set_secret_id(node().secret_id());
  return request;
}

endpoint::CallContext InstanceWays::context(io::Deadline deadline) const {
  return {.home = &loop, .peer = {.role = endpoint::CertificateRole::kClient}, .deadline = std::move(deadline)};
}

}  // namespace steppe::client
