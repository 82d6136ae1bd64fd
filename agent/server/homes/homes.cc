#include "agent/server/homes/homes.h"

#include <algorithm>

#include "agent/schema/plan.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/homes/home_changes.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

constexpr Duration kReportsAfterRestore = std::chrono::seconds(5);
constexpr Duration kForgetPause = std::chrono::seconds(1);
constexpr size_t kHomeWritesInAnEntry = 512;

// A new home frees no waiting evaluation, and neither does another start at the same home.
bool frees_placements(const state::Snapshot& before, const state::Snapshot& after, std::string_view key) {
  const std::string_view kind = state::kind_of_item(key);
  if (kind != volumes::kHomeItems) return kind == volumes::kHomeSettingsItems;

  const std::string_view id = key.substr(kind.size() + 1);
  const auto was = id.empty() ? std::nullopt : volumes::find_row<schema::Home>(before, kind, id);
  if (!was) return false;
  const auto now = volumes::find_row<schema::Home>(after, kind, id);
  return !now || now->copies_size() != was->copies_size() || now->copies(0).released() ||
         now->copies(0).node_id() != was->copies(0).node_id();
}

}  // namespace

void Homes::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const auto add = [&]<endpoint::Method M>(auto member) {
    dispatcher.add<M>(core_.loop, [this, member](const auto& request, const Call& call, auto& reply) {
      return led(core_, *this, member, request, call, reply);
    });
  };
  add.operator()<kHomeReport>(&Homes::report);
  add.operator()<kHomeWatch>(&Homes::watch);
  add.operator()<kAllocPredecessors>(&Homes::predecessors);
  add.operator()<kHomeListOfJob>(&Homes::list_of_job);
  add.operator()<kHomeListOfNode>(&Homes::list_of_node);
  add.operator()<kHomeChange>(&Homes::change);
  add.operator()<kHomeGetSettings>(&Homes::get_settings);
  add.operator()<kHomeSetSettings>(&Homes::set_settings);
}

void Homes::lead() {
  term_ = std::stop_source();
  duties_.spawn(forget_removed_nodes(term_.get_token()));

  // An earlier leader may have gone between a change and what follows from it.
  const state::Snapshot snapshot = core_.store.snapshot();
  if (snapshot.item_index(volumes::kHomeItems) == 0) return;
  enqueue_unblocked(core_, core_.blocked.unblock("", snapshot.index()));
  nodes_removed_.set();
}

io::Task<void> Homes::stop() {
  term_.request_stop();
  co_await duties_.join();
}

void Homes::applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome) {
  if (before.restored_index() != after.restored_index()) claims_from_ = core_.loop.now() + kReportsAfterRestore;
  if (!core_.leader || after.item_index(volumes::kHomeItems) == 0) return;

  const bool removed = after.node_count() < before.node_count();
  if (removed) nodes_removed_.set();

  const auto frees = [&](const state::Change& change) {
    if (change.table == state::Table::kItems) return frees_placements(before, after, change.key);
    if (change.table != state::Table::kNodes) return false;

    // A group with a `disconnect` block waits no longer once its node is absent.
    const auto was = before.node(NodeId(change.id)), now = after.node(NodeId(change.id));
    return was && now && was->status() != now->status() && !volumes::homes_on(after, change.id.text()).empty();
  };
  // The class "" is one that no evaluation has judged, so all are tried.
  if (removed || std::ranges::any_of(outcome.changes, frees))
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
  schema::LogAllocDesiredTransition command;
  (*command.mutable_transitions())[id.text()].set_migrate(true);
  *command.add_evals() =
      new_eval(core_, alloc->ns(), alloc->job_id(), "service", alloc->job().priority(), "alloc-stop");
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
  co_return endpoint::Outcome<>();
}

io::Task<void> Homes::forget_removed_nodes(std::stop_token stop) {
  while ((co_await nodes_removed_.wait({.stop = stop})).ok()) {
    if (!(co_await io::sleep_for(core_.loop, kForgetPause, stop)).ok()) co_return;
    nodes_removed_.reset();

    const state::Snapshot snapshot = core_.store.snapshot();
    std::vector<schema::Home> homes = volumes::rows_of<schema::Home>(snapshot, volumes::kHomeItems);
    for (schema::Home& home : homes) drop_removed_nodes(snapshot, home);
    if (!(co_await store(snapshot, homes)).ok()) nodes_removed_.set();
  }
}

}  // namespace steppe::server
