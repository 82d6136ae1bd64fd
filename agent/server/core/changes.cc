#include "agent/server/core/changes.h"

#include "agent/schema/node.pb.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"
#include "init/base/assert.h"

namespace steppe::server {
namespace {

std::string key_of_change(const state::Change& change) {
  if (change.table == state::Table::kItems) return change.key.substr(change.key.find('\0') + 1);
  return change.key.empty() ? change.id.text() : change.key;
}

template <class View>
state::RowOwners owners_of_view(const std::optional<View>& row) {
  state::RowOwners owners;
  if (!row) return owners;

  owners.jobs.push_back({std::string(row->ns()), std::string(row->job_id())});
  if constexpr (requires { row->node_id(); }) owners.nodes.push_back(row->node_id());
  return owners;
}

state::RowOwners job_and_its_parent(const state::Snapshot& snapshot, const state::JobName& name) {
  state::RowOwners owners{.jobs = {name}};
  const auto job = snapshot.job(name.space, name.id);
  if (job && !job->parent_id().empty()) owners.jobs.push_back({name.space, std::string(job->parent_id())});
  return owners;
}

state::RowOwners owners_of_item(const state::Snapshot& snapshot, const state::Change& change) {
  const state::ItemKind* table = tables::find(state::kind_of_item(change.key));
  STEPPE_ASSERT(table != nullptr && table->owners != nullptr);

  const std::optional<state::ItemView> item = snapshot.item(table->name, key_of_change(change));
  return item ? table->owners(snapshot, *item) : state::RowOwners();
}

}  // namespace

TableName TableName::of(const state::Change& change) {
  TableName name(change.table);
  if (change.table == state::Table::kItems) name.items = state::kind_of_item(change.key);
  return name;
}

const std::set<std::string>& Changes::keys(TableName table) const {
  static const std::set<std::string> kNone;
  const auto found = keys_by_table.find(table);
  return found == keys_by_table.end() ? kNone : found->second;
}

void Changes::add(const TableWatch& watched, const state::Change& change, const state::RowOwners& owners) {
  switch (watched.tells) {
    case TableWatch::Tells::kKeys: keys_by_table[watched.table].insert(key_of_change(change)); break;
    case TableWatch::Tells::kJobs: jobs.insert(owners.jobs.begin(), owners.jobs.end()); break;
    case TableWatch::Tells::kNodes: nodes.insert(owners.nodes.begin(), owners.nodes.end()); break;
  }
}

void Changes::merge(Changes other) {
  is_full = is_full || other.is_full;
  jobs.merge(other.jobs);
  nodes.merge(other.nodes);
  for (auto& [table, its_keys] : other.keys_by_table) keys_by_table[table].merge(its_keys);
}

state::RowOwners owners_of_row(const state::Snapshot& snapshot, const state::Change& change) {
  using enum state::Table;
  switch (change.table) {
    case kNodes: return {.nodes = {NodeId(change.id)}};
    case kJobs:
    case kJobVersions:
    case kJobSummary:
    case kJobSubmission: return job_and_its_parent(snapshot, state::JobName::of_key(change.key));
    case kEvals: return owners_of_view(snapshot.eval(EvalId(change.id)));
    case kAllocs: return owners_of_view(snapshot.alloc(AllocId(change.id)));
    case kDeployments: return owners_of_view(snapshot.deployment(DeploymentId(change.id)));
    case kItems: return owners_of_item(snapshot, change);
    case kNodePools:
    case kSchedulerConfig:
    case kClusterMeta: break;
  }
  return {};
}

std::vector<state::Change> rows_as_changes(const state::Snapshot& snapshot, TableName table, const state::Change& first,
                                           size_t limit) {
  std::vector<state::Change> rows;
  const auto add = [&](const Uuid& id, std::string key) {
    rows.push_back({table.table, state::Change::Kind::kUpsert, id, std::move(key)});
    return rows.size() < limit;
  };
  const auto add_by_id = [&](const auto& row) { return add(row.id(), ""); };
  const auto add_job = [&](const state::JobView& job) { return add({}, state::job_key(job.ns(), job.id())); };
  const auto add_pool = [&](const schema::NodePool& pool) { return add({}, pool.name()); };
  const auto add_item = [&](const state::ItemView& item) { return add({}, state::item_key(table.items, item.id())); };

  using enum state::Table;
  constexpr state::Order kOrder = state::Order::kForward;
  switch (table.table) {
    case kNodes: snapshot.each_node(NodeId(first.id), kOrder, add_by_id); break;
    case kJobs:
    case kJobVersions:
    case kJobSummary:
    case kJobSubmission: snapshot.each_job(first.key, kOrder, add_job); break;
    case kEvals: snapshot.each_eval(EvalId(first.id), kOrder, add_by_id); break;
    case kAllocs: snapshot.each_alloc(AllocId(first.id), kOrder, add_by_id); break;
    case kDeployments: snapshot.each_deployment(DeploymentId(first.id), kOrder, add_by_id); break;
    case kNodePools: snapshot.each_node_pool(first.key, kOrder, add_pool); break;
    case kItems:
      snapshot.each_item(table.items, first.key.empty() ? "" : key_of_change(first), kOrder, add_item);
      break;
    case kSchedulerConfig:
    case kClusterMeta: break;  // These are single values.
  }
  return rows;
}

}  // namespace steppe::server
