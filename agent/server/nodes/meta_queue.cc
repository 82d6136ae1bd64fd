#include "agent/server/nodes/meta_queue.h"

#include "agent/model/meta_change.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/state/item_kinds.h"
#include "agent/volumes/rows.h"
#include "init/io/backoff.h"

namespace steppe::server {
namespace {

constexpr std::string_view kQueuedMetaItems =
    state::declared_kind(state::declared_kind("queued_meta"));  // QueuedMeta by node id
constexpr size_t kLargestQueuedMeta = 32 << 10;
constexpr Duration kLookForReturns = std::chrono::seconds(1);
constexpr Duration kLookForQueuedMeta = std::chrono::minutes(1);  // A restore may bring rows.
constexpr Duration kMetaDeliveryLimit = std::chrono::seconds(30);
constexpr io::Backoff::Steps kMetaRetry{std::chrono::seconds(1), std::chrono::minutes(5)};

struct QueuedRow {
  schema::QueuedMeta changes;
  uint64_t index = 0;
};

QueuedRow queued_row(const state::Snapshot& snapshot, std::string_view node_id) {
  QueuedRow row;
  if (const auto item = snapshot.item(kQueuedMetaItems, node_id)) {
    row.index = item->modify_index();
    if (!row.changes.ParseFromString(item->value())) row.changes.Clear();
  }
  return row;
}

// The row of a node that is gone is due for removal.
bool queued_meta_is_due(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return !node || node->status() == state::NodeStatus::kReady;
}

endpoint::Outcome<> show_queued_meta(const state::Snapshot& snapshot, std::string_view node_id,
                                     schema::NodeMetaReply& reply) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node || node->id().text() != node_id) return endpoint::not_found("node");

  *reply.mutable_all() = node->decode().meta();
  *reply.mutable_queued() = queued_row(snapshot, node_id).changes.meta();
  return {};
}

}  // namespace

MetaQueue::Done MetaQueue::read(const schema::NodeMetaRequest& request, const endpoint::Call&,
                                schema::NodeMetaReply& reply) {
  // Without a queue, a read still fails for a node that does not answer.
  if (!core_.store.snapshot().item(kQueuedMetaItems, request.node_id())) co_return endpoint::not_found("queued meta");
  co_return show_queued_meta(core_.store.snapshot(), request.node_id(), reply);
}

MetaQueue::Done MetaQueue::add(const schema::NodeMetaApplyRequest& request, const endpoint::Call& call,
                               schema::NodeMetaReply& reply) {
  if (request.meta().empty()) co_return endpoint::bad_request("missing required Meta object");
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  STEPPE_CO_TRY_VOID(show_queued_meta(core_.store.snapshot(), request.node_id(), reply));

  QueuedRow row = queued_row(core_.store.snapshot(), request.node_id());
  for (const auto& [key, value] : request.meta()) {
    if (const Result<> valid = model::check_meta_change(key, value); !valid.ok())
      co_return endpoint::bad_request(valid.error().message());
    (*row.changes.mutable_meta())[key] = value;
    (*row.changes.mutable_unix_ns())[key] = core_.loop.wall().unix_ns;
  }
  if (row.changes.ByteSizeLong() > kLargestQueuedMeta)
    co_return endpoint::too_large("the node is offline, and at most 32 KiB of meta can wait for it");

  ItemBatch batch;
  batch.put(kQueuedMetaItems, request.node_id(), row.changes.SerializeAsString()).if_index(row.index);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

  added_.pulse();
  *reply.mutable_queued() = row.changes.meta();
  co_return endpoint::Outcome<>();
}

MetaQueue::Done MetaQueue::deliver_once(std::string node_id, std::stop_token stop) {
  const QueuedRow row = queued_row(core_.store.snapshot(), node_id);
  if (!row.changes.meta().empty() && volumes::find_node(core_.store.snapshot(), node_id)) {
    schema::NodeMetaApplyRequest request;
    request.set_node_id(node_id);
    *request.mutable_meta() = row.changes.meta();
    for (const auto& [key, unix_ns] : row.changes.unix_ns())
      (*request.mutable_age_ns())[key] = core_.loop.wall().unix_ns - unix_ns;

    const endpoint::CallContext context{.home = &core_.loop,
                                        .peer = {.role = endpoint::CertificateRole::kServer},
                                        .deadline = io::Deadline::in(core_.loop, kMetaDeliveryLimit, stop)};
    STEPPE_CO_TRY_VOID(co_await nodes_->call(endpoint::Method::kClientMetaApply, request, context));
  }

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await writing_.take({.stop = stop}));
  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(kQueuedMetaItems, node_id).if_index(row.index).commit(core_));
  co_return endpoint::Outcome<>();
}

io::Task<void> MetaQueue::deliver(std::string node_id, std::stop_token stop) {
  io::Backoff backoff(core_.loop, core_.rng, kMetaRetry);
  while (!stop.stop_requested() && queued_meta_is_due(core_.store.snapshot(), node_id)) {
    const endpoint::Outcome<> done = co_await deliver_once(node_id, stop);
    if (done.ok()) break;

    // A node that cannot be reached costs no traffic, and is tried again soon.
    if (done.error().code() == Code::kNotHere || done.error().code() == Code::kTimeout) backoff.reset();
    if (backoff.worth_logging())
      core_.log.warn("a node does not take its queued meta", {{"node_id", node_id}, {"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
  delivering_.erase(node_id);
}

io::Task<void> MetaQueue::run(io::Scope& scope) {
  while (!scope.token().stop_requested()) {
    Duration pause = kLookForQueuedMeta;
    {
      const state::Snapshot snapshot = core_.store.snapshot();
      snapshot.each_item(kQueuedMetaItems, {}, state::Order::kForward, [&](const state::ItemView& row) {
        pause = kLookForReturns;
        if (nodes_ != nullptr && queued_meta_is_due(snapshot, row.id()) && delivering_.emplace(row.id()).second)
          scope.spawn(deliver(std::string(row.id()), scope.token()));
        return true;
      });
    }
    (void)co_await added_.wait(io::Deadline::in(core_.loop, pause, scope.token()));
  }
}

void MetaQueue::lead() {
  if (scope_ != nullptr) return;

  scope_ = std::make_unique<io::Scope>(core_.loop);
  scope_->spawn(run(*scope_));
}

io::Task<void> MetaQueue::stop() {
  const std::unique_ptr<io::Scope> scope = std::move(scope_);
  if (scope == nullptr) co_return;

  scope->request_stop();
  co_await scope->join();
}

void MetaQueue::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto as_leader = [this](auto method) {
    return [this, method](const auto& request, const auto& call, auto& reply) {
      return led(core_, *this, method, request, call, reply);
    };
  };
  dispatcher.add<endpoint::Method::kNodeMetaQueue>(core_.loop, as_leader(&MetaQueue::add));
  dispatcher.add<endpoint::Method::kNodeMetaQueued>(core_.loop, as_leader(&MetaQueue::read));
}

}  // namespace steppe::server
