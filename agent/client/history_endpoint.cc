#include "agent/client/history_endpoint.h"

#include "agent/client/client.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"

namespace steppe::client {
namespace {

io::Task<endpoint::Outcome<>> show_history(const Client& client, schema::ClientHistoryReply& reply) {
  reply.set_cluster_id(client.cluster_id());
  reply.set_waiting(client.waiting());
  for (const std::string& id : client.orphans()) {
    if (!client.allocs().contains(id)) continue;
    schema::OrphanedAlloc& orphan = *reply.add_orphans();
    orphan.set_id(id);
    orphan.set_directory(client.alloc_dir() + "/" + id);
  }
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> resolve_history(Client& client, const schema::ClientHistoryResolveRequest& request,
                                              schema::ClientHistoryReply& reply) {
  if (!request.rejoin() && !request.delete_orphans())
    co_return endpoint::bad_request("nothing to do: set Rejoin or DeleteOrphans");
  if (client.left() || client.node().id().empty())
    co_return endpoint::Failure(503, Code::kUnavailable, "the client is starting or stopping");
  if (request.rejoin()) STEPPE_CO_TRY_VOID(co_await client.rejoin());
  if (request.delete_orphans()) STEPPE_CO_TRY_VOID(co_await client.delete_orphans());
  co_return co_await show_history(client, reply);
}

}  // namespace

void serve_history(endpoint::Dispatcher& dispatcher, Client& client) {
  dispatcher.add<endpoint::Method::kClientHistoryRead>(
      client.loop(),
      [&client](const auto&, const endpoint::Call&, auto& reply) { return show_history(client, reply); });
  dispatcher.add<endpoint::Method::kClientHistoryResolve>(
      client.loop(), [&client](const auto& request, const endpoint::Call&, auto& reply) {
        return resolve_history(client, request, reply);
      });
}

}  // namespace steppe::client
