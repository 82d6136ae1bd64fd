#include "agent/server/nodes/meta_queue.h"

#include "agent/model/meta_change.h"
#include "agent/schema/api.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/io/backoff.h"

namespace steppe::server {
namespace {

constexpr size_t kLargestQueuedMeta = 32 << 10;
constexpr Duration kLookForReturns = std::chrono::seconds(1);
constexpr Duration kMetaDeliveryLimit = std::chrono::seconds(30);
constexpr io::Backoff::Steps kMetaRetry{std::chrono::seconds(1), std::chrono::minutes(5)};

bool queued_meta_is_due(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node && node->status() == state::NodeStatus::kReady;
}

endpoint::Outcome<> show_queued_meta(const state::Snapshot& snapshot, std::string_view node_id,
                                     schema::NodeMetaReply& reply) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node || node->id().text() != node_id) return endpoint::not_found("node");

  *reply.mutable_all() = node->decode().meta();
  *reply.mutable_queued() = tables::kQueuedMeta.find_or_new(snapshot, node_id).row.meta();
  return {};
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

  state::Stored<schema::QueuedMeta> queued = tables::kQueuedMeta.find_or_new(core_.store.snapshot(), request.node_id());
  for (const auto& [key, value] : request.meta()) {
    if (const Result<> valid = model::check_meta_change(key, value); !valid.ok())
      co_return endpoint::bad_request(valid.error().message());
    (*queued.row.mutable_meta())[key] = value;
    (*queued.row.mutable_unix_ns())[key] = core_.loop.wall().unix_ns;
  }
  if (queued.row.ByteSizeLong() > kLargestQueuedMeta)
    co_return endpoint::too_large("the node is offline, and at most 32 KiB of meta can wait for it");

  STEPPE_CO_TRY_VOID(co_await ItemBatch().update(queued).commit(core_));
  *reply.mutable_queued() = queued.row.meta();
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
    if (done.ok()) break;

    // A node that cannot be reached costs no traffic, and is tried again soon.
    if (done.error().code() == Code::kNotHere || done.error().code() == Code::kTimeout) backoff.reset();
    if (backoff.worth_logging())
      core_.log.warn("a node does not take its queued meta", {{"node_id", node_id}, {"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
  delivering_.erase(node_id);
}

MetaQueue::Done MetaQueue::start_deliveries(DutyPass& pass) {
  const state::Snapshot snapshot = core_.store.snapshot();
  state::each_item_below(snapshot, tables::kQueuedMeta, "", [&](const state::ItemView& row) {
    pass.again_in(kLookForReturns);
    if (nodes_ != nullptr && queued_meta_is_due(snapshot, row.id()) && delivering_.emplace(row.id()).second)
      pass.tasks.spawn(deliver(std::string(row.id()), pass.stop));
    return true;
  });
  co_return endpoint::Outcome<>();
}

void MetaQueue::lead() { core_.duties.start(Duty::kQueuedMeta, std::bind_front(&MetaQueue::start_deliveries, this)); }

void MetaQueue::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kNodeMetaQueue>(&MetaQueue::add);
  methods.add<endpoint::Method::kNodeMetaQueued>(&MetaQueue::read);
}

}  // namespace steppe::server
