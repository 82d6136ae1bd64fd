#include <algorithm>

#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/list_answer.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/core/page.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/core/query.h"
#include "agent/server/core/stubs.h"

namespace steppe::server {

using endpoint::Outcome;
using state::Snapshot;
using state::Table;
using state::WatchKey;
using Keys = std::vector<WatchKey>;

io::Task<Outcome<>> NodeEndpoint::client_allocs(const schema::NodeSpecificRequest& request, const Call& call, schema::NodeClientAllocsReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    reply.clear_allocs();
    reply.clear_migrate_tokens();
    STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    keys = {WatchKey::allocs_of_node(node.id())};
    uint64_t index = 0;
    for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
      // After a restore the node looks at all of them again: it may know a later one's end.
      (*reply.mutable_allocs())[alloc.id().text()] = std::max(alloc.alloc_modify_index(), snapshot.restored_index());
      if (std::string token = disk_token_for(snapshot, alloc); !token.empty()) (*reply.mutable_migrate_tokens())[alloc.id().text()] = std::move(token);
      index = std::max(index, alloc.modify_index());
    }
    return reply.allocs().empty() ? snapshot.table_index(Table::kAllocs) : index;
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodeEndpoint::get_node(const schema::NodeSpecificRequest& request, const Call& call, schema::SingleNodeReply& reply) {
  auto look = [&](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const Uuid id, parse_id("node", request.node_id()));
    keys = {WatchKey::row(Table::kNodes, id)};
    reply.clear_node();
    const auto node = snapshot.node(NodeId(id));
    if (!node) return snapshot.table_index(Table::kNodes);
    *reply.mutable_node() = node->decode();
    show_node(reply.mutable_node());
    for (std::string& reason : ineligible_for(snapshot, *node)) reply.mutable_node()->add_ineligible_for(std::move(reason));
    return node->modify_index();
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> NodeEndpoint::list(const schema::NodeListRequest& request, const Call& call, schema::NodeListReply& reply) {
  ListQuery query;
  if (request.query().prefix().empty() || request.query().reverse()) query.visits = &Snapshot::node_count;
  query.look = [&request](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    STEPPE_TRY_VOID(IdPrefix::parse(request.query().prefix()));
    STEPPE_TRY_VOID(Page::open(request.query(), *schema::Node::descriptor()));
    keys = {WatchKey::whole(Table::kNodes)};
    return snapshot.table_index(Table::kNodes);
  };
  query.choose = [&request, &reply](const Snapshot& snapshot) -> Outcome<endpoint::Listing> {
    std::vector<state::NodeView> nodes;
    STEPPE_TRY(const IdPrefix prefix, IdPrefix::parse(request.query().prefix()));
    STEPPE_TRY(Page page, Page::open(request.query(), *schema::Node::descriptor()));
    const auto visit = [&](const state::NodeView& node) {
      if (!prefix.matches(node.id())) return page.reverse() || prefix.hex.empty();
      if (page.takes_all() || page.take(node.id().text(), [&] { return shown_node(node); })) nodes.push_back(node);
      return !page.done();
    };
    const NodeId from = page.reverse() ? NodeId() : NodeId(prefix.first());
    snapshot.each_node(from, page.reverse() ? state::Order::kReverse : state::Order::kForward, visit);
    STEPPE_TRY_VOID(page.finish(reply.mutable_meta()));
    return node_stubs(snapshot, std::move(nodes), request.resources(), request.os());
  };
  return answer_list(core_, request.query(), call, reply, std::move(query));
}

io::Task<Outcome<>> NodeEndpoint::allocs(const schema::NodeSpecificRequest& request, const Call& call, schema::NodeAllocsReply& reply) {
  // Reading a node's allocs asks for read-job in each of their namespaces.
  const auto readable = [&call](const Snapshot& snapshot, const Uuid& node) {
    std::vector<state::AllocView> allocs = snapshot.allocs_by_node(NodeId(node));
    std::erase_if(allocs, [&](const state::AllocView& alloc) {
      return !call.identity().allows(endpoint::Capability::kReadJob, alloc.ns());
    });
    return allocs;
  };
  const Uuid id = Uuid::parse(request.node_id()).value_or(Uuid());  // no node has the nil id
  ListQuery query;
  query.look = [id, readable](const Snapshot& snapshot, Keys& keys) -> Outcome<uint64_t> {
    keys = {WatchKey::allocs_of_node(id)};
    return index_of_allocs(snapshot, readable(snapshot, id));
  };
  query.choose = [id, readable](const Snapshot& snapshot) -> Outcome<endpoint::Listing> {
    return whole_allocs(snapshot, readable(snapshot, id));
  };
  return answer_list(core_, request.query(), call, reply, std::move(query));
}

}  // namespace steppe::server
