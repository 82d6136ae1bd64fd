#include "agent/server/fleets/release_endpoint.h"

#include "agent/schema/plan.pb.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/fleets/device_status.h"
#include "agent/server/fleets/release.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

// The duty writes the same rows.
constexpr int kReleaseTries = 5;

}  // namespace

ReleaseEndpoint::Done ReleaseEndpoint::devices(const schema::JobDevicesRequest& request, const endpoint::Call& call,
                                               schema::JobDevicesReply& reply) {
  using state::Table;
  using state::WatchKey;
  auto look = [&](const state::Snapshot& snapshot, std::vector<WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    keys = {WatchKey::whole(Table::kJobs), WatchKey::whole(Table::kAllocs), WatchKey::whole(Table::kNodes),
            WatchKey::item(tables::kJobDevices, ""), WatchKey::item(tables::kJobReleases, "")};
    const auto job = snapshot.job(call.space(), request.job_id());
    if (!job) return endpoint::not_found("job");

    *reply.mutable_devices() = describe_devices(snapshot, *job);
    return std::max({snapshot.table_index(Table::kJobs), snapshot.table_index(Table::kAllocs),
                     snapshot.table_index(Table::kNodes), snapshot.item_index(tables::kJobDevices),
                     snapshot.item_index(tables::kJobReleases)});
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

ReleaseEndpoint::Done ReleaseEndpoint::release(const schema::JobReleaseRequest& request, const endpoint::Call& call,
                                               schema::JobReleaseReply& reply) {
  std::vector<schema::Evaluation> evals;
  for (int tries = 1; evals.empty(); ++tries) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto job = snapshot.job(call.space(), request.job_id());
    if (!job) co_return endpoint::not_found("job");

    reply.Clear();
    STEPPE_CO_TRY(ItemBatch batch, plan_release(snapshot, *job, request, reply));
    endpoint::Outcome<uint64_t> done = co_await batch.commit(core_);
    if (done.ok()) evals.push_back(new_eval(core_, job->ns(), job->id(), "system", job->priority(), "job-register"));
    else if (done.error().code() != Code::kExists || tries == kReleaseTries) co_return std::move(done).error();
  }

  reply.set_eval_id(evals.front().id());
  STEPPE_CO_TRY(const state::Outcome stored, co_await store_evals(core_, std::move(evals)));
  reply.mutable_meta()->set_index(stored.index);
  co_return endpoint::Outcome<>();
}

void ReleaseEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kJobDevices>(&ReleaseEndpoint::devices);
  methods.add<endpoint::Method::kJobRelease>(&ReleaseEndpoint::release);
}

}  // namespace steppe::server
