// The methods of Homes that nodes call.
#include <algorithm>
#include <format>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/group_data.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/home_rule.h"
#include "agent/server/core/query.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/homes/homes.h"
#include "agent/server/homes/predecessors.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/item_index.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/imports.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_set.h"
#include "agent/volumes/standby.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using HomeRecords = google::protobuf::RepeatedPtrField<schema::Home>;

constexpr const char* kStopOfTheAlloc = "its stop, since the servers no longer want it to run";

// Returns the keys of the records.
Outcome<std::set<std::string>> check_records(const HomeRecords& records) {
  std::set<std::string> keys;
  for (const schema::Home& record : records) {
    const std::string key = volumes::home_key(record);
    if (record.copies_size() != 1 || std::ranges::count(key, '\0') != 2 || !keys.insert(key).second)
      return endpoint::bad_request("each record must have one copy and a name of its own");
  }
  return keys;
}

// The answer ends such a wait by leaving the keys empty, whatever the indexes are.
schema::QueryOptions until_answered(schema::QueryOptions options) {
  options.set_min_query_index(UINT64_MAX);
  return options;
}

bool report_would_change(const state::Snapshot& snapshot, const state::NodeView& node, const schema::Home& record) {
  const schema::Home merged = merge_record(snapshot, node, record);
  const schema::HomeCopy* own = volumes::copy_on(merged, node.id().text());
  return !volumes::home_writes(snapshot, merged).empty() ||
         (own != nullptr && own->SerializeAsString() != record.copies(0).SerializeAsString());
}

// A stopped job still has its instances.
bool instance_exists(const state::Snapshot& snapshot, const schema::Home& home) {
  if (home.job_id().empty()) return !volumes::groups_using(snapshot, home).empty();

  const auto view = snapshot.job(home.namespace_(), home.job_id());
  if (!view) return false;

  const schema::Job job = view->decode();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  return group != nullptr && std::cmp_less(model::alloc_index(home.name()).value_or(0), group->count());
}

scheduler::HomeRule rule_of(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr) return {};

  model::ConstraintChecker checker;
  return scheduler::home_rule(snapshot, checker, job, *group, alloc.name());
}

// Of two writers of a new named volume that were placed at the same time, the first to claim it decides where it is.
bool is_misplaced(const scheduler::HomeRule& rule, const state::AllocView& alloc) {
  return (rule.writer.empty() || rule.shares) && !rule.allows(alloc.node_id().text());
}

// It was placed just before a failover ended. Its node holds it back for missing data, so it would never make its claim.
bool waits_at_former_home(const state::Snapshot& snapshot, const AllocId& id) {
  const auto alloc = snapshot.alloc(id);
  const std::optional<schema::Home> home = alloc ? volumes::find_home(snapshot, *alloc) : std::nullopt;
  const schema::HomeCopy* here = home ? volumes::copy_on(*home, alloc->node_id().text()) : nullptr;
  if (here == nullptr || here == &home->copies(0)) return false;

  const auto has_fault = [](const schema::HomeData& data) { return !data.fault().empty(); };
  return std::ranges::any_of(here->data(), has_fault) && is_misplaced(rule_of(snapshot, *alloc), *alloc);
}

// A restore can bring back an allocation whose sticky disk a successor has taken. Only a new one inherits that disk.
bool has_lost_its_disk(const state::Snapshot& snapshot, const state::AllocView& alloc, const schema::HomeCopy& copy) {
  return alloc.create_index() <= snapshot.restored_index() && copy.revision() > alloc.create_index() &&
         copy.alloc_id() != alloc.id().text() &&
         std::ranges::contains(copy.data(), std::string(model::kStickyDisk), &schema::HomeData::kind);
}

// An instance's own allocation learns that by its claim.
bool visits_replaced_data(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.job().type() == state::JobType::kService || snapshot.item_index(tables::kStandbys) == 0) return false;

  const std::string node_id = alloc.node_id().text();
  for (const schema::Standby& row : tables::kStandbysByFailoverNode.list(snapshot, node_id)) {
    if (row.instance().namespace_() != alloc.ns()) continue;
    const volumes::DataSet set = volumes::data_set(snapshot, volumes::instance_key(row.instance()));
    const auto visitors = volumes::visitors_of(snapshot, set, node_id, volumes::Access::kAny);
    if (std::ranges::contains(visitors, alloc.id(), &state::AllocView::id)) return true;
  }
  return false;
}

// A run that is placed during a failover would write to the copy that is being left.
bool visits_abandoned_data(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.job().type() != state::JobType::kBatch || snapshot.item_index(tables::kStandbys) == 0) return false;

  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr) return false;

  for (const model::GroupData& data : model::group_data(*group)) {
    for (const schema::Home& home : volumes::homes_with(snapshot, alloc.ns(), data)) {
      if (volumes::copy_on(home, alloc.node_id().text()) == nullptr) continue;
      if (alloc.migrate() || !volumes::data_set(snapshot, volumes::home_key(home)).allows(volumes::DataAction::kRun))
        return true;
    }
  }
  return false;
}

void add_disk_source(const state::Snapshot& snapshot, const state::AllocView& alloc, schema::PredecessorReply& reply) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr || !model::has_sticky_disk(*group)) return;
  const auto holder = last_disk_holder(snapshot, alloc);
  if (!holder) return;

  reply.set_disk_holder(holder->id().text());
  reply.set_disk_holder_index(holder->create_index());

  // The owner has chosen the copy on this node, unless a move has brought the volumes from the holder's.
  const auto home = volumes::find_home(snapshot, alloc);
  const schema::HomeCopy* left = home ? volumes::copy_on(*home, holder->node_id().text()) : nullptr;
  if (left != nullptr && left->moved_to() != alloc.node_id().text() && volumes::is_at_home(snapshot, alloc)) return;

  const auto source = snapshot.node(holder->node_id());
  const bool reachable = source && source->status() != state::NodeStatus::kDown && holder->terminal();
  if (reachable && group->ephemeral_disk().migrate() && holder->node_id() != alloc.node_id())
    reply.set_disk_token(disk_token(source->secret(), reply.disk_holder()));
}

}  // namespace

Homes::Done Homes::report(const schema::HomeReportRequest& request, const Call&, schema::HomeReportReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
  STEPPE_CO_TRY_VOID(check_records(request.homes()));

  std::vector<schema::Home> records(request.homes().begin(), request.homes().end()), merged;
  adopt_arrived_homes(snapshot, request.node_id(), records);
  for (const schema::Home& record : records)
    note_visits(snapshot, merged.emplace_back(merge_record(snapshot, node, record)), core_.loop.wall());
  STEPPE_CO_TRY_VOID(co_await store(snapshot, merged));
  if (!request.claimant().empty()) co_return co_await claim(request, reply);

  for (const schema::Home& home : merged) *reply.add_homes() = record_for(home, request.node_id());
  for (const schema::CollectedDisk& disk : request.collected()) {
    if (wants_disk(snapshot, disk)) reply.add_wanted_disks(disk.alloc_id());
  }
  co_return Outcome<>();
}

// The placement may be older than what the servers have learnt since, so it is judged again.
Homes::Done Homes::claim(const schema::HomeReportRequest& request, schema::HomeReportReply& reply) {
  Result<bool> has_backups = false;
  if (core_.has_foreign_backups && request.blank() && request.homes_size() == 1)
    has_backups = co_await core_.has_foreign_backups(volumes::home_key(request.homes(0)));

  const state::Snapshot snapshot = core_.store.snapshot();
  const auto alloc = volumes::find_alloc(snapshot, request.claimant());
  if (!alloc || alloc->terminal()) {
    reply.set_waiting_for(kStopOfTheAlloc);
    co_return Outcome<>();
  }
  if (alloc->node_id().text() != request.node_id() || request.homes_size() != 1 ||
      volumes::home_key(request.homes(0)) != volumes::key_of({alloc->ns(), alloc->job_id(), alloc->name()})) {
    co_return endpoint::bad_request("a node can claim only the home of one of its own allocations");
  }

  if (core_.loop.now() < claims_from_) {
    reply.set_waiting_for("the nodes to report their data after a restore");
    co_return Outcome<>();
  }
  if (!volumes::data_set(snapshot, *alloc).allows(volumes::DataAction::kRun)) {
    reply.set_waiting_for("the end of a failover");
    co_return Outcome<>();
  }

  if (!has_backups.ok()) co_return has_backups.error().wrap("the target may have backups of its data");

  const scheduler::HomeRule rule = rule_of(snapshot, *alloc);
  if (is_misplaced(rule, *alloc) || has_lost_its_disk(snapshot, *alloc, request.homes(0).copies(0))) {
    reply.set_waiting_for("another placement, since newer data of this instance is elsewhere");
    co_return co_await send_home(alloc->id());
  }

  std::vector<schema::Home> homes{volumes::find_home(snapshot, *alloc).value_or(record_for(request.homes(0), "none"))};
  if (rule.same_content && content_differs(homes[0], request)) {
    homes[0].add_differing_nodes(request.node_id());
    STEPPE_CO_TRY_VOID(co_await store(snapshot, homes));
    reply.set_waiting_for("another placement, since this node has other files at the instance's host paths");
    co_return co_await send_home(alloc->id());
  }

  if (mark_missing_data(homes[0], request)) reply.set_waiting_for("its data, which this node no longer has");
  else grant_claim(snapshot, homes[0], *alloc, request);
  if (*has_backups && !volumes::find_home(snapshot, *alloc)) {
    await_restore(homes[0]);
    reply.set_waiting_for("its data, of which the target has backups");
  }

  std::ranges::move(volumes::imports_taken_by(snapshot, homes[0]), std::back_inserter(homes));
  STEPPE_CO_TRY_VOID(co_await store(snapshot, homes));
  *reply.add_homes() = record_for(homes[0], request.node_id());
  co_return Outcome<>();
}

Homes::Done Homes::watch(const schema::HomeWatchRequest& request, const Call& call, schema::HomeWatchReply& reply) {
  STEPPE_CO_TRY(const std::set<std::string> recorded, check_records(request.homes()));

  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    const auto changes = [&](const schema::Home& record) { return report_would_change(snapshot, node, record); };
    std::vector<schema::Home> records(request.homes().begin(), request.homes().end());
    reply.set_differs(std::ranges::any_of(records, changes) ||
                      adopt_arrived_homes(snapshot, request.node_id(), records));
    if (reply.differs()) return snapshot.index();

    for (const uint32_t position : request.deleted()) {
      if (position >= recorded.size()) return endpoint::bad_request("a deleted record is not among the homes");
      const schema::Home& record = request.homes(static_cast<int>(position));
      if (!instance_exists(snapshot, record)) reply.add_ended(position);
      keys.push_back(state::WatchKey::job(record.namespace_(), record.job_id()));
    }
    if (!reply.ended().empty()) {
      keys.clear();
      return snapshot.index();
    }

    for (const std::string& key : recorded) {
      keys.push_back(state::WatchKey::item(tables::kHomes, key));

      // Which copy is the home can depend on whose allocation ends first.
      const auto home = tables::kHomes.find(snapshot, key);
      if (!home || home->copies(0).node_id() == request.node_id()) continue;
      if (const auto later = volumes::find_alloc(snapshot, home->copies(0).alloc_id()))
        keys.push_back(state::WatchKey::row(state::Table::kAllocs, later->id()));
    }
    return snapshot.index();
  };
  const schema::QueryOptions options = until_answered(request.query());
  co_return co_await answer(core_, options, call, reply.mutable_meta(), look);
}

Homes::Done Homes::predecessors(const schema::PredecessorRequest& request, const Call& call,
                                schema::PredecessorReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("alloc", request.successor()));

  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    const auto alloc = snapshot.alloc(AllocId(id));
    const Kinship kinship = request.by_name() ? Kinship::kByName : Kinship::kReplaced;

    if (!alloc || alloc->node_id() != node.id() || alloc->terminal()) {
      reply.set_waiting_for(kStopOfTheAlloc);
      keys = {state::WatchKey::row(state::Table::kAllocs, id)};
    } else if (const auto before = running_predecessor(snapshot, *alloc, kinship)) {
      reply.set_waiting_for(std::format("the previous allocation {} on node {} to stop", before->id().short_text(),
                                        snapshot.node(before->node_id())->name()));
      keys = {state::WatchKey::row(state::Table::kAllocs, before->id()),
              state::WatchKey::row(state::Table::kNodes, before->node_id())};
    } else if (request.by_name() &&
               (visits_replaced_data(snapshot, *alloc) || visits_abandoned_data(snapshot, *alloc))) {
      reply.set_waiting_for("the end of a failover or restore");
      keys = {state::WatchKey::item(tables::kStandbys, ""), state::WatchKey::row(state::Table::kAllocs, id)};
    } else {
      reply.clear_waiting_for();
      if (request.by_name()) add_disk_source(snapshot, *alloc, reply);
    }

    if (reply.waiting_for() != request.waiting_for()) keys.clear();
    return snapshot.index();
  };
  const schema::QueryOptions options = until_answered(request.query());
  STEPPE_CO_TRY_VOID(co_await answer(core_, options, call, reply.mutable_meta(), look));
  if (reply.waiting_for().empty() && waits_at_former_home(core_.store.snapshot(), AllocId(id)))
    co_return co_await send_home(AllocId(id));
  co_return Outcome<>();
}

}  // namespace steppe::server
