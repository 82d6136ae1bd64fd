#include "agent/state/store.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <format>
#include <mutex>

#include "agent/schema/log.pb.h"
#include "agent/state/entry.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"

namespace steppe::state {

// Where dropped snapshots go. Counts are plain integers of the writer's thread, so whoever drops the last copy of a
// snapshot only leaves its root here. After the store is gone, droppers free by themselves, one at a time.
class Retired {
 public:
  void leave(Root* root) {
    std::lock_guard lock(mutex_);
    if (!closed_) {
      roots_.push_back(root);
      return;
    }
    Reclaimer reclaimer;
    root->release(reclaimer);
    delete root;
  }
  // Releases what the roots hold; freeing it is the reclaimer's.
  void collect(Reclaimer& reclaimer) {
    std::vector<Root*> roots;
    {
      std::lock_guard lock(mutex_);
      roots.swap(roots_);
    }
    for (Root* root : roots) {
      root->release(reclaimer);
      delete root;
    }
  }
  // The last of the writer goes under the lock: a snapshot that outlives it shares its rows.
  void close(std::unique_ptr<Writer>& writer) {
    std::lock_guard lock(mutex_);
    closed_ = true;
    for (Root* root : roots_) {
      root->release(writer->reclaimer());
      delete root;
    }
    roots_.clear();
    writer.reset();
  }

 private:
  std::mutex mutex_;
  bool closed_ = false;
  std::vector<Root*> roots_;
};

namespace {

// How much an entry frees of what dropped snapshots held, beside what it replaced itself. While a snapshot is held, a
// changed row leaves its old version and the paths to it, which only later entries can free.
constexpr size_t kFreedPerEntry = 512, kFreedPerChange = 16;

template <class Command>
Result<std::optional<Error>> run_as(Entry& entry, ByteView bytes) {
  google::protobuf::ArenaOptions blocks;
  blocks.start_block_size = blocks.max_block_size = std::clamp<size_t>(4 * bytes.size(), 1 << 10, 64 << 10);
  google::protobuf::Arena arena(blocks);
  Command& command = *google::protobuf::Arena::CreateMessage<Command>(&arena);
  if (!command.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return Error(Code::kCorrupt,
                 std::format("log command {}: {} bytes do not decode", command.GetTypeName(), bytes.size()));
  }
  Result<> done = entry.run(command);
  if (!done.ok()) return std::optional<Error>(std::move(done).error());
  entry.finish();
  return std::optional<Error>();
}

Result<std::optional<Error>> dispatch(Entry& entry, uint32_t log_type, ByteView bytes) {
  switch (log_type) {
    case schema::LOG_NOOP:
    case schema::LOG_BARRIER: return std::optional<Error>();
    case schema::LOG_JOB_REGISTER: return run_as<schema::LogJobRegister>(entry, bytes);
    case schema::LOG_JOB_DEREGISTER: return run_as<schema::LogJobDeregister>(entry, bytes);
    case schema::LOG_EVAL_UPSERT: return run_as<schema::LogEvalUpsert>(entry, bytes);
    case schema::LOG_EVAL_DELETE: return run_as<schema::LogEvalDelete>(entry, bytes);
    case schema::LOG_PLAN_APPLY: return run_as<schema::LogPlanApply>(entry, bytes);
    case schema::LOG_ALLOC_CLIENT_UPDATE: return run_as<schema::LogAllocClientUpdate>(entry, bytes);
    case schema::LOG_ALLOC_DESIRED_TRANSITION: return run_as<schema::LogAllocDesiredTransition>(entry, bytes);
    case schema::LOG_NODE_REGISTER: return run_as<schema::LogNodeRegister>(entry, bytes);
    case schema::LOG_NODE_DEREGISTER: return run_as<schema::LogNodeDeregister>(entry, bytes);
    case schema::LOG_NODE_STATUS: return run_as<schema::LogNodeStatus>(entry, bytes);
    case schema::LOG_NODE_DRAIN: return run_as<schema::LogNodeDrain>(entry, bytes);
    case schema::LOG_NODE_ELIGIBILITY: return run_as<schema::LogNodeEligibility>(entry, bytes);
    case schema::LOG_NODE_EVENTS: return run_as<schema::LogNodeEvents>(entry, bytes);
    case schema::LOG_DEPLOYMENT_STATUS: return run_as<schema::LogDeploymentStatus>(entry, bytes);
    case schema::LOG_DEPLOYMENT_PROMOTE: return run_as<schema::LogDeploymentPromote>(entry, bytes);
    case schema::LOG_DEPLOYMENT_ALLOC_HEALTH: return run_as<schema::LogDeploymentAllocHealth>(entry, bytes);
    case schema::LOG_DEPLOYMENT_DELETE: return run_as<schema::LogDeploymentDelete>(entry, bytes);
    case schema::LOG_JOB_STABILITY: return run_as<schema::LogJobStability>(entry, bytes);
    case schema::LOG_GC_REAP: return run_as<schema::LogGcReap>(entry, bytes);
    case schema::LOG_SCHEDULER_CONFIG: return run_as<schema::LogSchedulerConfig>(entry, bytes);
    case schema::LOG_RECONCILE_SUMMARIES: return run_as<schema::LogReconcileSummaries>(entry, bytes);
    case schema::LOG_NODE_POOL_UPSERT: return run_as<schema::LogNodePoolUpsert>(entry, bytes);
    case schema::LOG_NODE_POOL_DELETE: return run_as<schema::LogNodePoolDelete>(entry, bytes);
    case schema::LOG_CLUSTER_VERSION: return run_as<schema::LogClusterVersion>(entry, bytes);
    case schema::LOG_ITEMS: return run_as<schema::LogItems>(entry, bytes);
    default:
      return Error(Code::kCorrupt,
                   std::format("log command of unknown type {}: written by a newer version, or damaged", log_type));
  }
}

}  // namespace

Store::Store(Limits limits)
    : limits_(limits),
      watches_(limits.watches),
      retired_(std::make_shared<Retired>()),
      writer_(std::make_unique<Writer>(Writer::Start::kBuiltInPools)) {}

Store::~Store() {
  current_ = Snapshot();
  retired_->close(writer_);
}

Result<Outcome> Store::apply(uint64_t index, uint32_t log_type, ByteView command) {
  STEPPE_ASSERT(index > writer_->root().index);
  if (log_type == schema::LOG_RESTORE) return restore(index, command);
  // What nobody else holds any more must not be copied below: the last snapshot goes first.
  current_ = Snapshot();
  retired_->collect(writer_->reclaimer());
  size_t waiting = writer_->reclaimer().waiting();
  Outcome outcome;
  {
    Entry entry(*writer_, index, limits_, watches_.waiting() > 0);
    writer_->collect_for(watches_);
    Result<std::optional<Error>> done = dispatch(entry, log_type, command);
    if (!done.ok()) return std::move(done).error().wrap(std::format("apply entry {}", index));
    outcome = std::move(entry.outcome());
    outcome.refused = std::move(*done);
    outcome.log_type = log_type;
  }
  writer_->root().index = index;
  outcome.changes = writer_->take_changes();
  if (log_type == schema::LOG_ITEMS) stage(outcome.changes);
  size_t replaced = writer_->reclaimer().waiting() - waiting;
  writer_->reclaimer().step(2 * replaced + kFreedPerChange * outcome.changes.size() + kFreedPerEntry);
  std::vector<WatchKey> keys = writer_->take_keys();
  watches_.fire(index, keys);
  return outcome;
}

Snapshot Store::snapshot() {
  if (!current_) {
    auto* root = new Root(writer_->root().share());
    current_ = Snapshot(std::shared_ptr<const Root>(
        root, [retired = retired_](const Root* dropped) { retired->leave(const_cast<Root*>(dropped)); }));
  }
  return current_;
}

std::unique_ptr<Store> Store::fork() {
  auto other = std::make_unique<Store>(limits_);
  other->install(writer_->fork());
  return other;
}

bool Store::reclaim(size_t limit) {
  retired_->collect(writer_->reclaimer());
  return writer_->reclaimer().step(limit) > 0;
}

void Store::install(std::unique_ptr<Writer> restored) {
  current_ = Snapshot();
  retired_->collect(restored->reclaimer());
  // A million rows would hold up the loop: the new state frees them like any that were replaced.
  writer_->root().release(restored->reclaimer());
  writer_ = std::move(restored);
  watches_.fire_all(writer_->root().index);
}

void Store::stage(const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    if (change.table != Table::kItems || kind_of_item(change.key) != tables::kRestoreSlices) continue;
    const ItemRow* row = writer_->root().items.find(change.key);
    const std::string_view id = std::string_view(change.key).substr(tables::kRestoreSlices.name().size() + 1);
    if (row == nullptr) staging_.drop();
    else if (!id.empty()) staging_.take(id, row->bytes);
  }
}

Result<Outcome> Store::restore(uint64_t index, ByteView bytes) {
  schema::LogRestore command;
  if (!command.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())))
    return Error(Code::kCorrupt, std::format("apply entry {}: a restore does not decode", index));
  Outcome outcome{.index = index, .log_type = schema::LOG_RESTORE};
  Result<std::unique_ptr<Writer>> restored = staging_.finish(writer_->root(), command);
  Result<> follows = restored.ok() ? succeed(writer_->root(), index, command, **restored) : Result<>(restored.error());
  if (follows.ok()) {
    install(*std::move(restored));
    outcome.index = writer_->root().index;
  } else {
    outcome.refused = follows.error();
    current_ = Snapshot();
    writer_->root().index = index;
  }
  return outcome;
}

}  // namespace steppe::state
