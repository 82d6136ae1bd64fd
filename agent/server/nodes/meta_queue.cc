#include "agent/server/nodes/meta_queue.h"

#include "agent/fleets/selector.h"
#include "agent/model/meta_change.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/fleets.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/nodes/node_selection.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/io/backoff.h"

namespace steppe::server {
namespace {

constexpr size_t kLargestQueuedMeta = 32 << 10, kMetaBatchBytes = 64 << 10;
constexpr Duration kMetaDeliveryLimit = std::chrono::seconds(30);
constexpr Duration kMetaPatience = std::chrono::seconds(10), kMetaLook = std::chrono::milliseconds(50);
constexpr io::Backoff::Steps kMetaRetry{std::chrono::seconds(1), std::chrono::minutes(5)};

bool queued_meta_is_due(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node && node->status() == state::NodeStatus::kReady && snapshot.item(tables::kQueuedMeta, node_id);
}

endpoint::Outcome<> show_queued_meta(const state::Snapshot& snapshot, std::string_view node_id,
                                     schema::NodeMetaReply& reply) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node || node->id().text() != node_id) return endpoint::not_found("node");

  *reply.mutable_all() = node->decode().meta();
  *reply.mutable_queued() = tables::kQueuedMeta.find_or_new(snapshot, node_id).row.meta();
  return {};
}

bool has_meta(const state::Snapshot& snapshot, std::string_view node_id, const schema::NodesMetaRequest& request) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node) return false;

  const state::NodeMeta meta = state::meta_of(snapshot, *node);
  return std::ranges::all_of(request.meta(), [&](const auto& change) {
    const auto found = meta.find(change.first);
    return change.second.has_text() ? found != meta.end() && found->second == change.second.text()
                                    : found == meta.end();
  });
}

endpoint::Outcome<state::Stored<schema::QueuedMeta>> with_changes(
    Core& core, std::string_view node_id, const google::protobuf::Map<std::string, schema::Value>& changes) {
  state::Stored<schema::QueuedMeta> queued = tables::kQueuedMeta.find_or_new(core.store.snapshot(), node_id);
  for (const auto& [key, value] : changes) {
    if (const Result<> valid = model::check_meta_change(key, value); !valid.ok())
      return endpoint::bad_request(valid.error().message());
    (*queued.row.mutable_meta())[key] = value;
    (*queued.row.mutable_unix_ns())[key] = core.loop.wall().unix_ns;
  }
  if (queued.row.ByteSizeLong() > kLargestQueuedMeta)
    return endpoint::too_large("the node is offline, and at most 32 KiB of meta can wait for it");
  return queued;
}

}  // namespace

MetaQueue::Done MetaQueue::read(const schema::NodeMetaRequest& request, const endpoint::Call&,
                                schema::NodeMetaReply& reply) {
  // Without a queue, a read still fails for a node that does not answer.
  if (!core_.store.snapshot().item(tables::kQueuedMeta, request.node_id()))
    co_return endpoint::not_found("queued meta");
  co_return show_queued_meta(core_.store.snapshot(), request.node_id(), reply);
}

MetaQueue::Done MetaQueue::add(const schema::NodeMetaApplyRequest& request, const endpoint::Call& call,
                               schema::NodeMetaReply& reply) {
  if (request.meta().empty()) co_return endpoint::bad_request("missing required Meta object");
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  STEPPE_CO_TRY_VOID(show_queued_meta(core_.store.snapshot(), request.node_id(), reply));

  STEPPE_CO_TRY(const state::Stored<schema::QueuedMeta> queued, with_changes(core_, request.node_id(), request.meta()));
  STEPPE_CO_TRY_VOID(co_await ItemBatch().update(queued).commit(core_));
  *reply.mutable_queued() = queued.row.meta();
  co_return endpoint::Outcome<>();
}

// Every node's change is checked before any is stored.
MetaQueue::Done MetaQueue::add_many(const schema::NodesMetaRequest& request, const endpoint::Call& call,
                                    schema::NodesMetaReply& reply) {
  if (request.meta().empty()) co_return endpoint::bad_request("missing required Meta object");
  if (fleets::selects_all(request.selector()))
    co_return endpoint::bad_request("missing required Selector object: the pattern * in Nodes selects all");
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await writing_.take(call.deadline()));

  schema::NodeSelector selector = request.selector();
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY_VOID(resolve_nodes(snapshot, selector));
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (!fleets::selects(snapshot, selector, node)) return true;
    schema::SelectedNode& selected = *reply.add_nodes();
    selected.set_id(node.id().text());
    selected.set_name(std::string(node.name()));
    selected.set_online(node.status() == state::NodeStatus::kReady);
    return true;
  });
  if (reply.nodes().empty()) co_return endpoint::bad_request("no node matches these selectors");

  std::vector<ItemBatch> batches(1);
  size_t bytes = 0;
  for (const schema::SelectedNode& node : reply.nodes()) {
    STEPPE_CO_TRY(const state::Stored<schema::QueuedMeta> queued, with_changes(core_, node.id(), request.meta()));
    if (bytes > kMetaBatchBytes) {
      batches.emplace_back();
      bytes = 0;
    }
    bytes += queued.row.ByteSizeLong() + node.id().size();
    batches.back().update(queued);
  }
  if (request.dry_run()) co_return endpoint::Outcome<>();

  for (ItemBatch& batch : batches) STEPPE_CO_TRY_VOID(co_await batch.commit(core_, *reply.mutable_meta()));
  co_return endpoint::Outcome<>();
}

// The caller's next command may select by the new meta.
MetaQueue::Done MetaQueue::apply_many(const schema::NodesMetaRequest& request, const endpoint::Call& call,
                                      schema::NodesMetaReply& reply) {
  STEPPE_CO_TRY_VOID(co_await add_many(request, call, reply));
  if (request.dry_run()) co_return endpoint::Outcome<>();

  const MonoTime limit = core_.loop.now() + kMetaPatience;
  for (schema::SelectedNode& node : *reply.mutable_nodes()) {
    while (node.online() && !has_meta(core_.store.snapshot(), node.id(), request)) {
      if (core_.loop.now() >= limit) node.set_online(false);
      else STEPPE_CO_TRY_VOID(co_await io::sleep_for(core_.loop, kMetaLook, call.deadline().stop));
    }
  }
  co_return endpoint::Outcome<>();
}

MetaQueue::Done MetaQueue::deliver_once(std::string node_id, std::stop_token stop) {
  const state::Stored<schema::QueuedMeta> queued = tables::kQueuedMeta.find_or_new(core_.store.snapshot(), node_id);
  if (!queued.row.meta().empty() && volumes::find_node(core_.store.snapshot(), node_id)) {
    schema::NodeMetaApplyRequest request;
    request.set_node_id(node_id);
    *request.mutable_meta() = queued.row.meta();
    for (const auto& [key, unix_ns] : queued.row.unix_ns())
      (*request.mutable_age_ns())[key] = core_.loop.wall().unix_ns - unix_ns;

    const endpoint::CallContext context{.home = &core_.loop,
                                        .peer = {.role = endpoint::CertificateRole::kServer},
                                        .deadline = io::Deadline::in(core_.loop, kMetaDeliveryLimit, stop)};
    STEPPE_CO_TRY_VOID(co_await nodes_->call(endpoint::Method::kClientMetaApply, request, context));
  }

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await writing_.take({.stop = stop}));
  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(tables::kQueuedMeta, node_id).if_index(queued.index).commit(core_));
  co_return endpoint::Outcome<>();
}

io::Task<void> MetaQueue::deliver(std::string node_id, std::stop_token stop) {
  io::Backoff backoff(core_.loop, core_.rng, kMetaRetry);
  while (!stop.stop_requested() && queued_meta_is_due(core_.store.snapshot(), node_id)) {
    const endpoint::Outcome<> done = co_await deliver_once(node_id, stop);
    if (done.ok()) continue;  // More may have been queued since.

    // A node that cannot be reached costs no traffic, and is tried again soon.
    if (done.error().code() == Code::kNotHere || done.error().code() == Code::kTimeout) backoff.reset();
    if (backoff.worth_logging())
      core_.log.warn("a node does not take its queued meta", {{"node_id", node_id}, {"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
  delivering_.erase(node_id);
}

MetaQueue::Done MetaQueue::start_deliveries(DutyPass& pass) {
  for (const NodeId& node : pass.changes.nodes) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    const std::string id = node.text();
    if (nodes_ != nullptr && queued_meta_is_due(core_.store.snapshot(), id) && delivering_.insert(id).second)
      pass.tasks.spawn(deliver(id, pass.stop));
  }
  co_return endpoint::Outcome<>();
}

void MetaQueue::lead() { core_.duties.start(Duty::kQueuedMeta, std::bind_front(&MetaQueue::start_deliveries, this)); }

void MetaQueue::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kNodeMetaQueue>(&MetaQueue::add);
  methods.add<endpoint::Method::kNodeMetaApplyMany>(&MetaQueue::apply_many);
  methods.add<endpoint::Method::kNodeMetaQueued>(&MetaQueue::read);
}

}  // namespace steppe::server
