#include "agent/server/volumes/volumes.h"

#include "agent/schema/homes.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/volumes/adoption.h"
#include "agent/server/volumes/drain_moves.h"
#include "agent/server/volumes/transfer_endpoint.h"
#include "agent/server/volumes/upkeep.h"
#include "agent/server/volumes/volume_endpoint.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr size_t kMostUpkeepWrites = 512;  // in one log entry

bool has_ever_had_volumes(const state::Snapshot& snapshot) {
  return snapshot.item_index(tables::kHostVolumes) != 0 || snapshot.item_index(tables::kVolumeMoves) != 0 ||
         snapshot.item_index(tables::kCsiPlugins) != 0;
}

// Returns the nodes whose records may contradict a changed row (restore_repairs.h).
std::vector<NodeId> nodes_to_compare(const state::Snapshot& snapshot, const state::Change& change) {
  if (snapshot.item_index(tables::kVolumeMoves) == 0) return {};
  if (change.table == state::Table::kAllocs) {
    const auto alloc = snapshot.alloc(AllocId(change.id));
    if (alloc && alloc->create_index() == snapshot.index()) return {alloc->node_id()};
  }
  if (change.table != state::Table::kItems) return {};

  const std::string_view kind = state::kind_of_item(change.key);
  const std::string_view id = std::string_view(change.key).substr(kind.size() + 1);
  std::vector<std::string> names;
  if (const auto move = kind == tables::kVolumeMoves ? tables::kVolumeMoves.find(snapshot, id) : std::nullopt)
    names = {move->source_node_id(), move->target_node_id()};
  if (const auto home = kind == tables::kHomes ? tables::kHomes.find(snapshot, id) : std::nullopt)
    names = {home->copies(0).node_id()};
  if (const auto volume = kind == tables::kHostVolumes ? tables::kHostVolumes.find(snapshot, id) : std::nullopt) {
    for (const auto& copy : tables::kHostVolumesByName.list(snapshot, volume->name())) {
      if (copy.state() == volumes::kMoved) names.push_back(copy.node_id());
    }
  }

  std::vector<NodeId> nodes;
  for (const std::string& name : names) {
    if (const auto parsed = NodeId::parse(name); parsed.ok()) nodes.push_back(*parsed);
  }
  return nodes;
}

}  // namespace

struct Volumes::Parts {
  explicit Parts(Core& core) : context(core), claims(context), endpoint(context, claims) {}

  VolumeContext context;
  CsiClaims claims;
  VolumeEndpoint endpoint;
  Mover mover{context};
  TransferEndpoint transfers{context, mover};
  Adoption adoption{context};
  DrainMoves drains{context.core};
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
  parts_->touched = {.everything = true};
  parts_->claims.retry_now();
  const state::Snapshot snapshot = core_.store.snapshot();
// An earlier leader may have seen a volume come, and gone.
  if (has_ever_had_volumes(snapshot)) enqueue_unblocked(core_, core_.blocked.unblock("", snapshot.index()));
  note_all_nodes(snapshot);

  core_.duties.start(Duty::kVolumes, std::bind_front(&Volumes::keep_up, this));
  core_.duties.start(Duty::kVolumeAdoption, std::bind_front(&Adoption::adopt_noted, &parts_->adoption));
  core_.duties.start(Duty::kDrainMoves, std::bind_front(&DrainMoves::advance, &parts_->drains));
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

io::Task<endpoint::Outcome<>> Volumes::keep_up(DutyPass& pass) {
  STEPPE_CO_TRY_VOID(co_await parts_->claims.release_due(pass));

  const state::Snapshot snapshot = core_.store.snapshot();
  Touched touched = std::exchange(parts_->touched, {});

  std::vector<schema::ItemWrite> writes = host_volume_upkeep(snapshot, touched, core_.rng);
  std::ranges::move(plugin_upkeep(snapshot, touched), std::back_inserter(writes));
  const bool all = writes.size() <= kMostUpkeepWrites;
  if (!all) writes.resize(kMostUpkeepWrites);

  const endpoint::Outcome<uint64_t> written = co_await parts_->context.commit(std::move(writes));
  if (!written.ok() || !all) parts_->touched.merge(std::move(touched));
  if (!written.ok()) co_return written.error();

  if (!all) pass.again_in(Duration::zero());
  co_return endpoint::Outcome<>();
}

void Volumes::note_alloc(const state::Snapshot& before, const state::Snapshot& after, const AllocId& id) {
  const auto was = before.alloc(id), now = after.alloc(id);
  if (!was && now) {
    parts_->touched.new_allocs.insert(id);
    core_.duties.wake(Duty::kVolumes);
  }

  const bool has_ended = was && !was->client_terminal() && (!now || now->client_terminal());
  if (!has_ended) return;

  const std::string key = id.text();
  parts_->claims.note_ended_alloc(after, key);
  if (tables::kCsiPluginsByAlloc.may_have(after, key)) {
    parts_->touched.plugin_allocs.insert(key);
    core_.duties.wake(Duty::kVolumes);
  }
}

// Evaluations that wait may fit now. The class "" is one that none has judged, so all are tried.
void Volumes::note_item(const state::Snapshot& before, const state::Snapshot& after, std::string_view key) {
  const std::string_view kind = state::kind_of_item(key), id = key.substr(kind.size() + 1);
  if (id.empty()) return;
  const auto now = after.item(kind, id);
  std::vector<std::string> nodes;  // for system jobs
  if (kind == tables::kHostVolumes && now) {
    nodes.push_back(tables::kHostVolumes.decode_or_blank(*now).node_id());
    parts_->touched.nodes.insert(nodes.back());
  } else if (kind == tables::kHostVolumes) {
    parts_->touched.deleted_volumes.emplace(id);
    return core_.duties.wake(Duty::kVolumes);
  } else if (kind == tables::kStickyClaims && now) {
// Its volume may have been deleted while the claim was on its way to the log.
    const std::string volume = tables::kStickyClaims.decode_or_blank(*now).volume_id();
    if (after.item(tables::kHostVolumes, volume)) return;
    parts_->touched.deleted_volumes.insert(volume);
  } else if (kind == tables::kCsiPlugins && now) {
    const schema::CSIPluginInstance plugin = tables::kCsiPlugins.decode_or_blank(*now);
    nodes.push_back(plugin.node_id());
    parts_->touched.plugin_allocs.insert(plugin.alloc_id());
    parts_->claims.retry_now();
  } else if (kind == tables::kCsiVolumes && now) {
    const auto volume = tables::kCsiVolumes.decode_or_blank(*now);
    const auto old = tables::kCsiVolumes.find(before, id);
    parts_->claims.note_change();
    if (old && old->modify_time() == volume.modify_time() && old->claims_size() <= volume.claims_size()) return;
    for (const auto& instance : volumes::instances_of(after, volume.plugin_id(), volumes::kNodePlugin))
      nodes.push_back(instance.node_id());
  } else if (kind == tables::kVolumeMoves && now) {
    nodes.push_back(tables::kVolumeMoves.decode_or_blank(*now).source_node_id());
  } else if (kind != tables::kStickyClaims) {
    return;
  }
  core_.duties.wake(Duty::kVolumes);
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
    parts_->claims.note_change();
  }
  for (const state::Change& change : outcome.changes) {
    if (after.restored_index() != 0 && parts_->context.nodes != nullptr) {
      for (const NodeId& id : nodes_to_compare(after, change)) parts_->adoption.note(id);
    }
    if (change.table == state::Table::kItems) note_item(before, after, change.key);
    if (change.table == state::Table::kNodes) {
      parts_->touched.nodes.insert(change.id.text());
      parts_->claims.retry_now();
      core_.duties.wake(Duty::kVolumes);
    }
    if (change.table == state::Table::kAllocs) note_alloc(before, after, AllocId(change.id));
  }
}

}  // namespace steppe::server
