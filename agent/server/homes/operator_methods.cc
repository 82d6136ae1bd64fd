// The methods of Homes that the HTTP API has.
#include <algorithm>
#include <ranges>

#include "agent/endpoint/data_rights.h"
#include "agent/model/alloc_status.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/home_rule.h"
#include "agent/server/core/query.h"
#include "agent/server/homes/drain_warnings.h"
#include "agent/server/homes/held_data.h"
#include "agent/server/homes/home_changes.h"
#include "agent/server/homes/homes.h"
#include "agent/server/nodes/node_harms.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/rows.h"
#include "agent/volumes/sets/data_set.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

std::string tie_of(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  const schema::Job job = view ? view->decode() : schema::Job();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  if (group == nullptr || volumes::home_copy(snapshot, home) == nullptr) return "";
  if (std::cmp_greater_equal(model::alloc_index(home.name()).value_or(0), std::max<int64_t>(group->count(), 1)))
    return "";

  model::ConstraintChecker checker;
  const scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, job, *group, home.name());
  if (rule.node_id.empty() || !rule.writer.empty()) return "";
  if (rule.same_content) return volumes::kTieSameContent;
  return rule.binding ? volumes::kTieWaits : volumes::kTiePrefers;
}

void show_home(const state::Snapshot& snapshot, const schema::Home& home, schema::HomeListReply& reply) {
  schema::Home& shown = *reply.add_homes();
  shown = home;
  shown.set_tie(tie_of(snapshot, home));
  shown.set_lost(volumes::has_lost_data(snapshot, home));
  for (schema::HomeCopy& copy : *shown.mutable_copies()) {
    // A digest would let a reader guess a short secret in the file.
    for (schema::HomeData& data : *copy.mutable_data()) data.clear_digest();

    if (!volumes::find_node(snapshot, copy.node_id())) copy.set_status("removed");
    else if (copy.released() && !copy.moved_to().empty()) copy.set_status("moved");
    else if (copy.released()) copy.set_status("released");
    else copy.set_status(&copy == &shown.copies(0) ? "home" : "outdated");
  }
}

// Returns the allocations of services and batch jobs that use another copy than the home's.
std::vector<AllocId> users_of_other_copies(const state::Snapshot& snapshot, const schema::Home& home) {
  const volumes::DataSet set = volumes::data_set(snapshot, volumes::home_key(home));
  std::vector<AllocId> users;
  for (const schema::HomeCopy& copy : home.copies() | std::views::drop(1)) {
    if (const Result<AllocId> writer = AllocId::parse(copy.alloc_id()); writer.ok()) users.push_back(*writer);

    const auto is_outdated = [&](const schema::HomeData& data) {
      return !volumes::node_with_newer_copy(snapshot, home.namespace_(), copy.node_id(), data).empty();
    };
    if (std::ranges::none_of(copy.data(), is_outdated)) continue;

    for (const state::AllocView& alloc : volumes::visitors_of(snapshot, set, copy.node_id(), volumes::Access::kAny)) {
      const state::JobType type = alloc.job().type();
      if (type == state::JobType::kService || type == state::JobType::kBatch) users.push_back(alloc.id());
    }
  }
  return users;
}

}  // namespace

Homes::Done Homes::list_of_job(const schema::HomeListRequest& request, const Call& call, schema::HomeListReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_homes();
    for (const schema::Home& home : volumes::homes_named(snapshot, call.space(), request.job_id()).homes)
      show_home(snapshot, home, reply);

    keys = {state::WatchKey::item(tables::kHomes, "")};
    return snapshot.item_index(tables::kHomes);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

Homes::Done Homes::list_of_node(const schema::HomeListRequest& request, const Call& call,
                                schema::HomeListReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  const auto may_read = [&](std::string_view space) {
    return endpoint::data_lacks(call.identity(), endpoint::DataUse::kList, {.space = std::string(space)}).empty();
  };

  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    const auto node = snapshot.node(NodeId(id));
    if (!node) return endpoint::not_found("node");

    reply.clear_homes();
    reply.clear_data_warnings();
    reply.clear_downtime_warnings();
    std::vector<schema::Home> homes = volumes::homes_on(snapshot, id.text());
    std::erase_if(homes, [&](const schema::Home& home) { return !may_read(home.namespace_()); });
    for (const schema::Home& home : homes) show_home(snapshot, home, reply);
    add_drain_warnings(snapshot, *node, may_read, reply);
    set_held_data(snapshot, homes, id.text(), reply);

    const schema::Harms harms = harms_of_removal(snapshot, NodeId(id), &call.identity());
    reply.mutable_removal_harms()->Assign(harms.begin(), harms.end());

    keys = {state::WatchKey::item(tables::kHomes, "")};
    return snapshot.item_index(tables::kHomes);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

Homes::Done Homes::change(const schema::HomeChangeRequest& request, const Call& call, schema::HomeListReply& reply) {
  STEPPE_CO_TRY_VOID(
      endpoint::authorise_data(call.identity(), endpoint::DataUse::kManage, {.space = std::string(call.space())}));
  state::Snapshot snapshot = core_.store.snapshot();
  Result<std::vector<schema::Home>> homes = std::vector<schema::Home>();
  const auto choose = [&](const state::Snapshot& latest) -> Outcome<DataDuty::Writes> {
    snapshot = latest;
    homes = owners_choice(snapshot, call.space(), request);
    if (!homes.ok()) return endpoint::bad_request(homes.error().message());

    DataDuty::Writes writes;
    for (const schema::Home& home : *homes) std::ranges::move(writes_for(snapshot, home), std::back_inserter(writes));
    return writes;
  };
  STEPPE_CO_TRY_VOID(co_await core_.data.begin(choose, call.deadline()));
  core_.log.info("the owner has decided about a job's data",
                 {{"job", request.job_id()}, {"action", request.action()}, {"node", request.node()}});

  for (const schema::Home& home : *homes) {
    show_home(snapshot, home, reply);
    if (request.action() != "keep") continue;

    const std::vector<AllocId> elsewhere = users_of_other_copies(core_.store.snapshot(), home);
    for (const AllocId& id : elsewhere) STEPPE_CO_TRY_VOID(co_await send_home(id));
  }
  co_return Outcome<>();
}

}  // namespace steppe::server
