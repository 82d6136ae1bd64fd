#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/model/validate.h"
#include "agent/server/core/core.h"

namespace steppe::server {

struct Registration;
// kAsGiven: the job is an earlier version, whose digests stay.
enum class Pins : uint8_t { kLookedUp, kAsGiven };

// A job that is submitted with this NomadTokenID gets a new version, although it is unchanged.
inline constexpr const char* kTryAgain = "try again";

// The Job.* methods. Lives as long as the dispatcher that it registered with.
class JobEndpoint {
 public:
  explicit JobEndpoint(Core& core) : core_(core) {}
  void add_methods(endpoint::Dispatcher& dispatcher);
  // `nodes` outlives it. Without it no tag is looked up.
  void reach_nodes_by(endpoint::Caller& nodes) { nodes_ = &nodes; }
  // Job.Register, for a caller whose rights in call.space() are checked.
  io::Task<endpoint::Outcome<>> register_job(const schema::JobRegisterRequest& request, const endpoint::Call& call,
                                             schema::JobRegisterReply& reply);
  // Dispatches a job whose child does not run on a node of the name `avoided`. The leader switches machines by it.
  io::Task<endpoint::Outcome<>> dispatch_avoiding(std::string space, std::string avoided,
                                                  const schema::JobDispatchRequest& request,
                                                  schema::JobDispatchReply& reply,
                                                  const endpoint::Identity* by = nullptr);

 private:
  template <endpoint::Method M>
  using Request = typename endpoint::Messages<M>::Request;
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;

  // job_writes.cc
  Done register_prepared(schema::Job job, const schema::JobRegisterRequest& request, Pins pins, const Call& call, schema::JobRegisterReply& reply);
  io::Task<endpoint::Outcome<Registration>> prepare_version(schema::Job& job, const schema::JobRegisterRequest& request, Pins pins, const Call& call);
  Done deregister(const schema::JobDeregisterRequest& request, const Call& call, schema::JobDeregisterReply& reply);
  Done evaluate(const schema::JobEvaluateRequest& request, const Call& call, schema::JobRegisterReply& reply);
  Done revert(const schema::JobRevertRequest& request, const Call& call, schema::JobRegisterReply& reply);
  Done stable(const schema::JobStabilityRequest& request, const Call& call, schema::JobStabilityReply& reply);
  // job_plan.cc
  Done plan(const schema::JobPlanRequest& request, const Call& call, schema::JobPlanReply& reply);
  Done validate(const schema::JobValidateRequest& request, const Call& call, schema::JobValidateReply& reply);
  Done missing_rights(const schema::JobRightsRequest& request, const Call& call, schema::JobRightsReply& reply);
  Done grant(const schema::JobRightsRequest& request, const Call& call, schema::JobRightsReply& reply);
  Done revoke_grants(const schema::JobRightsRequest& request, const Call& call, schema::JobRightsReply& reply);
  // job_reads.cc
  Done get_job(const schema::JobSpecificRequest& request, const Call& call, schema::SingleJobReply& reply);
  Done list(const schema::JobListRequest& request, const Call& call, schema::JobListReply& reply);
  Done versions(const schema::JobVersionsRequest& request, const Call& call, schema::JobVersionsReply& reply);
  Done submission(const schema::JobSubmissionRequest& request, const Call& call, schema::JobSubmissionReply& reply);
  Done allocations(const schema::JobSpecificRequest& request, const Call& call, schema::JobAllocationsReply& reply);
  Done evaluations(const schema::JobSpecificRequest& request, const Call& call, schema::JobEvaluationsReply& reply);
  Done summary(const schema::JobSpecificRequest& request, const Call& call, schema::JobSummaryReply& reply);
  Done deployments(const schema::JobSpecificRequest& request, const Call& call, schema::DeploymentListReply& reply);
  Done latest_deployment(const schema::JobSpecificRequest& request, const Call& call, schema::SingleDeploymentReply& reply);
  // job_statuses.cc
  Done statuses(const schema::JobStatusesRequest& request, const Call& call, schema::JobStatusesReply& reply);
  // job_dispatch.cc
  Done dispatch(const schema::JobDispatchRequest& request, const Call& call, schema::JobDispatchReply& reply);
  Done actions(const schema::JobSpecificRequest& request, const Call& call, schema::JobActionsReply& reply);
  // job_items.cc
  Done tag(const schema::JobTagRequest& request, const Call& call, schema::JobTagReply& reply);
  Done untag(const schema::JobTagRequest& request, const Call& call, schema::JobTagReply& reply);
  // job_scaling.cc
  Done scale(const schema::JobScaleRequest& request, const Call& call, schema::JobRegisterReply& reply);
  Done scale_status(const schema::JobSpecificRequest& request, const Call& call, schema::JobScaleStatusReply& reply);
  Done list_policies(const schema::ScalingPolicyListRequest& request, const Call& call, schema::ScalingPolicyListReply& reply);
  Done get_policy(const schema::ScalingPolicySpecificRequest& request, const Call& call, schema::SingleScalingPolicyReply& reply);

  Core& core_;
  endpoint::Caller* nodes_ = nullptr;
};

struct Admission {
  model::Verdict verdict;  // has no errors
};

// What every job passes before it is planned or registered: canonical form, region, validation, the rules against the
// version that is registered now. Changes `job`. 500 with Nomad's text when it may not be.
enum class RegisteredJob : uint8_t { kUpdated, kPurgedFirst };
endpoint::Outcome<Admission> admit_job(const Core& core, const state::Snapshot& snapshot, schema::Job* job,
                                       RegisteredJob registered = RegisteredJob::kUpdated);
// What the cluster allows a job of this node pool.
model::JobLimits job_limits(const Core& core, const state::Snapshot& snapshot, const std::string& node_pool);
// Keeps the registered counts of groups that still exist.
void preserve_counts(const std::optional<state::JobView>& existing, schema::Job* job);
// What is wrong with where the job wants to run: its namespace and its node pool.
std::vector<std::string> check_places(const state::Snapshot& snapshot, const schema::Job& job);
// What a registered job asks for in vain, as warnings.
void warn_of_waiting(const schema::Job& job, model::Verdict* verdict);
// 403 while the scheduler's configuration refuses new work.
endpoint::Outcome<> check_registration_allowed(const state::Snapshot& snapshot);
// Periodic and parameterized parents run nothing themselves.
bool has_own_work(const schema::Job& job);

}  // namespace steppe::server
