#include "agent/server/standby/standbys.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/settings/job_settings.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/standby/failover.h"
#include "agent/server/volumes/data_pieces.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/together_homes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::bad_request;
using endpoint::Outcome;

bool is_named_by(const schema::InstanceName& instance, const std::string& word) {
  return word.empty() || word == instance.task_group() || word == instance.name() ||
         instance.job_id() + "." + word == instance.name();
}

std::string describe_request(const schema::StandbyChangeRequest& request) {
  return std::format("job {}{}{}", request.job_id(), request.instance().empty() ? "" : ", instance ",
                     request.instance());
}

std::vector<schema::Standby> standbys_of_job(const state::Snapshot& snapshot, std::string_view space,
                                             std::string_view job) {
  return tables::kStandbys.list(snapshot, volumes::key_of({space, job, ""}));
}

// Without -instance only a job's single copy is meant, or those whose home cannot be copied now.
Outcome<std::vector<schema::Standby>> choose_for_failover(const state::Snapshot& snapshot, std::string_view space,
                                                          const schema::StandbyChangeRequest& request) {
  if (!snapshot.job(space, request.job_id())) return endpoint::not_found("job");
  std::vector<schema::Standby> chosen = standbys_of_job(snapshot, space, request.job_id());
  const bool as_one = volumes::keeps_groups_together(snapshot, space, request.job_id());
  std::erase_if(chosen, [&](const schema::Standby& standby) {
    const std::string key = volumes::instance_key(standby.instance());
    return !standby.has_moment() ||
           (as_one ? volumes::standby_key(snapshot, key) != key : !is_named_by(standby.instance(), request.instance()));
  });
  if (chosen.empty()) {
    return bad_request(std::format("{} has no standby copy: {} says why, and {} uses a backup",
                                   describe_request(request),
                                   CommandLine("job home list").in(space).operand(request.job_id()).quoted(),
                                   CommandLine("backup restore").in(space).operand(request.job_id()).quoted()));
  }

  if (chosen.size() > 1) {
    std::erase_if(chosen, [&](const schema::Standby& standby) {
      return plan_standby(snapshot, volumes::instance_key(standby.instance()), standby).unfit.empty();
    });
  }
  if (chosen.empty())
    return bad_request(
        std::format("all homes of {} are sound: name one by -instance 'GROUP[INDEX]'", describe_request(request)));

  for (const schema::Standby& standby : chosen) {
    if (volumes::usable_standby(snapshot, volumes::instance_key(standby.instance()))) continue;
    return bad_request(std::format("the copy of {} is on node {}, which is down or removed", standby.instance().name(),
                                   standby.node_name()));
  }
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

}  // namespace

void Standbys::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kStandbyList>(&Standbys::list);
  methods.add<kStandbyRefresh>(&Standbys::refresh);
  methods.add<kStandbyFailOver>(&Standbys::fail_over);
  methods.add<kStandbyLease>(&Standbys::renew_lease);
}

void Standbys::lead() { core_.duties.start(Duty::kStandby, std::bind_front(&StandbyDuty::pass, &duty_)); }

Standbys::Done Standbys::list(const schema::StandbyListRequest& request, const Call& call,
                              schema::StandbyReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    reply.clear_standbys();
    for (schema::Standby& standby : standbys_of_job(snapshot, call.space(), request.job_id()))
      *reply.add_standbys() = std::move(standby);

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
  const bool as_one = volumes::keeps_groups_together(snapshot, call.space(), request.job_id());
  bool has_home = false;
  for (const schema::Home& home : volumes::homes_of_job(snapshot, call.space(), request.job_id())) {
    const StandbyLink link{context_, volumes::instance_of(home), "", call.deadline().stop};
    if (!as_one && !is_named_by(link.instance, request.instance())) continue;

    has_home = true;
    const std::string key = volumes::home_key(home);
    if (!plan_standby(snapshot, key, tables::kStandbys.find_or_new(snapshot, key).row).wanted) continue;

    schema::Standby& requested = *reply.add_standbys();
    STEPPE_CO_TRY_VOID(co_await link.change_row([&](schema::Standby& row) {
      row.set_requests(row.requests() + 1);
      requested = row;
    }));
  }

  if (!has_home) co_return bad_request(std::format("no node has data of {}", describe_request(request)));
  if (reply.standbys().empty()) {
    co_return bad_request(
        std::format("{} gets no standby copies: add meta {{ {} = \"on\" }} to it. Without that, only "
                    "named and dynamic volumes get them, where the cluster's setting is on",
                    describe_request(request), job_settings::kStandby.key));
  }
  co_return Outcome<>();
}

Standbys::Done Standbys::fail_over(const schema::StandbyChangeRequest& request, const Call& call,
                                   schema::StandbyReply& reply) {
  // Each further round follows a commit of the duty.
  while (true) {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const std::vector<schema::Standby> chosen, choose_for_failover(snapshot, call.space(), request));

    reply.clear_standbys();
    std::vector<schema::ItemWrite> writes;
    for (const schema::Standby& standby : chosen) {
      STEPPE_CO_TRY_VOID(authorise_failover(snapshot, call, standby));
      schema::Failover failover;
      failover.set_node_id(standby.node_id());
      const auto home = tables::kHomes.find(snapshot, volumes::instance_key(standby.instance()));
      failover.set_replace(request.replace() || (home && holds_only_released_data(snapshot, *home, standby)));
      STEPPE_CO_TRY(schema::ItemWrite write, begin_failover(snapshot, standby.instance(), failover, core_.rng));

      // The row's fault may be a few seconds old, and the command tells by it whether the home is sound.
      schema::Standby& shown = *reply.add_standbys() = standby;
      if (!plan_standby(snapshot, volumes::instance_key(standby.instance()), standby).unfit.empty())
        shown.set_fault(volumes::standby_fault::kSourceUnfit);
      writes.push_back(std::move(write));
    }
    if (request.dry_run()) co_return Outcome<>();

    const Outcome<uint64_t> written = co_await context_.commit(std::move(writes));
    if (!written.ok() && written.error().code() == Code::kExists) continue;
    if (!written.ok()) co_return written.error();

    for (schema::Standby& standby : *reply.mutable_standbys()) {
      const std::string key = volumes::instance_key(standby.instance());
      *standby.mutable_failover() = tables::kStandbys.find_or_new(core_.store.snapshot(), key).row.failover();
    }
    core_.log.info("the owner has begun a failover", {{"job", request.job_id()}});
    co_return Outcome<>();
  }
}

// led() confirms afterwards that this server still leads.
Standbys::Done Standbys::renew_lease(const schema::FailoverLeaseRequest& request, const Call&, schema::GenericReply&) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
  const auto alloc = volumes::find_alloc(snapshot, request.alloc_id());
  if (!alloc || alloc->node_id() != node.id()) co_return endpoint::not_found("alloc");

  const Result<> renewed = duty_.renew_lease(snapshot, *alloc);
  co_return renewed.ok() ? Outcome<>() : bad_request(renewed.error().message());
}

}  // namespace steppe::server
