#include "agent/client/task_hooks/sidecar_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/due_time.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/client/task_sources/task_identities.h"
#include "agent/model/connect.h"
#include "agent/proxy/sidecar_command.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

constexpr FileOwner kSidecarOwner{proxy::kSidecarUser, proxy::kSidecarUser};
constexpr Duration kSidecarRenewal = std::chrono::hours(24);  // a third of a certificate's life
constexpr Duration kFirstRoutesLimit = std::chrono::seconds(10), kRoutesWait = std::chrono::minutes(5);
constexpr Duration kProblemLook = std::chrono::seconds(2);
constexpr Bytes kLongestProblem = Bytes::kib(1);

Result<schema::SidecarRoutes> own_ports(const TaskInput& input) {
  const schema::Service* service = model::service_of_sidecar(*group_of(*input.alloc), *input.task);
  if (service == nullptr) return {Code::kInvalid, "the task is the sidecar of no service"};
  return sidecar_ports(*input.alloc, *service, input.env());
}

class SidecarHook final : public TaskHook {
 public:
  SidecarHook(const TaskHookContext& context, ServiceMesh& mesh) : context_(context), mesh_(mesh) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput&, std::stop_token stop) override {
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (true) {
      const Result<> done = co_await write_both(stop);
      if (done.ok()) co_return HookOutput();

      const Error error = from_outside(done.error()).wrap("Connect");
      if (!worth_retrying(error)) co_return error;
      if (backoff.failures() == 2) context_.task.emit_event(setup_message("Waiting for " + error.message()));
      STEPPE_CO_TRY_VOID(co_await pause_for_servers(context_, backoff, error, stop));
    }
  }

  // An agent does not know how old the certificate of a sidecar that it has found is.
  io::Task<HookEnv> recover(const TaskInput&) override {
    renewal_ = {};
    co_return HookEnv();
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    io::Scope both(context_.loop);
    both.spawn(renew_identity(stop));
    both.spawn(pass_on_problems({input.name(), proxy::kProblemFile}, stop));
    co_await follow_routes(stop);
    co_await both.join();
  }

 private:
  io::Task<Result<>> write_identity(std::stop_token stop) {
    const TaskInput input = context_.task.input();
    STEPPE_CO_TRY(const schema::SidecarRoutes routes, own_ports(input));
    STEPPE_CO_TRY(const schema::SidecarIdentity identity,
                  co_await mesh_.sign_sidecar(input.alloc->id(), routes.service(), std::move(stop)));

    Secret text(schema::write_json(identity, {.redact = false}));
    STEPPE_CO_TRY_VOID(
        co_await context_.files.write({input.name(), proxy::kIdentityFile}, std::move(text), {0600, kSidecarOwner}));
    renewal_ = DueTime::in(context_.loop, kSidecarRenewal);
    co_return Result<>();
  }

  // Returns the index of what it has written.
  io::Task<Result<uint64_t>> write_routes(uint64_t seen, io::Deadline deadline) {
    const TaskInput input = context_.task.input();
    STEPPE_CO_TRY(schema::SidecarRoutes routes, own_ports(input));
    STEPPE_CO_TRY(const uint64_t index, co_await mesh_.route_sidecar(routes, seen, deadline));
    if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "the sidecar has ended");

    Secret text(schema::write_json(routes));
    STEPPE_CO_TRY_VOID(
        co_await context_.files.write({input.name(), proxy::kRoutesFile}, std::move(text), {0644, kSidecarOwner}));
    co_return index;
  }

  io::Task<Result<>> write_both(std::stop_token stop) {
    STEPPE_CO_TRY_VOID(co_await write_identity(stop));
    STEPPE_CO_TRY_VOID(co_await write_routes(0, io::Deadline::in(context_.loop, kFirstRoutesLimit, stop)));
    co_return Result<>();
  }

  io::Task<void> renew_identity(std::stop_token stop) {
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while ((co_await sleep_until_due(context_.loop, renewal_, stop)).ok()) {
      const Result<> done = co_await write_identity(stop);
      if (done.ok()) backoff.reset();
      else (void)co_await pause_for_servers(context_, backoff, done.error(), stop);
    }
  }

  io::Task<void> follow_routes(std::stop_token stop) {
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    for (uint64_t seen = 0; !stop.stop_requested();) {
      const Result<uint64_t> index = co_await write_routes(seen, io::Deadline::in(context_.loop, kRoutesWait, stop));
      seen = index.value_or(0);
      if (index.ok() || stop.stop_requested()) {
        backoff.reset();
        continue;
      }

      if (backoff.failures() == 0) {
        context_.task.emit_event(
            setup_message("The sidecar keeps its last instances and intentions: " + index.error().message()));
      }
      (void)co_await pause_for_servers(context_, backoff, index.error(), stop);
    }
  }

  // Each event is a write of the servers', and strangers can cause problems: the pause grows with their number.
  io::Task<void> pass_on_problems(TaskFile file, std::stop_token stop) {
    Result<std::string> problem = co_await context_.files.read(file, kLongestProblem);
    std::string reported = problem.ok() ? *problem : "";
    for (int count = 1; (co_await io::sleep_for(context_.loop, kProblemLook * count, stop)).ok();) {
      problem = co_await context_.files.read(file, kLongestProblem);
      if (!problem.ok() || problem->empty() || *problem == reported || stop.stop_requested()) continue;

      reported = *problem;
      context_.task.emit_event(driver_message(reported));
      count = std::min(count + 1, 30);
    }
  }

  const TaskHookContext context_;
  ServiceMesh& mesh_;
  DueTime renewal_;  // of the certificate
};

}  // namespace

std::unique_ptr<TaskHook> make_sidecar_hook(const TaskHookContext& context, const TaskInput& input, ServiceMesh* mesh) {
  if (mesh == nullptr || input.task->driver() != model::kSidecarDriver) return nullptr;
  return std::make_unique<SidecarHook>(context, *mesh);
}

}  // namespace steppe::client
