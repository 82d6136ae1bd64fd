#include "agent/monitoring/overview/overview_endpoint.h"

#include "agent/endpoint/denial.h"
#include "agent/monitoring/overview/checklist.h"
#include "agent/monitoring/overview/job_addresses.h"
#include "agent/monitoring/overview/job_data.h"
#include "agent/monitoring/overview/job_secrets.h"
#include "agent/monitoring/overview/job_state.h"
#include "agent/monitoring/secrets/variable_readers.h"
#include "agent/schema/agent.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/core/query.h"
#include "agent/server/ingress/route_keeper.h"

namespace steppe::overview {

void OverviewEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kJobOverview>(&OverviewEndpoint::of_job);
  methods.add<endpoint::Method::kVariablesReaders>(&OverviewEndpoint::readers);
  methods.add<endpoint::Method::kChecklistGet>(&OverviewEndpoint::checklist);
  methods.add<endpoint::Method::kChecklistDismiss>(&OverviewEndpoint::dismiss);
}

OverviewEndpoint::Done OverviewEndpoint::of_job(const schema::JobSpecificRequest& request, const endpoint::Call& call,
                                                schema::JobOverviewReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto found = snapshot.job(call.space(), request.job_id());
  if (!found) co_return endpoint::not_found("job");

  const state::JobView view = *found;
  const schema::JobSubmitters submitters = submitters_.of(snapshot, view);
  const schema::IngressStatusReply routes = ingress::status_for(core_, call, view.id());
  const WallTime now = core_.loop.wall();
  const bool will_judge = core_.leader && core_.settings.suspects.after != Duration::zero();
  const Unheard unheard{core_.suspects.nodes(), will_judge && !core_.suspects.judged()};

  auto describe = [&] {
    const schema::Job job = view.decode();
    schema::JobOverviewReply out;
    describe_state(snapshot, unheard, job, out);
    describe_addresses(snapshot, job, routes, out);
    describe_job_data(snapshot, unheard, job, now, out);
    describe_secrets(snapshot, job, call.identity(), out);

    for (const state::JobVersionView& kept : snapshot.job_versions(view.ns(), view.id())) {
      const schema::Job version = kept.decode();
      schema::OverviewVersion& shown = *out.add_versions();
      shown.set_version(version.version());
      shown.set_submit_time(version.submit_time());
      shown.set_origin(origin_of(version, submitters, call.identity()));
    }
    return out;
  };

  // Its cost grows with allocations, homes and runs, which the job's size does not tell.
  reply = co_await server::run_by_size(core_, SIZE_MAX, describe);
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());
  co_return endpoint::Outcome<>();
}

OverviewEndpoint::Done OverviewEndpoint::readers(const schema::VariableReadersRequest& request,
                                                 const endpoint::Call& call, schema::VariableReadersReply& reply) {
  using enum endpoint::VariableAccess;
  const std::string& path = request.variable_path();
  if (path.empty()) co_return endpoint::bad_request("missing variable path");

  const endpoint::Identity& who = call.identity();
  const auto holds = [&](endpoint::VariableAccess access) { return who.allows_variable(access, call.space(), path); };
  if (!holds(kList) && !holds(kRead) && !holds(kWrite) && !holds(kDestroy))
    co_return endpoint::denied(who, endpoint::lack_of_variable(kRead, call.space(), path));

  const state::Snapshot snapshot = core_.store.snapshot();
  auto find = [&] { return secrets::readers_of(snapshot, call.space(), path, who); };
  reply = co_await server::run_by_size(core_, SIZE_MAX, find);
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());
  co_return endpoint::Outcome<>();
}

OverviewEndpoint::Done OverviewEndpoint::fill(schema::ChecklistReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::vector<server::MemberHealth> members = members_();
  const WallTime now = core_.loop.wall();

  auto judge = [&] { return checklist_of(snapshot, members, now); };
  reply = co_await server::run_by_size(core_, SIZE_MAX, judge);
  server::set_meta(core_, snapshot.index(), reply.mutable_meta());
  co_return endpoint::Outcome<>();
}

OverviewEndpoint::Done OverviewEndpoint::checklist(const schema::EmptyRequest&, const endpoint::Call&,
                                                   schema::ChecklistReply& reply) {
  if (!core_.leader) co_return endpoint::bad_request("the checklist needs the leader, so it cannot be read with stale");
  co_return co_await fill(reply);
}

OverviewEndpoint::Done OverviewEndpoint::dismiss(const schema::ChecklistRequest& request, const endpoint::Call&,
                                                 schema::ChecklistReply& reply) {
  Result<schema::ItemWrite> write = dismissal_write(request);
  if (!write.ok()) co_return endpoint::bad_request(write.error().message());

  STEPPE_CO_TRY_VOID(co_await server::ItemBatch().add(*std::move(write)).commit(core_));
  co_return co_await fill(reply);
}

}  // namespace steppe::overview
