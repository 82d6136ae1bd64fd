#include "agent/server/homes/homes.h"

#include <algorithm>
#include <set>

#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/homes/home_changes.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

constexpr Duration kReportsAfterRestore = std::chrono::seconds(5);
constexpr size_t kHomeWritesInAnEntry = 512;

// A new home frees no waiting evaluation unless an import has made it. Neither does another start at the same home.
bool frees_placements(const state::Snapshot& before, const state::Snapshot& after, std::string_view key) {
  const std::string_view kind = state::kind_of_item(key);
  if (kind != tables::kHomes) return kind == tables::kHomeSettings;

  const std::string_view id = key.substr(kind.size() + 1);
  const auto was = tables::kHomes.find(before, id);
  const auto now = tables::kHomes.find(after, id);
  if (!was) return now && now->job_id().empty();
  return !now || now->copies_size() != was->copies_size() || now->copies(0).released() ||
         now->copies(0).node_id() != was->copies(0).node_id() ||
         volumes::has_lost_data(before, *was) != volumes::has_lost_data(after, *now);
}

}  // namespace

void Homes::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kHomeReport>(&Homes::report);
  methods.add<kHomeWatch>(&Homes::watch);
  methods.add<kAllocPredecessors>(&Homes::predecessors);
  methods.add<kAllocStartOrder>(&Homes::start_order);
  methods.add<kHomeListOfJob>(&Homes::list_of_job);
  methods.add<kHomeListOfNode>(&Homes::list_of_node);
  methods.add<kHomeChange>(&Homes::change);
}

void Homes::lead() {
  core_.duties.start(Duty::kHomes, std::bind_front(&Homes::follow_nodes_and_jobs, this));

  // An earlier leader may have gone between a change and what follows from it.
  const state::Snapshot snapshot = core_.store.snapshot();
  if (snapshot.item_index(tables::kHomes) == 0) return;
  enqueue_unblocked(core_, core_.blocked.unblock("", snapshot.index()));
}

void Homes::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (before.restored_index() != after.restored_index()) claims_from_ = core_.loop.now() + kReportsAfterRestore;
  if (!core_.leader || after.item_index(tables::kHomes) == 0) return;

  const bool removed = after.node_count() < before.node_count();
  const auto ends_job_with_homes = [&](const state::Change& change) {
    if (change.table != state::Table::kJobs || change.kind != state::Change::Kind::kDelete) return false;
    const std::string_view key = change.key;
    const size_t cut = key.find('\0');
    return !volumes::homes_of_job(after, key.substr(0, cut), key.substr(cut + 1)).empty();
  };
  const bool ended = removed || std::ranges::any_of(outcome.changes, ends_job_with_homes);

  const auto frees = [&](const state::Change& change) {
    if (change.table == state::Table::kItems) return frees_placements(before, after, change.key);
    if (change.table != state::Table::kNodes) return false;

    // A group with a `disconnect` block waits no longer once its node is absent.
    const auto was = before.node(NodeId(change.id)), now = after.node(NodeId(change.id));
    return was && now && was->status() != now->status() && !volumes::homes_on(after, change.id.text()).empty();
  };
  // The class "" is one that no evaluation has judged, so all are tried.
  if (ended || std::ranges::any_of(outcome.changes, frees))
    enqueue_unblocked(core_, core_.blocked.unblock("", after.index()));
}

Homes::Done Homes::commit(std::vector<schema::ItemWrite> writes) {
  ItemBatch batch;
  for (schema::ItemWrite& write : writes) batch.add(std::move(write));
  if (const auto allowed = core_.commands.allowed(batch.command()); !allowed.ok())
    co_return Error(Code::kUnsupported, allowed.error().message());

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return endpoint::Outcome<>();
}

Homes::Done Homes::store(const state::Snapshot& read_at, const std::vector<schema::Home>& homes) {
  std::vector<schema::ItemWrite> writes;
  for (const schema::Home& home : homes) {
    if (writes.size() >= kHomeWritesInAnEntry) STEPPE_CO_TRY_VOID(co_await commit(std::exchange(writes, {})));
    std::ranges::move(writes_for(read_at, home), std::back_inserter(writes));
  }
  co_return co_await commit(std::move(writes));
}

Homes::Done Homes::send_home(AllocId id) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto alloc = snapshot.alloc(id);
  if (!alloc || alloc->terminal() || alloc->migrate()) co_return endpoint::Outcome<>();

  core_.log.info("an allocation is not where its data is, and is placed anew", {{"alloc_id", id}});
  co_return co_await replace_allocs(core_, std::vector(1, *alloc));
}

Homes::Done Homes::follow_nodes_and_jobs(DutyPass& pass) {
  const state::Snapshot snapshot = core_.store.snapshot();
  for (const NodeId& node : pass.changes.nodes) {
    for (const schema::Home& home : volumes::homes_on(snapshot, node.text()))
      pass.changes.jobs.insert({home.namespace_(), volumes::owner_of(home)});
  }
  for (const state::JobName& job : std::set(pass.changes.jobs)) {
    for (const schema::Home& home : tables::kHomesByUser.list(snapshot, job.key()))
      pass.changes.jobs.insert({home.namespace_(), volumes::owner_of(home)});
  }

  std::vector<schema::Home> changed;
  for (const state::JobName& job : pass.changes.jobs) {
    STEPPE_CO_TRY_VOID(co_await pass.yield());
    for (schema::Home& home : volumes::homes_of_job(snapshot, job.space, job.id)) {
      const int copies = home.copies_size();
      drop_removed_nodes(snapshot, home);
      if (volumes::note_owners_word(snapshot, home) || home.copies_size() != copies) changed.push_back(std::move(home));
    }
  }

  if (changed.empty()) co_return endpoint::Outcome<>();
  co_return co_await store(snapshot, changed);
}

}  // namespace steppe::server
