#include "tests/cluster/mutants.h"

#include <algorithm>
#include <map>
#include <utility>

#include "agent/model/fit.h"
#include "agent/raft/node.h"
#include "agent/scheduler/plan_check.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/state/store.h"
#include "tests/cluster/data_mutants.h"
#include "tests/cluster/service_mutants.h"

// The functions of the product that the linker leads here first, and what they lead to otherwise: CMakeLists.txt names the
// same ones (--wrap). A member function takes its object as the first argument.
#define STEPPE_EVALUATE_PLAN "_ZN6steppe9scheduler13evaluate_planERKNS_5state8SnapshotERKNS_6schema4PlanE"
#define STEPPE_ALLOCS_FIT \
  "_ZN6steppe5model10allocs_fitERKNS_6schema4NodeESt4spanIKPKNS1_10AllocationELm18446744073709551615EEm"
#define STEPPE_STORE_APPLY "_ZN6steppe5state5Store5applyEmjSt4spanIKSt4byteLm18446744073709551615EE"
#define STEPPE_CHECK_INDEX "_ZN6steppe5model18check_modify_indexESt8optionalImEm"

namespace steppe::cluster {

using endpoint::Method;
using endpoint::Outcome;
using Reply = Outcome<std::unique_ptr<endpoint::Message>>;

namespace {

Mutant linked = Mutant::kNone;
bool applying = false;  // an entry is applied
const state::Store* skips_entries = nullptr;  // the first that came to one that may be skipped

}  // namespace

schema::PlanResult real_evaluate_plan(const state::Snapshot& snapshot,
                                      const schema::Plan& plan) asm("__real_" STEPPE_EVALUATE_PLAN);
model::FitResult real_allocs_fit(const schema::Node& node, std::span<const schema::Allocation* const> allocs,
                                 size_t settled) asm("__real_" STEPPE_ALLOCS_FIT);
Result<state::Outcome> real_apply(state::Store* store, uint64_t index, uint32_t log_type,
                                  ByteView command) asm("__real_" STEPPE_STORE_APPLY);
Result<> real_check_index(std::optional<uint64_t> have, uint64_t want) asm("__real_" STEPPE_CHECK_INDEX);

schema::PlanResult linked_evaluate_plan(const state::Snapshot& snapshot,
                                        const schema::Plan& plan) asm("__wrap_" STEPPE_EVALUATE_PLAN);
schema::PlanResult linked_evaluate_plan(const state::Snapshot& snapshot, const schema::Plan& plan) {
  if (linked != Mutant::kPlanIsNotChecked) return real_evaluate_plan(snapshot, plan);
  schema::PlanResult all;
  *all.mutable_node_update() = plan.node_update();
  *all.mutable_node_allocation() = plan.node_allocation();
  *all.mutable_node_preemptions() = plan.node_preemptions();
  if (plan.has_deployment()) *all.mutable_deployment() = plan.deployment();
  *all.mutable_deployment_updates() = plan.deployment_updates();
  return all;
}

model::FitResult linked_allocs_fit(const schema::Node& node, std::span<const schema::Allocation* const> allocs,
                                   size_t settled) asm("__wrap_" STEPPE_ALLOCS_FIT);
model::FitResult linked_allocs_fit(const schema::Node& node, std::span<const schema::Allocation* const> allocs,
                                   size_t settled) {
  if (linked == Mutant::kFitIsNotChecked) return {.fits = true};
  return real_allocs_fit(node, allocs, settled);
}

Result<state::Outcome> linked_apply(state::Store* store, uint64_t index, uint32_t log_type,
                                    ByteView command) asm("__wrap_" STEPPE_STORE_APPLY);
Result<state::Outcome> linked_apply(state::Store* store, uint64_t index, uint32_t log_type, ByteView command) {
  if (linked == Mutant::kOneServerSkipsAnEntry && index % 32 == 31) {
    if (skips_entries == nullptr) skips_entries = store;
    if (skips_entries == store) return state::Outcome{.index = index};
  }
  applying = true;
  Result<state::Outcome> out = real_apply(store, index, log_type, command);
  applying = false;
  return out;
}

Result<> linked_check_index(std::optional<uint64_t> have, uint64_t want) asm("__wrap_" STEPPE_CHECK_INDEX);
Result<> linked_check_index(std::optional<uint64_t> have, uint64_t want) {
  if (linked == Mutant::kEnforceIndexIsCheckedBeforeTheLogOnly && applying) return {};
  return real_check_index(have, want);
}

Linked::Linked(Mutant mutant) {
  linked = mutant;
  skips_entries = nullptr;
}
Linked::~Linked() { linked = Mutant::kNone; }

namespace {

using endpoint::CallContext;
using endpoint::Message;

// Stands before another Caller and passes on what a bug does not touch.
class Before : public endpoint::Caller {
 public:
  explicit Before(endpoint::Caller& real) : real_(real) {}
  io::Task<Reply> call(Method method, const Message& request, CallContext context) override {
    return real_.call(method, request, std::move(context));
  }
  io::Task<Outcome<std::unique_ptr<endpoint::Stream>>> open(Method method, const Message& request,
                                                            CallContext context) override {
    return real_.open(method, request, std::move(context));
  }
  using Caller::call;

 protected:
  endpoint::Caller& real_;
};

template <class T>
std::unique_ptr<T> copy_of(const Message& request) {
  return std::make_unique<T>(static_cast<const T&>(request));
}

// What a server does with calls that it answers itself.
class Answers final : public Before {
 public:
  Answers(SimServer::Program& program, Mutant mutant)
      : Before(*program.dispatcher), program_(program), mutant_(mutant) {}

  io::Task<Reply> call(Method method, const Message& request, CallContext context) override {
    switch (mutant_) {
      case Mutant::kLeaderDoesNotAskWhetherItLeads:
        if (method == Method::kJobGetJob) return stale(request, std::move(context));
        break;
      case Mutant::kReadIsRemembered:
        if (method == Method::kJobGetJob) return remembered(request, std::move(context));
        break;
      case Mutant::kRegisterIsDoneTwice:
        if (method == Method::kJobRegister) return twice(request, std::move(context));
        break;
      case Mutant::kRegisterIsAnsweredTooEarly:
        if (method == Method::kJobRegister) return early(request, std::move(context));
        break;
      case Mutant::kEnforceIndexIsDropped:
        if (method == Method::kJobRegister) return unenforced(request, std::move(context));
        break;
      case Mutant::kStopIsAnsweredUndone:
        if (method == Method::kJobDeregister) return undone<schema::JobDeregisterReply>();
        break;
      case Mutant::kAllocUpdateIsAnsweredUndone:
        if (method == Method::kNodeUpdateAlloc && ++calls_ % 5 == 0) return undone<schema::GenericReply>();
        break;
      case Mutant::kRemovalIsAnsweredUndone:
        if (method == Method::kOperatorRaftRemovePeerByID) return undone<schema::GenericReply>();
        break;
      case Mutant::kFoundersDoNotPromise:
        if (method == Method::kServerFound && !static_cast<const schema::ServerFoundRequest&>(request).commit())
          return agree();
        break;
      case Mutant::kRaftIdIsGivenTwice:
      case Mutant::kJoinIsNotWritten:
        if (method == Method::kServerJoin) return join(request, std::move(context));
        break;
      case Mutant::kJoiningIsOneWay:
        if (method == Method::kServerLook) return anonymous(std::move(context));
        break;
      case Mutant::kReinstalledServerVotesTwice:
        if (method == Method::kServerJoin) return disguised(request, std::move(context));
        break;
      default: break;
    }
    return real_.call(method, request, std::move(context));
  }

 private:
  io::Task<Reply> anonymous(CallContext context) {
    const schema::ServerLookRequest request;
    co_return co_await real_.call(Method::kServerLook, request, std::move(context));
  }

  // The same address in another spelling, so that the leader does not see whom the server replaces.
  io::Task<Reply> disguised(const Message& request, CallContext context) {
    const auto changed = copy_of<schema::ServerJoinRequest>(request);
    schema::ServerRecord& server = *changed->mutable_server();
    server.set_name(server.id());
    server.set_rpc_address(server.rpc_address().substr(0, server.rpc_address().find(':')));
    co_return co_await real_.call(Method::kServerJoin, *changed, std::move(context));
  }

  io::Task<Reply> stale(const Message& request, CallContext context) {
    const auto changed = copy_of<schema::JobSpecificRequest>(request);
    changed->mutable_query()->set_allow_stale(true);
    co_return co_await real_.call(Method::kJobGetJob, *changed, std::move(context));
  }

  io::Task<Reply> remembered(const Message& request, CallContext context) {
    const std::string job = static_cast<const schema::JobSpecificRequest&>(request).job_id();
    if (const auto known = reads_.find(job); known != reads_.end() && known->second.first > program_.loop.now())
      co_return Reply(copy_of<schema::SingleJobReply>(*known->second.second));
    auto reply = co_await real_.call(Method::kJobGetJob, request, std::move(context));
    if (reply.ok())
      reads_[job] = {program_.loop.now() + std::chrono::seconds(1), copy_of<schema::SingleJobReply>(**reply)};
    co_return reply;
  }

  io::Task<Reply> twice(const Message& request, CallContext context) {
    auto first = co_await real_.call(Method::kJobRegister, request, context);
    if (!first.ok()) co_return first;
    co_return co_await real_.call(Method::kJobRegister, request, std::move(context));
  }

  // As if the leader's own disk were enough: what it writes may yet be lost with it.
  io::Task<Reply> early(const Message& request, CallContext context) {
    const auto kept = std::shared_ptr<schema::JobRegisterRequest>(copy_of<schema::JobRegisterRequest>(request));
    if (kept->enforce_index() || !program_.replica->leading())
      co_return co_await real_.call(Method::kJobRegister, request, std::move(context));
    auto reply = std::make_unique<schema::JobRegisterReply>();
    reply->set_job_modify_index(program_.replica->metrics().engine.last_index + 1);
    io::start_root(program_.loop, finish(real_, kept, {.home = &program_.loop, .peer = context.peer}), [] {});
    co_return Reply(std::move(reply));
  }
  static io::Task<void> finish(endpoint::Caller& real, std::shared_ptr<schema::JobRegisterRequest> request,
                               CallContext context) {
    (void)co_await real.call(Method::kJobRegister, *request, std::move(context));
  }

  io::Task<Reply> unenforced(const Message& request, CallContext context) {
    const auto changed = copy_of<schema::JobRegisterRequest>(request);
    changed->set_enforce_index(false);
    co_return co_await real_.call(Method::kJobRegister, *changed, std::move(context));
  }

  template <class T>
  static io::Task<Reply> undone() {
    co_return Reply(std::make_unique<T>());
  }

  static io::Task<Reply> agree() {
    auto reply = std::make_unique<schema::ServerFoundReply>();
    reply->set_agrees(true);
    co_return Reply(std::move(reply));
  }

  io::Task<Reply> join(const Message& request, CallContext context) {
    if (mutant_ == Mutant::kJoinIsNotWritten && program_.replica->leading()) {
      auto made_up = std::make_unique<schema::ServerJoinReply>();
      made_up->set_cluster_id(program_.replica->identity().cluster_id);
      made_up->set_raft_id(server::kFirstAssignedRaftId + program_.replica->metrics().applied + 1);
      for (const server::ServerInfo& server : program_.replica->servers()) fill_record(server, *made_up->add_servers());
      co_return Reply(std::move(made_up));
    }
    auto reply = co_await real_.call(Method::kServerJoin, request, std::move(context));
    if (!reply.ok() || mutant_ != Mutant::kRaftIdIsGivenTwice) co_return reply;
    auto& joined = static_cast<schema::ServerJoinReply&>(**reply);
    if (joined.raft_id() >= server::kFirstAssignedRaftId) joined.set_raft_id(joined.servers(0).raft_id());
    co_return reply;
  }

  SimServer::Program& program_;
  const Mutant mutant_;
  uint64_t calls_ = 0;
  std::map<std::string, std::pair<MonoTime, std::unique_ptr<schema::SingleJobReply>>> reads_;
};

// A way to the leader with a bug on it.
class ToLeader final : public Before {
 public:
  ToLeader(std::shared_ptr<endpoint::Caller> leader, Mutant mutant)
      : Before(*leader), leader_(std::move(leader)), mutant_(mutant) {}

  io::Task<Reply> call(Method method, const Message& request, CallContext context) override {
    if (mutant_ == Mutant::kHeartbeatEndsAtAFollower && method == Method::kNodeUpdateStatus) return heard();
    return meddle(leader_, method, request, std::move(context), mutant_);
  }

 private:
  static io::Task<Reply> heard() {
    auto reply = std::make_unique<schema::NodeUpdateReply>();
    reply->set_heartbeat_ttl(std::chrono::nanoseconds(std::chrono::seconds(10)).count());
    co_return Reply(std::move(reply));
  }
  static io::Task<Reply> meddle(std::shared_ptr<endpoint::Caller> leader, Method method, const Message& request,
                                CallContext context, Mutant mutant) {
    auto reply = co_await leader->call(method, request, context);
    if (reply.ok() || reply.error().code() != Code::kUncertain) co_return reply;
    if (mutant == Mutant::kWriteIsTriedAgain) co_return endpoint::no_cluster_leader();
    if (mutant == Mutant::kUncertainIsSaidToBeUndone) co_return Error(Code::kUnavailable, reply.error().message());
    co_return reply;
  }

  std::shared_ptr<endpoint::Caller> leader_;
  const Mutant mutant_;
};

class Reach final : public endpoint::Reach {
 public:
  Reach(endpoint::Reach& real, Mutant mutant) : real_(real), mutant_(mutant) {}
  bool serves() const override { return real_.serves(); }
  bool leads() const override { return real_.leads(); }
  std::shared_ptr<endpoint::Caller> leader() override {
    std::shared_ptr<endpoint::Caller> leader = real_.leader();
    if (leader == nullptr) return nullptr;
    return std::make_shared<ToLeader>(std::move(leader), mutant_);
  }
  void found_no_leader() override {
    if (mutant_ != Mutant::kClientStaysWithItsServer) real_.found_no_leader();
  }
  io::Task<Result<>> changed(io::Deadline deadline) override { return real_.changed(std::move(deadline)); }
  io::Task<Result<>> catch_up(io::Deadline deadline) override {
    if (mutant_ == Mutant::kFollowerAnswersReads) return at_once();
    return real_.catch_up(std::move(deadline));
  }
  std::optional<std::string> node_of_alloc(std::string_view alloc_id) override { return real_.node_of_alloc(alloc_id); }
  bool is_own_node(std::string_view node_id) override { return real_.is_own_node(node_id); }
  std::shared_ptr<endpoint::Caller> node(std::string_view node_id) override { return real_.node(node_id); }
  std::vector<std::shared_ptr<endpoint::Caller>> other_servers() override { return real_.other_servers(); }
  Region region(std::string_view name) const override { return real_.region(name); }
  io::Task<endpoint::Outcome<std::shared_ptr<endpoint::Caller>>> way_to_region(std::string name,
                                                                               io::Deadline deadline) override {
    return real_.way_to_region(std::move(name), std::move(deadline));
  }

 private:
  static io::Task<Result<>> at_once() { co_return Result<>(); }

  endpoint::Reach& real_;
  const Mutant mutant_;
};

class StaleAllocs final : public Before {
 public:
  using Before::Before;
  io::Task<Reply> call(Method method, const Message& request, CallContext context) override {
    if (method == Method::kNodeGetClientAllocs)
      return stale<schema::NodeSpecificRequest>(real_, method, request, std::move(context));
    if (method == Method::kNodeAllocChanges)
      return stale<schema::AllocChangesRequest>(real_, method, request, std::move(context));
    return real_.call(method, request, std::move(context));
  }

 private:
  template <class Request>
  static io::Task<Reply> stale(endpoint::Caller& real, Method method, const Message& request, CallContext context) {
    const auto changed = copy_of<Request>(request);
    changed->mutable_query()->set_allow_stale(true);
    co_return co_await real.call(method, *changed, std::move(context));
  }
};

// A client that never asks for the servers' history, and waits for the highest index that it has seen.
class KeptIndex final : public Before {
 public:
  using Before::Before;
  io::Task<Reply> call(Method method, const Message& request, CallContext context) override {
    if (method == Method::kNodeHistory || method == Method::kNodeAllocChanges)
      co_return Error(Code::kUnsupported, "no history");
    if (method != Method::kNodeGetClientAllocs) co_return co_await real_.call(method, request, std::move(context));
    const auto changed = copy_of<schema::NodeSpecificRequest>(request);
    highest_ = std::max(highest_, changed->query().min_query_index());
    changed->mutable_query()->set_min_query_index(highest_);
    co_return co_await real_.call(method, *changed, std::move(context));
  }

 private:
  uint64_t highest_ = 0;
};

}  // namespace

std::unique_ptr<endpoint::Reach> plant_in_routes(Mutant mutant, endpoint::Reach& routes) {
  return mutant == Mutant::kClientStaysWithItsServer ? std::make_unique<Reach>(routes, mutant) : nullptr;
}

std::unique_ptr<endpoint::Caller> plant_in_client(Mutant mutant, endpoint::Caller& router) {
  if (is_data_mutant(mutant)) return plant_in_homes(mutant, router);
  if (is_service_mutant(mutant)) return plant_in_catalog(mutant, router);
  if (mutant == Mutant::kClientKeepsItsIndex) return std::make_unique<KeptIndex>(router);
  if (mutant != Mutant::kClientBelievesAnyServer) return nullptr;
  return std::make_unique<StaleAllocs>(router);
}

SimServer::Seams plant(Mutant mutant) {
  SimServer::Seams seams;
  if (mutant == Mutant::kNone) return seams;
  seams.answers = [mutant](SimServer::Program& program) { return std::make_unique<Answers>(program, mutant); };
  seams.reach = [mutant](SimServer::Program& program) { return std::make_unique<Reach>(program.ways, mutant); };
  if (mutant == Mutant::kNewLeaderForgetsTheNodes)
    seams.settings = [](server::Settings& settings) { settings.heartbeats.after_election = Duration(0); };
  seams.joining = [mutant](server::Replica::Joining& joining) {
    if (mutant == Mutant::kReinstalledServerVotesTwice || mutant == Mutant::kDeadServersStayVoters)
      joining.autopilot.cleanup_dead_servers = false;
    if (mutant == Mutant::kClientStaysWithItsServer) joining.release_clients_after = Duration::max();
  };
  return seams;
}

void plant_in_disks(Mutant mutant, SimServer& server) {
  if (mutant == Mutant::kIdentityIsNotSynced) server.disk().lies.skip_sync = [](const std::string&) { return true; };
  if (mutant == Mutant::kIdentityNameIsNotSynced)
    server.disk().lies.skip_directory_sync = [](const std::string&) { return true; };
  if (mutant == Mutant::kLogIsNotSynced)
    server.raft_disk().lies.skip_sync = [](const std::string& name) { return name.starts_with("log-"); };
}

std::string_view mutant_name(Mutant mutant) {
  switch (mutant) {
    case Mutant::kNone: return "none";
    case Mutant::kIdentityIsNotSynced: return "who a server is counts before it is synced";
    case Mutant::kIdentityNameIsNotSynced: return "who a server is counts before its file's name is synced";
    case Mutant::kLogIsNotSynced: return "the log is not synced";
    case Mutant::kFollowerAnswersReads: return "a follower answers consistent reads";
    case Mutant::kLeaderDoesNotAskWhetherItLeads: return "a leader reads without asking whether it still leads";
    case Mutant::kReadIsRemembered: return "a read is remembered for a second";
    case Mutant::kWriteIsTriedAgain: return "a write that may have been done is tried again";
    case Mutant::kUncertainIsSaidToBeUndone: return "what may have been done is said to be undone";
    case Mutant::kRegisterIsDoneTwice: return "a registration is done twice";
    case Mutant::kRegisterIsAnsweredTooEarly: return "a registration is answered before it is committed";
    case Mutant::kEnforceIndexIsDropped: return "EnforceIndex is dropped on the way";
    case Mutant::kEnforceIndexIsCheckedBeforeTheLogOnly: return "EnforceIndex is checked before the log only";
    case Mutant::kStopIsAnsweredUndone: return "a stop is answered and not done";
    case Mutant::kAllocUpdateIsAnsweredUndone: return "a client's report is answered and not stored";
    case Mutant::kHeartbeatEndsAtAFollower: return "a heartbeat ends at a follower";
    case Mutant::kNewLeaderForgetsTheNodes: return "a new leader gives the nodes no time";
    case Mutant::kFoundersDoNotPromise: return "founders do not promise themselves";
    case Mutant::kRaftIdIsGivenTwice: return "a Raft id is given twice";
    case Mutant::kJoinIsNotWritten: return "a server is taken in and not written down";
    case Mutant::kRemovalIsAnsweredUndone: return "a server's removal is answered and not done";
    case Mutant::kPlanIsNotChecked: return "a plan is not checked against the state of now";
    case Mutant::kFitIsNotChecked: return "whether allocs fit is not checked";
    case Mutant::kOneServerSkipsAnEntry: return "one server skips an entry";
    case Mutant::kJoiningIsOneWay: return "a server knows only those that it has dialled";
    case Mutant::kReinstalledServerVotesTwice: return "a reinstalled server votes twice";
    case Mutant::kDeadServersStayVoters: return "dead servers stay voters";
    case Mutant::kClientKeepsItsIndex: return "a client does not notice that the servers' history has changed";
    case Mutant::kClientStaysWithItsServer: return "a client stays with a server that has lost the others";
    case Mutant::kRegisteringWithdrawsServices: return "a node that registers again loses its services for a moment";
    case Mutant::kWholeCopyLacksIntentions: return "a copy that is read anew has no intentions";
    case Mutant::kEndedTaskStillWrites: return "a task counts as ended while it still writes";
    case Mutant::kVolumeIsDeletedWithItsTask: return "a named volume is deleted with its container";
    case Mutant::kHomesAreNotStored: return "the servers do not store the homes that nodes report";
    case Mutant::kLeaseIsNotEnforced: return "a task outlives its lease";
    case Mutant::kBackupMissesChanges: return "a backup holds the files of the first one";
    case Mutant::kRestoreBlanksAVolume: return "a restore leaves one volume of a set blank";
    case Mutant::kTaskWritesToItsMoment: return "a moment shares a file with its source";
    case Mutant::kEndOfPredecessorWakesNobody: return "the end of an allocation does not wake its successor";
    case Mutant::kNodeIgnoresLocks: return "a node takes every update lock for free";
    case Mutant::kNodeDownloadsNothingAhead: return "a node stages no artifact for a successor";
    case Mutant::kFailuresHoldNothingUp: return "an update goes on while failures wait for their verdicts";
    case Mutant::kBrokenDeviceCounts: return "every failure of a device is blamed on the version";
    case Mutant::kClientForgetsAnAlloc: return "a restarted client forgets an alloc";
    case Mutant::kClientForgetsWhatIsOver: return "a restarted client forgets what is over";
    case Mutant::kClientForgetsWhoItIs: return "a restarted client forgets who it is";
    case Mutant::kClientSkipsWhatItCouldNotFetch: return "a client counts allocs as fetched before they are";
    case Mutant::kClientDoesNotStop: return "a client does not stop allocs";
    case Mutant::kClientTellsTheEndTooEarly: return "a client tells the end of a task before it ends";
    case Mutant::kClientLosesUpdates: return "a client does not repeat a lost report";
    case Mutant::kClientBelievesAnyServer: return "a client believes any server about its allocs";
    case Mutant::kCount: break;
  }
  return "unknown";
}

}  // namespace steppe::cluster
