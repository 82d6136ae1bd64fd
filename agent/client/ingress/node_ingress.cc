#include "agent/client/ingress/node_ingress.h"

#include <format>

#include "agent/client/ingress/instance_probe.h"
#include "agent/ingress/ingress_job.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/ingress.pb.h"

namespace steppe::client {
namespace {

constexpr size_t kMaxReachTargets = 256;

Result<kernel::Beneath> secrets_folder_of(const TaskInput& input) {
  STEPPE_TRY(const kernel::Beneath own, input.directory->root().sub(input.name()));
  return own.sub("secrets");
}

class RelayHook final : public TaskHook {
 public:
  explicit RelayHook(RelaySocketParts parts) : parts_(parts) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput&, std::stop_token) override { co_return HookOutput(); }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    Result<kernel::Beneath> secrets = secrets_folder_of(input);
    if (secrets.ok()) co_await serve_relay_sockets(parts_, input.alloc->id(), *std::move(secrets), std::move(stop));
    else parts_.logger.warn("the ingress has no relays", {{"error", secrets.error()}});
  }

 private:
  const RelaySocketParts parts_;
};

}  // namespace

void NodeIngress::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kIngressReach>(ways_.loop, std::bind_front(&NodeIngress::reach, this));
}

std::unique_ptr<TaskHook> NodeIngress::make_hook(const TaskHookContext& context, const TaskInput& input) {
  if (input.alloc->namespace_() != ingress::kNamespace || input.alloc->job_id() != ingress::kJob ||
      input.name() != ingress::kTask)
    return nullptr;
  return std::make_unique<RelayHook>(RelaySocketParts{ways_, context.rng, context.logger, visits_});
}

io::Task<endpoint::Outcome<>> NodeIngress::reach(const schema::IngressReachRequest& request, const endpoint::Call& call,
                                                 schema::IngressReachReply& reply) {
  std::vector<schema::IngressTarget> targets(request.targets().begin(), request.targets().end());
  // UPGRADE-FROM(0.3.0): its leader names only addresses, and reads only the failures.
  if (targets.empty()) {
    for (const std::string& address : request.addresses()) targets.emplace_back().set_address(address);
  }

  if (ways_.containers == nullptr) co_return endpoint::bad_request("this node has no network namespaces");
  if (targets.size() > kMaxReachTargets)
    co_return endpoint::bad_request(std::format("a request can have {} targets", kMaxReachTargets));

  const std::stop_token stop = call.deadline().stop;
  io::Scope tries(ways_.loop);
  for (const schema::IngressTarget& target : targets)
    tries.spawn(try_instance(ways_, request.ingress_alloc_id(), target, stop, *reply.add_attempts()));
  co_await tries.join();
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the call was cancelled");

  for (const schema::IngressAttempt& attempt : reply.attempts()) reply.add_failures(attempt.direct_failure());
  for (const auto& [key, was_answered] : std::exchange(visits_, {})) (*reply.mutable_visits())[key] = was_answered;
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::client
