#include "agent/server/standby/standbys.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/standby/failover.h"
#include "agent/server/standby/failover_preview.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/data_loss.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::bad_request;
using endpoint::Outcome;

bool is_named_by(const volumes::DataSet& set, const std::string& word) {
  schema::Home first;
  first.set_job_id(set.instance.job_id());
  first.set_task_group(set.instance.task_group());
  first.set_name(set.instance.name());

  const auto is_meant = [&](const schema::Home& home) { return volumes::is_named_instance(home, word); };
  return !set.whole_jobs.empty() || is_meant(first) || std::ranges::any_of(set.homes, is_meant);
}

void name_gained_volumes(const state::Snapshot& snapshot, const volumes::DataSet& set, schema::MomentManifest& moment) {
  const schema::MomentRequest wanted = volumes::copy_request(snapshot, set);
  for (const schema::MomentVolume& volume : wanted.volumes()) {
    const auto is_it = [&](const auto& part) { return volumes::is_same_data(part.data(), volume.data()); };
    if (std::ranges::any_of(moment.volumes(), is_it) || std::ranges::any_of(moment.left_out(), is_it)) continue;

    schema::LeftOutVolume& part = *moment.add_left_out();
    part.mutable_data()->set_kind(volume.data().kind());
    part.mutable_data()->set_name(volume.data().name());
    part.set_error("the copy was made without it");
  }
}

schema::Standby shown_standby(const state::Snapshot& snapshot, const volumes::DataSet& set, WallTime now) {
  schema::Standby shown = set.standby;
  *shown.mutable_instance() = set.instance;
  if (volumes::has_partial_copy(snapshot, set)) name_gained_volumes(snapshot, set, *shown.mutable_moment());
  shown.set_set_name(set.name);
  shown.set_state(std::string(name_of(set.state)));
  if (const auto loss = volumes::data_loss(snapshot, set, now).by_failover) shown.set_loss(loss->count());
  if (const Duration interval = volumes::copy_interval(set); interval != set.policy.interval)
    shown.set_stretched_interval(interval.count());
  return shown;
}

std::string describe_request(const schema::StandbyChangeRequest& request) {
  return std::format("{}{}{}", request.job_id(), request.instance().empty() ? "" : ", instance ", request.instance());
}

// A set's row may be under the name of another job that shares a volume with this one.
std::vector<schema::Standby> standbys_of_job(const state::Snapshot& snapshot, std::string_view space,
                                             std::string_view job) {
  std::vector<schema::Standby> rows = tables::kStandbys.list(snapshot, volumes::key_of({space, job, ""}));
  for (const volumes::DataSet& set : volumes::data_sets(snapshot, volumes::homes_named(snapshot, space, job).homes)) {
    if (set.instance.job_id() != job && set.standby.has_instance()) rows.push_back(set.standby);
  }
  return rows;
}

// Returns the set as if the generation with this id were its standby copy.
Outcome<std::vector<volumes::DataSet>> choose_generation(const state::Snapshot& snapshot, std::string_view space,
                                                         const schema::StandbyChangeRequest& request) {
  std::vector<volumes::DataSet> chosen;
  for (const schema::Standby& row : standbys_of_job(snapshot, space, request.job_id())) {
    for (const schema::Generation& kept : row.generations()) {
      if (!kept.moment().id().starts_with(request.choice().generation())) continue;
      volumes::DataSet& set = chosen.emplace_back(volumes::data_set(snapshot, volumes::instance_key(row.instance())));
      set.instance = row.instance();
      set.standby.set_node_id(kept.node_id());
      set.standby.set_node_name(kept.node_name());
      set.standby.set_copied_at(kept.moment().taken_at());
      *set.standby.mutable_moment() = kept.moment();
    }
  }
  if (chosen.size() == 1) return chosen;
  return bad_request(std::format("\"{}\" names {} of the job's kept generations: {} shows them",
                                 request.choice().generation(), chosen.empty() ? "none" : "several",
                                 CommandLine("job home list").in(space).operand(request.job_id()).quoted()));
}

// Without -instance only a job's single copy is meant, or those whose home cannot be copied now.
Outcome<std::vector<volumes::DataSet>> choose_for_failover(const state::Snapshot& snapshot, std::string_view space,
                                                           const schema::StandbyChangeRequest& request) {
  if (!snapshot.job(space, request.job_id()) && volumes::homes_named(snapshot, space, request.job_id()).homes.empty())
    return endpoint::not_found("job");
  if (!request.choice().generation().empty()) return choose_generation(snapshot, space, request);

  std::vector<volumes::DataSet> chosen;
  for (const schema::Standby& row : standbys_of_job(snapshot, space, request.job_id())) {
    volumes::DataSet set = volumes::data_set(snapshot, volumes::instance_key(row.instance()));
    if (row.has_moment() && set.instance.name() == row.instance().name() && is_named_by(set, request.instance()))
      chosen.push_back(std::move(set));
  }
  if (chosen.empty()) {
    return bad_request(std::format("{} has no standby copy: {} says why, and {} uses a backup",
                                   describe_request(request),
                                   CommandLine("job home list").in(space).operand(request.job_id()).quoted(),
                                   CommandLine("backup restore").in(space).operand(request.job_id()).quoted()));
  }

  if (chosen.size() > 1) std::erase_if(chosen, [](const auto& set) { return set.allows(volumes::DataAction::kCopy); });
  if (chosen.empty())
    return bad_request(std::format("all homes of {} are sound: name one instance", describe_request(request)));

  return chosen;
}

Outcome<> authorise_failover(const state::Snapshot& snapshot, const endpoint::Call& call,
                             const schema::Standby& standby) {
  const endpoint::DataPiece copy{
      .space = std::string(call.space()),
      .of_former_namespace = predates_namespace(snapshot, call.space(), standby.copied_at())};
  STEPPE_TRY_VOID(endpoint::authorise_data(call.identity(), endpoint::DataUse::kRead, copy));
  return authorise_installation(snapshot, call.identity(), call.space(), standby.moment(), standby.node_id());
}

Outcome<schema::Failover> plan_failover(const state::Snapshot& snapshot, const volumes::DataSet& set,
                                        const schema::StandbyChangeRequest& request) {
  if (!set.allows(volumes::DataAction::kFailOver)) return bad_request(std::format("{}: {}", set.name, set.cause));
  if (const Result<> current = state::check_floor(snapshot, set.standby.node_id()); !current.ok())
    return bad_request(std::format("{}: {}", set.name, current.error().message()));
  if (!volumes::has_usable_copy(snapshot, set)) {
    return bad_request(
        std::format("the copy of {} is on node {}, which is down or removed", set.name, set.standby.node_name()));
  }

  schema::Failover failover;
  failover.set_node_id(set.standby.node_id());
  failover.set_copied_at(set.standby.copied_at());
  failover.set_replace(request.replace() || holds_only_released_data(snapshot, set));
  if (!set.standby.moment().left_out().empty()) failover.mutable_choice()->set_partial(true);
  if (request.choice().damaged()) failover.mutable_choice()->set_damaged(true);
  if (!request.choice().generation().empty()) failover.mutable_choice()->set_generation(set.standby.moment().id());
  return failover;
}

}  // namespace

std::vector<schema::ItemWrite> request_copies(const state::Snapshot& snapshot, std::string_view space,
                                              std::string_view job_id) {
  std::vector<schema::ItemWrite> writes;
  for (schema::Standby& row : standbys_of_job(snapshot, space, job_id)) {
    const std::string key = volumes::instance_key(row.instance());
    row.set_requests(row.requests() + 1);
    writes.push_back(tables::kStandbys.put(key, row, tables::kStandbys.row_index(snapshot, key)));
  }
  return writes;
}

void Standbys::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kStandbyList>(&Standbys::list);
  methods.add<kStandbyRefresh>(&Standbys::refresh);
  methods.add<kStandbyFailOver>(&Standbys::fail_over);
  methods.add<kStandbyLease>(&Standbys::renew_lease);
}

Standbys::Done Standbys::list(const schema::StandbyListRequest& request, const Call& call,
                              schema::StandbyReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_standbys();
    for (const schema::Standby& row : standbys_of_job(snapshot, call.space(), request.job_id())) {
      const volumes::DataSet set = volumes::data_set(snapshot, volumes::instance_key(row.instance()));
      const bool is_of_set = set.instance.name() == row.instance().name();
      *reply.add_standbys() = is_of_set ? shown_standby(snapshot, set, core_.loop.wall()) : row;
    }
    keys = {state::WatchKey::item(tables::kStandbys, "")};
    return snapshot.item_index(tables::kStandbys);
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

Standbys::Done Standbys::refresh(const schema::StandbyChangeRequest& request, const Call& call,
                                 schema::StandbyReply& reply) {
  STEPPE_CO_TRY_VOID(
      endpoint::authorise_data(call.identity(), endpoint::DataUse::kManage, {.space = std::string(call.space())}));
  const state::Snapshot snapshot = core_.store.snapshot();
  bool has_home = false;
  for (const auto& set :
       volumes::data_sets(snapshot, volumes::homes_named(snapshot, call.space(), request.job_id()).homes)) {
    if (!is_named_by(set, request.instance())) continue;
    has_home = true;
    if (!plan_standby(snapshot, set.key()).wanted) continue;

    const StandbyLink link{context_, set.instance, "", call.deadline().stop};
    schema::Standby& requested = *reply.add_standbys();
    STEPPE_CO_TRY_VOID(co_await link.change_row([&](schema::Standby& row) {
      row.set_requests(row.requests() + 1);
      requested = row;
    }));
  }

  if (!has_home) co_return bad_request(std::format("no node has data of {}", describe_request(request)));
  if (reply.standbys().empty()) {
    co_return bad_request(
        std::format("{} gets no standby copies: add meta {{ {} = \"on\" }} to its job. Without that, there are "
                    "none of edge nodes, system jobs and unchanged host paths, or where the cluster's setting is off",
                    describe_request(request), job_settings::kStandby.key));
  }
  co_return Outcome<>();
}

Standbys::Done Standbys::fail_over(const schema::StandbyChangeRequest& request, const Call& call,
                                   schema::StandbyReply& reply) {
  const auto make = [&](const state::Snapshot& snapshot) -> Outcome<DataDuty::Writes> {
    STEPPE_TRY(const std::vector<volumes::DataSet> chosen, choose_for_failover(snapshot, call.space(), request));
    reply.Clear();

    DataDuty::Writes all;
    for (const volumes::DataSet& set : chosen) {
      STEPPE_TRY_VOID(authorise_failover(snapshot, call, set.standby));
      STEPPE_TRY(const schema::Failover failover, plan_failover(snapshot, set, request));
      STEPPE_TRY(auto writes, begin_failover(snapshot, set.instance, failover, core_.rng, core_.loop.wall()));
      std::ranges::move(writes, std::back_inserter(all));
      preview_failover(snapshot, set, failover, core_.loop.wall(), reply);

      // The row's fault may be a few seconds old, and the command tells by it whether the home is sound.
      schema::Standby& shown = *reply.add_standbys() = shown_standby(snapshot, set, core_.loop.wall());
      if (!set.allows(volumes::DataAction::kCopy)) shown.set_fault(volumes::standby_fault::kSourceUnfit);
    }
    if (!request.confirmed().empty() && request.confirmed() != reply.plan_id())
      return endpoint::Failure(409, Code::kExists, "The plan has changed since it was shown. Nothing was started.");
    return request.dry_run() ? DataDuty::Writes() : all;
  };
  STEPPE_CO_TRY_VOID(co_await core_.data.begin(make, call.deadline()));
  if (request.dry_run()) co_return Outcome<>();

  for (schema::Standby& standby : *reply.mutable_standbys()) {
    const std::string key = volumes::instance_key(standby.instance());
    *standby.mutable_failover() = tables::kStandbys.find_or_new(core_.store.snapshot(), key).row.failover();
  }
  core_.log.info("the owner has begun a failover", {{"job", request.job_id()}});
  co_return Outcome<>();
}

// led() confirms afterwards that this server still leads.
Standbys::Done Standbys::renew_lease(const schema::FailoverLeaseRequest& request, const Call& call,
                                     schema::GenericReply&) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
  const auto alloc = volumes::find_alloc(snapshot, request.alloc_id());
  if (!alloc || alloc->node_id() != node.id()) co_return endpoint::not_found("alloc");

  const volumes::DataSet set = volumes::data_set(snapshot, *alloc);
  if (set.policy.overlaps && request.shuts_down()) {
    const Result<> waits = planner_.note_shutdown(snapshot, set, *alloc);
    if (!waits.ok()) co_return bad_request(waits.error().message());
    co_return Outcome<>();
  }

  const Result<> renewed = planner_.renew_lease(snapshot, set, *alloc);
  if (!renewed.ok()) co_return bad_request(renewed.error().message());
  if (!set.standby.has_instance() || set.node_id() != request.node_id()) co_return Outcome<>();

  // Servers that cannot store this, as with a full disk, must not end the task.
  const StandbyLink link{context_, set.instance, "", call.deadline().stop};
  const Outcome<> noted = co_await link.change_row([&](schema::Standby& row) {
    volumes::note_renewal(set, core_.loop.wall(), row);
    row.set_shut_down(request.shuts_down());
  });
  co_return request.shuts_down() ? noted : Outcome<>();
}

}  // namespace steppe::server
