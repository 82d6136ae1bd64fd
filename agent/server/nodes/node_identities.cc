#include "agent/server/nodes/node_identities.h"

#include <algorithm>
#include <format>

#include "agent/cluster/connections/node_proof.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/certificate_expiry.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/core/refusals.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;

namespace {

constexpr Duration kReplacementLasts = std::chrono::hours(24);
constexpr Duration kAskerForgotten = std::chrono::minutes(2);  // one that waits asks every few seconds
constexpr size_t kMostAskers = 4096;
constexpr size_t kLongestHelloText = 128;
constexpr int kMostDisplaced = 16;

io::Task<Outcome<>> write_identity_rows(Core& core, ItemBatch batch) {
  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

schema::NodeEvent identity_event(const Core& core, std::string message) {
  schema::NodeEvent event;
  event.set_message(std::move(message));
  event.set_subsystem("Cluster");
  event.set_timestamp(core.loop.wall().unix_ns);
  return event;
}

// For people: nothing depends on it.
io::Task<void> tell_of_identity(Core& core, NodeId id, std::string message) {
  core.log.warn(message, {{"node", id}});
  schema::LogNodeEvents command;
  *(*command.mutable_events())[id.text()].add_items() = identity_event(core, std::move(message));
  (void)co_await core.commands.request(schema::LOG_NODE_EVENTS, command);
}

bool holder_is_gone(const state::NodeView& node) {
  return node.status() == state::NodeStatus::kDown || node.status() == state::NodeStatus::kDisconnected;
}

endpoint::Failure wait_for_holder(const NodeId& id) {
  return {503, Code::kUnavailable,
          std::format("this machine may be node {}, which is not down yet: it waits until that is clear", id.text())};
}

}  // namespace

NodeIdentities::Holder NodeIdentities::holder_of(const NodeId& id, const std::string& asker) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto node = snapshot.node(id);
  if (!node || holder_is_gone(*node)) return Holder::kGone;
  const MonoTime now = core_.loop.now();
  std::erase_if(askers_, [&](const auto& entry) { return now - entry.second.asked > kAskerForgotten; });
  if (askers_.size() >= kMostAskers && !askers_.contains({id, asker})) return Holder::kUnsure;
  Asker& known = askers_[{id, asker}];
  known.asked = now;
  return known.heard ? Holder::kHeard : Holder::kUnsure;
}

Outcome<> NodeIdentities::beat(const state::Snapshot& snapshot, const NodeId& id, const std::string& hello_bytes) {
  schema::NodeHello hello;
  if (!hello_bytes.empty() && hello.ParseFromString(hello_bytes)) {
    const auto holder = tables::kNodeHolders.find(snapshot, id.text());
    if (holder && holder->run() != hello.run())
      return endpoint::Failure(409, Code::kExists, "another agent has registered as this node since");
  }
  for (auto at = askers_.lower_bound({id, ""}); at != askers_.end() && at->first.first == id; ++at)
    at->second.heard = true;
  return {};
}

// The name counts, too: several agents may run on one machine, and boards come with serial numbers that are all alike.
std::optional<NodeId> NodeIdentities::former_self(const schema::Node& node, const schema::NodeHello& hello) {
  std::optional<NodeId> found;
  uint64_t newest = 0;
  const state::Snapshot snapshot = core_.store.snapshot();
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& other) {
    if (other.name() != node.name() || other.create_index() < newest) return true;
    const auto holder = tables::kNodeHolders.find(snapshot, other.id().text());
    if (holder && holder->hardware() == hello.hardware()) {
      found = other.id();
      newest = other.create_index();
    }
    return true;
  });
  return found;
}

// No command changes a node's secret: the row is made anew, as it was.
io::Task<Outcome<>> NodeIdentities::change_secret(NodeId id, const std::string& secret) {
  schema::LogNodeRegister again;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(id);
    if (!node || node->proves(secret)) co_return Outcome<>();
    *again.mutable_node() = node->decode();
  }
  again.mutable_node()->set_secret_id(secret);
  *again.mutable_event() = identity_event(core_, "Node has new hardware, as an operator approved");
  again.set_unix_ns(core_.loop.wall().unix_ns);
  schema::LogNodeDeregister gone;
  gone.add_node_ids(id.text());
  gone.set_unix_ns(again.unix_ns());
  STEPPE_CO_TRY_VOID(co_await remove_members_of(core_, id, NodeEnd::kReplaced));
  STEPPE_CO_TRY_VOID(co_await forget_introduction(core_, id.text()));
  STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_NODE_DEREGISTER, gone));
  STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_NODE_REGISTER, again));
  co_return Outcome<>();
}

// An approval is for the first machine that asks. That one may ask again: an answer can be lost.
io::Task<Outcome<>> NodeIdentities::succeed(const schema::Node& node, const schema::NodeHello& hello,
                                            schema::NodeWelcome& welcome) {
  ItemBatch batch;
  NodeId id;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    auto approval = tables::kNodeReplacements.find(snapshot, node.name());
    if (!approval || approval->expires_at() <= core_.loop.wall().unix_ns) co_return Outcome<>();
    const Secret asker = connections::node_key(node.secret_id());
    if (!approval->taken_by().empty() && approval->taken_by() != asker.reveal()) co_return Outcome<>();
    STEPPE_CO_TRY(id, NodeId::parse(approval->node_id()));
    if (approval->taken_by().empty()) {
      if (holder_of(id, hello.run()) != Holder::kGone) co_return wait_for_holder(id);
      approval->set_taken_by(asker.reveal());
      batch.put(tables::kNodeReplacements, node.name(), *approval);
      batch.if_index(snapshot.item(tables::kNodeReplacements, node.name())->modify_index());
    }
  }
  const Outcome<> taken = co_await write_identity_rows(core_, std::move(batch));
  if (!taken.ok()) co_return endpoint::Failure(503, Code::kUnavailable, taken.error().message());
  STEPPE_CO_TRY_VOID(co_await change_secret(id, node.secret_id()));
  welcome.set_node_id(id.text());
  welcome.set_secret_id(node.secret_id());
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeIdentities::hold(const schema::Node& node, const schema::NodeHello& hello) {
  STEPPE_CO_TRY(const NodeId id, NodeId::parse(node.id()));
  schema::NodeHolderRecord holder =
      tables::kNodeHolders.find(core_.store.snapshot(), id.text()).value_or(schema::NodeHolderRecord());
  if (holder.run() == hello.run()) co_return Outcome<>();
  const bool elsewhere =
      !holder.hardware().empty() && !hello.hardware().empty() && holder.hardware() != hello.hardware();
  if (elsewhere || hello.doubted() || std::ranges::contains(holder.displaced(), hello.run())) {
    const Holder now = holder_of(id, hello.run());
    if (now == Holder::kUnsure) co_return wait_for_holder(id);
    if (now == Holder::kHeard) {
      co_await tell_of_identity(core_, id,
                                std::format("A copy of this node's disk was refused ({})", node.http_addr()));
      co_await note_refusal(
          core_, {node.name(), std::format("the machine at {} has a copy of that node's disk", node.http_addr()),
                  "erase the copy's data directory, or run `steppe machine wipe` on it, and let it join by itself"});
      co_return endpoint::Failure(
          409, Code::kExists,
          std::format("this disk is a copy: node {} runs elsewhere with the same identity", id.text()));
    }
  } else if (!hello.fresh() && !holder.run().empty()) {
    holder.add_displaced(holder.run());
    if (holder.displaced_size() > kMostDisplaced) holder.mutable_displaced()->DeleteSubrange(0, 1);
  }
  holder.set_run(hello.run());
  if (!hello.hardware().empty()) holder.set_hardware(hello.hardware());
  ItemBatch batch;
  batch.put(tables::kNodeHolders, id.text(), holder);
  STEPPE_CO_TRY_VOID(co_await write_identity_rows(core_, std::move(batch)));
  if (elsewhere) co_await tell_of_identity(core_, id, "Node runs on other hardware than before");
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeIdentities::meet(const schema::Node& node, const schema::NodeHello& hello,
                                         const std::string& token, schema::NodeWelcome& welcome) {
  // A simulated node names no run, and a cluster may have no item table yet.
  if (hello.run().empty() || !core_.commands.allowed(schema::LogItems()).ok()) co_return Outcome<>();
  if (std::max(hello.run().size(), hello.hardware().size()) > kLongestHelloText)
    co_return endpoint::bad_request("a node's run or hardware is too long");
  STEPPE_CO_TRY(const NodeId id, NodeId::parse(node.id()));
  bool known = false;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto existing = snapshot.node(id);
    if (existing && !existing->proves(node.secret_id())) co_return Outcome<>();  // is refused for that
    known = existing.has_value();
  }
  if (!known && hello.blank()) STEPPE_CO_TRY_VOID(co_await succeed(node, hello, welcome));
  const bool may_return = !known && hello.blank() && welcome.node_id().empty() && !hello.hardware().empty();
  // Whoever has the key may become a server and read every secret, so he may as well be told this one.
  if (const auto former = may_return && brings_key(core_, node, token) ? former_self(node, hello) : std::nullopt) {
    const Holder now = holder_of(*former, hello.run());
    if (now == Holder::kUnsure) co_return wait_for_holder(*former);
    if (now == Holder::kGone) {
      welcome.set_node_id(former->text());
      welcome.set_secret_id(core_.store.snapshot().node(*former)->secret());
      co_await tell_of_identity(core_, *former, "Node is back with a disk that was written anew");
    }
  }
  if (!welcome.node_id().empty()) co_return co_await forget_introduction(core_, node.id());
  STEPPE_CO_TRY_VOID(co_await hold(node, hello));
  if (hello.fresh()) STEPPE_CO_TRY_VOID(co_await end_shutdown_drain(core_, id));
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeIdentities::replace(const schema::NodeReplaceRequest& request, const endpoint::Call&,
                                            schema::NodeReplaceReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  const state::Snapshot before = core_.store.snapshot();
  if (const auto old = before.node(NodeId(id)); old && holder_is_gone(*old) && !request.cancel())
    STEPPE_CO_TRY_VOID(co_await pass_name_on(core_, std::string(old->name()), old->create_index()));

  ItemBatch batch;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(id));
    if (!node) co_return endpoint::not_found("node");
    reply.set_name(std::string(node->name()));
    if (!request.cancel() && holder_is_gone(*node)) {
      snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& other) {
        if (other.name() == node->name() && other.create_index() > node->create_index() && !holder_is_gone(other))
          reply.set_successor_id(other.id().text());
        return reply.successor_id().empty();
      });
    }
    if (request.cancel()) {
      if (snapshot.item(tables::kNodeReplacements, node->name())) batch.erase(tables::kNodeReplacements, node->name());
    } else if (reply.successor_id().empty()) {
      schema::NodeReplacementRecord approval;
      approval.set_node_id(id.text());
      approval.set_expires_at(core_.loop.wall().unix_ns + kReplacementLasts.count());
      batch.put(tables::kNodeReplacements, node->name(), approval);
      reply.set_expires_at(approval.expires_at());
    }
  }
  STEPPE_CO_TRY_VOID(co_await write_identity_rows(core_, std::move(batch)));
  reply.mutable_meta()->set_index(core_.commands.applied_index());
  co_return Outcome<>();
}

void NodeIdentities::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kNodeReplace>(&NodeIdentities::replace);
}

io::Task<Outcome<>> forget_nodes(Core& core, std::vector<std::string> ids) {
  ItemBatch batch;
  {
    const state::Snapshot snapshot = core.store.snapshot();
// The sweeper would come too late for a node that registers again at once.
    for (const state::ItemKind& table : tables::all()) {
      if (table.end.cause != state::RowEnd::Cause::kNode && table.end.cause != state::RowEnd::Cause::kAgent) continue;
      for (const std::string& id : ids) {
        if (snapshot.item(table.name, id)) batch.erase(table.name, id);
      }
    }
    tables::kNodeReplacements.each(snapshot, "",
                                   [&](const state::ItemView& row, const schema::NodeReplacementRecord& approval) {
                                     if (std::ranges::contains(ids, approval.node_id()))
                                       batch.erase(tables::kNodeReplacements, row.id());
                                   });
  }
  co_return co_await write_identity_rows(core, std::move(batch));
}

}  // namespace steppe::server
