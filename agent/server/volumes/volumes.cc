#include "agent/server/volumes/volumes.h"

#include "agent/server/volumes/adoption.h"
#include "agent/server/volumes/drain_moves.h"
#include "agent/server/volumes/transfer_endpoint.h"
#include "agent/server/volumes/upkeep.h"
#include "agent/server/volumes/volume_endpoint.h"

namespace steppe::server {
namespace {

constexpr Duration kUpkeepPause = std::chrono::milliseconds(20);  // a look reads all volumes: changes share one
constexpr Duration kUpkeepRetry = std::chrono::seconds(1);
constexpr size_t kMostUpkeepWrites = 512;  // in one log entry

bool has_ever_had_volumes(const state::Snapshot& snapshot) {
  return snapshot.item_index(volumes::kHostVolumeItems) != 0 || snapshot.item_index(volumes::kMoveItems) != 0 ||
         snapshot.item_index(volumes::kCsiPluginItems) != 0;
}

}  // namespace

struct Volumes::Parts {
  explicit Parts(Core& core)
      : context(core), claims(context), endpoint(context, claims), duties(core.loop), changed(core.loop) {}

  VolumeContext context;
  CsiClaims claims;
  VolumeEndpoint endpoint;
  Mover mover{context};
  TransferEndpoint transfers{context, mover};
  Adoption adoption{context};
  DrainMoves drains{context};
  io::Scope duties;
  std::stop_source office;  // of this term
  io::Event changed;
  Touched touched;
};

Volumes::Volumes(Core& core) : core_(core), parts_(std::make_unique<Parts>(core)) {}
Volumes::~Volumes() = default;

void Volumes::add_methods(endpoint::Dispatcher& dispatcher) {
  parts_->endpoint.add_methods(dispatcher);
  parts_->transfers.add_methods(dispatcher);
}
void Volumes::reach_nodes_by(endpoint::Caller& nodes) { parts_->context.nodes = &nodes; }

void Volumes::lead() {
  parts_->office = std::stop_source();
  parts_->touched = {.everything = true};
  parts_->claims.retry_now();
  const state::Snapshot snapshot = core_.store.snapshot();
  if (has_ever_had_volumes(snapshot)) {
    // An earlier leader may have seen a volume come, and gone.
    enqueue_unblocked(core_, core_.blocked.unblock("", snapshot.index()));
    parts_->changed.set();
  }
  parts_->duties.spawn(keep_up(parts_->office.get_token()));

  note_all_nodes(snapshot);
  parts_->duties.spawn(parts_->adoption.run(parts_->office.get_token()));
  parts_->duties.spawn(parts_->drains.run(parts_->office.get_token()));
}

void Volumes::note_node(const state::NodeView& node) {
  if (parts_->context.nodes != nullptr && node.status() == state::NodeStatus::kReady) parts_->adoption.note(node.id());
  if (node.draining()) parts_->drains.note(node.id());
}

void Volumes::note_all_nodes(const state::Snapshot& snapshot) {
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    note_node(node);
    return true;
  });
}

io::Task<void> Volumes::stop() {
  parts_->office.request_stop();
  co_await parts_->duties.join();
}

io::Task<void> Volumes::keep_up(std::stop_token stop) {
  MonoTime next = io::Deadline().at;
  while (true) {
    (void)co_await parts_->changed.wait({next, stop});
    if (stop.stop_requested()) co_return;
    parts_->changed.reset();
    parts_->mover.resume(parts_->duties, stop);
    next = parts_->claims.release_due(parts_->duties, stop, parts_->changed);
    Touched touched = std::exchange(parts_->touched, {});
    std::vector<schema::ItemWrite> writes = host_volume_upkeep(core_.store.snapshot(), touched, core_.rng);
    std::ranges::move(plugin_upkeep(core_.store.snapshot()), std::back_inserter(writes));
    const bool all = writes.size() <= kMostUpkeepWrites;
    if (!all) writes.resize(kMostUpkeepWrites);
    const endpoint::Outcome<uint64_t> written = co_await parts_->context.commit(std::move(writes));
    if (!written.ok() || !all) {
      parts_->touched.everything = parts_->touched.everything || touched.everything;
      parts_->touched.nodes.merge(touched.nodes);
      parts_->touched.new_allocs.merge(touched.new_allocs);
      next = std::min(next, core_.loop.now() + kUpkeepRetry);
    }
    (void)co_await io::sleep_for(core_.loop, kUpkeepPause, stop);
  }
}

// Evaluations that wait may fit now. The class "" is one that none has judged, so all are tried.
void Volumes::note_item(const state::Snapshot& before, const state::Snapshot& after, std::string_view key) {
  const std::string_view kind = state::kind_of_item(key), id = key.substr(kind.size() + 1);
  if (id.empty()) return;
  const auto now = after.item(kind, id);
  std::vector<std::string> nodes;  // for system jobs
  if (kind == volumes::kHostVolumeItems && now) {
    nodes.push_back(volumes::row_of<schema::HostVolume>(*now).node_id());
    parts_->touched.nodes.insert(nodes.back());
  } else if (kind == volumes::kCsiPluginItems && now) {
    nodes.push_back(volumes::row_of<schema::CSIPluginInstance>(*now).node_id());
    parts_->claims.retry_now();
  } else if (kind == volumes::kCsiVolumeItems && now) {
    const auto volume = volumes::row_of<schema::CSIVolume>(*now);
    const auto old = volumes::find_row<schema::CSIVolume>(before, kind, id);
    parts_->changed.set();
    if (old && old->modify_time() == volume.modify_time() && old->claims_size() <= volume.claims_size()) return;
    for (const auto& instance : volumes::instances_of(after, volume.plugin_id(), volumes::kNodePlugin))
      nodes.push_back(instance.node_id());
  } else if (kind == volumes::kMoveItems && now) {
    nodes.push_back(volumes::row_of<schema::VolumeMove>(*now).source_node_id());
  } else if (kind != volumes::kStickyClaimItems || now) {
    return;
  }
  parts_->changed.set();
  enqueue_unblocked(core_, core_.blocked.unblock("", after.index()));
  for (const std::string& node : nodes) {
    if (const auto parsed = NodeId::parse(node); parsed.ok())
      enqueue_unblocked(core_, core_.blocked.unblock_node(*parsed, after.index()));
  }
}

void Volumes::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (!core_.leader) return;
  if (outcome.log_type == schema::LOG_RESTORE) note_all_nodes(after);
  for (const state::Change& change : outcome.changes) {
    if (change.table != state::Table::kNodes) continue;
    if (const auto node = after.node(NodeId(change.id))) note_node(*node);
  }

  if (!has_ever_had_volumes(after)) return;
  if (outcome.log_type == schema::LOG_RESTORE) {
    parts_->touched.everything = true;
    parts_->changed.set();
  }
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kItems) note_item(before, after, change.key);
    if (change.table == state::Table::kJobs && change.kind == state::Change::Kind::kDelete) parts_->changed.set();
    if (change.table == state::Table::kNodes) {
      parts_->touched.nodes.insert(change.id.text());
      parts_->claims.retry_now();
      parts_->changed.set();
    }
    if (change.table != state::Table::kAllocs) continue;
    const auto was = before.alloc(AllocId(change.id)), now = after.alloc(AllocId(change.id));
    if (!was && now) {
      parts_->touched.new_allocs.insert(now->id());
      parts_->touched.nodes.insert(now->node_id().text());
    }
    if (!was || (!was->client_terminal() && (!now || now->client_terminal()))) parts_->changed.set();
  }
}

}  // namespace steppe::server
