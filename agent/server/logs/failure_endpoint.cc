#include "agent/server/logs/failure_endpoint.h"

#include <algorithm>
#include <map>

#include "agent/logs/source.h"
#include "agent/schema/logs.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/logs/failure_output.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr size_t kMostStoredPerTrim = 200, kLongestTaskName = 128;
constexpr int kMostFailuresListed = 100;

std::string failure_key(const schema::TaskFailure& failure) { return failure.alloc_id() + "/" + failure.task(); }

// Newest first, without their output.
std::vector<schema::TaskFailure> stored_failures(const state::Snapshot& snapshot, std::string_view alloc_prefix) {
  std::vector<schema::TaskFailure> out = tables::kTaskFailures.list(snapshot, alloc_prefix);
  std::ranges::sort(out, std::greater(), &schema::TaskFailure::stored_at);
  return out;
}

ItemBatch erase_surplus(const state::Snapshot& snapshot, WallTime now) {
  ItemBatch batch;

  std::map<std::string, size_t> of_job;
  size_t kept = 0;
  for (const schema::TaskFailure& failure : stored_failures(snapshot, "")) {
    const std::string& job = failure.parent_id().empty() ? failure.job_id() : failure.parent_id();
    const size_t rank = ++of_job[failure.space() + "/" + job];
    const bool fresh = now - WallTime{failure.stored_at()} < FailureEndpoint::kLifetime;
    if (fresh && rank <= FailureEndpoint::kMostOfJob && kept < FailureEndpoint::kMostOfCluster) {
      ++kept;
      continue;
    }

    batch.erase(tables::kTaskFailures, failure_key(failure));
  }
  return batch;
}

// Without the output. Whose failure it is comes from the state, not from the node.
endpoint::Outcome<schema::TaskFailure> describe_failure(const state::Snapshot& snapshot,
                                                        const schema::TaskFailureReport& request) {
  const schema::TaskFailure& sent = request.failure();
  STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
  STEPPE_TRY(const AllocId id, AllocId::parse(sent.alloc_id()));
  const auto alloc = snapshot.alloc(id);
  if (!alloc || alloc->node_id() != node.id()) return endpoint::not_found("allocation");
  if (sent.task().size() > kLongestTaskName) return endpoint::bad_request("the task's name is too long");

  schema::TaskFailure out;
  out.set_space(std::string(alloc->ns()));
  out.set_job_id(std::string(alloc->job_id()));
  out.set_parent_id(alloc->job().decode().parent_id());
  out.set_alloc_id(id.text());
  out.set_task(sent.task());
  out.set_node_name(std::string(node.name()));
  out.set_time(sent.time());
  out.set_reason(logs::failure_excerpt(sent.reason()));
  return out;
}

}  // namespace

void FailureEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kLogsReportFailure>(&FailureEndpoint::report);
  methods.add<endpoint::Method::kLogsFailures>(&FailureEndpoint::list);
}

FailureEndpoint::Done FailureEndpoint::report(const schema::TaskFailureReport& request, const endpoint::Call&,
                                              schema::GenericReply& reply) {
  STEPPE_CO_TRY(schema::TaskFailure failure, describe_failure(core_.store.snapshot(), request));
  const auto known = failure_output(core_, core_.store.snapshot(), failure.alloc_id(), failure.task());
  if (known && known->at.unix_ns == failure.time()) co_return endpoint::Outcome<>();

  core_.duties.wake(Duty::kTaskFailures);
  if (++stored_since_trim_ > kMostStoredPerTrim) co_return endpoint::too_many("too many tasks are failing at once");

  failure.set_stored_at(core_.loop.wall().unix_ns);
  std::string shown = failure.SerializeAsString();
  failure.set_standard_output(logs::failure_excerpt(request.failure().standard_output()));
  failure.set_standard_error(logs::failure_excerpt(request.failure().standard_error()));

  STEPPE_CO_TRY(schema::ItemWrite sealed_row, core_.keyring->seal_item(tables::kTaskFailures, failure_key(failure),
                                                                       std::move(shown), failure.SerializeAsString()));
  co_return co_await ItemBatch().add(std::move(sealed_row)).commit(core_, *reply.mutable_meta());
}

FailureEndpoint::Done FailureEndpoint::list(const schema::TaskFailureListRequest& request, const endpoint::Call& call,
                                            schema::TaskFailureListReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  reply.mutable_meta()->set_index(std::max<uint64_t>(1, snapshot.item_index(tables::kTaskFailures)));

  for (schema::TaskFailure& failure : stored_failures(snapshot, request.alloc_id())) {
    const std::string& job = request.job_id();
    if (call.space() == "*" ? !call.allows(failure.space()) : call.space() != failure.space()) continue;
    if (!job.empty() && job != failure.job_id() && job != failure.parent_id()) continue;

    const auto output = failure_output(core_, snapshot, failure.alloc_id(), failure.task());
    if (!output)
      co_return Error(Code::kUnavailable, "this server lacks the key that decrypts the output of failed tasks");
    failure.set_standard_output(output->standard_output);
    failure.set_standard_error(output->standard_error);

    *reply.add_failures() = std::move(failure);
    if (reply.failures_size() == kMostFailuresListed) break;
  }
  co_return endpoint::Outcome<>();
}

FailureEndpoint::Done FailureEndpoint::trim(DutyPass&) {
  stored_since_trim_ = 0;
  ItemBatch batch = erase_surplus(core_.store.snapshot(), core_.loop.wall());
  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return endpoint::Outcome<>();
}

io::Task<void> FailureEndpoint::run(std::stop_token stop) {
  return core_.duties.run(Duty::kTaskFailures, std::bind_front(&FailureEndpoint::trim, this), std::move(stop));
}

}  // namespace steppe::server
