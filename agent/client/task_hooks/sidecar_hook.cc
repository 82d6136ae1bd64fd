#include "agent/client/task_hooks/sidecar_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/due_time.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/client/task_sources/task_identities.h"
#include "agent/model/connect.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/services/proxy/refused_call.h"
#include "agent/services/proxy/sidecar_command.h"

namespace steppe::client {
namespace {

constexpr FileOwner kSidecarOwner{proxy::kSidecarUser, proxy::kSidecarUser};
constexpr Duration kCertificateLife = std::chrono::hours(72), kSidecarRenewal = kCertificateLife / 3;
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

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    const Result<> intercepted = co_await intercept(input);
    if (!intercepted.ok()) co_return from_outside(intercepted.error()).wrap("Connect");

    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (true) {
      const Result<> done = co_await write_both(stop);
      if (done.ok()) co_return HookOutput();

      const Error error = from_outside(done.error()).wrap("Connect");
      if (!worth_retrying(error)) co_return error;

      const bool restarts = co_await has_usable_files(input);
      if (restarts) {
        context_.task.emit_event(setup_message("The sidecar starts with its last certificate: " + error.message()));
        renewal_ = {};
        co_return HookOutput();
      }

      if (backoff.failures() == 2)
        context_.task.emit_event(event::with_cause(setup_message("Waiting for " + error.message()),
                                                   {TaskCause::Kind::kWaiting, "", error.message()}));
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
  io::Task<Result<>> intercept(const TaskInput& input) {
    STEPPE_CO_TRY(const schema::SidecarRoutes routes, own_ports(input));
    if (routes.outbound().empty()) co_return Result<>();

    const schema::Service& service = *model::service_of_sidecar(*group_of(*input.alloc), *input.task);
    STEPPE_CO_TRY(network::Interception rules, sidecar_interception(*input.alloc, service, routes));
    co_return co_await mesh_.intercept(input.alloc->id(), std::move(rules));
  }

  // Those of an earlier attempt, with a certificate that has not expired.
  io::Task<bool> has_usable_files(const TaskInput& input) {
    const TaskFile identity{input.name(), proxy::kIdentityFile}, routes{input.name(), proxy::kRoutesFile};
    const Result<WallTime> signed_at = co_await context_.files.modified(identity);
    const Result<WallTime> routed_at = co_await context_.files.modified(routes);
    co_return signed_at.ok() && routed_at.ok() && context_.loop.wall() - *signed_at < kCertificateLife;
  }

  // The node's copy may be behind the servers that sign, so each id that it announces causes at most one renewal.
  bool authority_changed() const { return announced_authority_ != renewed_for_ && announced_authority_ != authority_; }

  io::Task<Result<>> write_identity(std::stop_token stop) {
    const TaskInput input = context_.task.input();
    STEPPE_CO_TRY(const schema::SidecarRoutes routes, own_ports(input));
    const std::string announced = announced_authority_;
    STEPPE_CO_TRY(const schema::SidecarIdentity identity,
                  co_await mesh_.sign_sidecar(input.alloc->id(), routes.service(), std::move(stop)));

    Secret text(schema::write_json(identity, {.redact = false}));
    STEPPE_CO_TRY_VOID(
        co_await context_.files.write({input.name(), proxy::kIdentityFile}, std::move(text), {0600, kSidecarOwner}));
    renewal_ = DueTime::in(context_.loop, kSidecarRenewal);
    authority_ = identity.authority_id();
    renewed_for_ = announced;
    co_return Result<>();
  }

  // Returns the index of what it has written.
  io::Task<Result<uint64_t>> write_routes(uint64_t seen, io::Deadline deadline) {
    const TaskInput input = context_.task.input();
    STEPPE_CO_TRY(schema::SidecarRoutes routes, own_ports(input));
    STEPPE_CO_TRY(const uint64_t index, co_await mesh_.route_sidecar(routes, seen, deadline));
    if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "the sidecar has ended");

    announced_authority_ = routes.authority_id();
    if (authority_changed()) until_renewal_.request_stop();
    else renewed_for_ = announced_authority_;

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
    while (true) {
      until_renewal_ = {};
      const std::stop_callback relay(stop, [source = until_renewal_]() mutable { source.request_stop(); });
      if (!authority_changed()) (void)co_await sleep_until_due(context_.loop, renewal_, until_renewal_.get_token());
      if (stop.stop_requested()) co_return;

      const Result<> done = co_await write_identity(stop);
      if (!done.ok() && done.error().code() == Code::kInvalid && backoff.failures() == 0)
        context_.task.emit_event(setup_message("The certificate is not renewed: " + done.error().message()));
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
      TaskCause cause;
      if (const auto call = proxy::RefusedCall::find_in(reported))
        cause = {TaskCause::Kind::kCallRefused, call->destination, call->source};
      context_.task.emit_event(event::with_cause(driver_message(reported), cause));
      count = std::min(count + 1, 30);
    }
  }

  const TaskHookContext context_;
  ServiceMesh& mesh_;
  DueTime renewal_;  // of the certificate
  std::stop_source until_renewal_;
  std::string authority_, announced_authority_, renewed_for_;  // ids: the first is that of the certificate
};

}  // namespace

std::unique_ptr<TaskHook> make_sidecar_hook(const TaskHookContext& context, const TaskInput& input, ServiceMesh* mesh) {
  if (mesh == nullptr || input.task->driver() != model::kSidecarDriver) return nullptr;
  return std::make_unique<SidecarHook>(context, *mesh);
}

}  // namespace steppe::client
