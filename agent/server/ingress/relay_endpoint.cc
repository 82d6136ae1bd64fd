#include "agent/server/ingress/relay_endpoint.h"

#include <algorithm>

#include "agent/endpoint/byte_stream.h"
#include "agent/ingress/ingress_job.h"
#include "agent/ingress/tags/route_tags.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/services/catalog/catalog.h"
#include "agent/state/tables/tables.h"

namespace steppe::ingress {
namespace {

using endpoint::Outcome;

Outcome<> check_runs_ingress(const state::Snapshot& snapshot, const schema::IngressRelayRequest& request) {
  STEPPE_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));
  for (const state::AllocView& alloc : snapshot.allocs_by_job(kNamespace, kJob, state::Incarnation::kAny)) {
    if (alloc.node_id() == node.id() && !alloc.client_terminal()) return {};
  }
  return endpoint::Failure(403, Code::kDenied, "only the node that runs the ingress may use its relays");
}

bool is_routed_port(const schema::ServiceSet& set, int64_t port) {
  return std::ranges::any_of(set.services(), [&](const schema::ServiceInstance& service) {
    return std::ranges::any_of(routes_of({service.tags().begin(), service.tags().end()}), [&](const Route& route) {
      return (route.port != 0 ? route.port : service.port()) == port;
    });
  });
}

io::Task<Outcome<>> list_relays(server::Core& core, const schema::IngressRelayRequest& request,
                                const endpoint::Call& call, schema::IngressRelaysReply& reply) {
  const auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    STEPPE_TRY_VOID(check_runs_ingress(snapshot, request));
    reply.clear_relays();
    for (const schema::IngressRoutes& row : tables::kIngressRoutes.list(snapshot)) {
      for (const schema::IngressRoute& route : row.routes()) reply.mutable_relays()->MergeFrom(route.relays());
    }

    keys.push_back(state::WatchKey::item(tables::kIngressRoutes, ""));
    return snapshot.item_index(tables::kIngressRoutes);
  };
  co_return co_await server::answer(core, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> relay(server::Core& core, endpoint::Caller& nodes, const schema::IngressRelayRequest& request,
                          const endpoint::Call& call, endpoint::Stream& from_ingress) {
  const endpoint::Failure absent(404, Code::kNotFound, "its node is not connected to a server");
  STEPPE_CO_TRY_VOID(check_runs_ingress(core.store.snapshot(), request));
  const schema::ServiceSet* set = core.services().find(request.instance_alloc_id());
  if (set == nullptr) co_return absent;
  if (!is_routed_port(*set, request.port())) co_return endpoint::Failure(403, Code::kDenied, "no route has that port");

  schema::PortForwardRequest forward;
  forward.set_alloc_id(request.instance_alloc_id());
  forward.set_port(std::to_string(request.port()));
  const std::stop_token stop = call.deadline().stop;
  const endpoint::CallContext context{
      .home = &core.loop, .peer = {.role = endpoint::CertificateRole::kServer}, .deadline = {.stop = stop}};
  const auto to_node = co_await nodes.open(endpoint::Method::kAllocationsRelay, forward, context);
  if (!to_node.ok()) co_return to_node.error().code() == Code::kNotHere ? absent : to_node.error();

  const std::unique_ptr<io::Stream> near = endpoint::socket_over(from_ingress), far = endpoint::socket_over(**to_node);
  endpoint::Carried carried;
  co_await endpoint::carry_bytes(core.loop, *near, *far, {.stop = stop}, carried);
  if (carried.far_end.ok()) co_return Outcome<>();
  co_return carried.far_end.error().code() == Code::kUncertain ? absent : endpoint::Failure(carried.far_end.error());
}

}  // namespace

void serve_relays(server::Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kIngressRelays>(core.loop, std::bind_front(list_relays, std::ref(core)));
  dispatcher.add_stream<endpoint::Method::kIngressRelay>(core.loop,
                                                         std::bind_front(relay, std::ref(core), std::ref(nodes)));
}

}  // namespace steppe::ingress
