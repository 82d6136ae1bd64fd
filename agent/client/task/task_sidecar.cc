// The part of TaskRunner that keeps a Connect sidecar's files up to date. While the agent or the servers are away the files
// stay as they are, and the sidecar works on with them.
#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/services/service_host.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/client/task/task_runner.h"
#include "agent/model/connect.h"
#include "agent/proxy/sidecar_command.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr FileOwner kSidecarOwner{proxy::kSidecarUser, proxy::kSidecarUser};
constexpr Duration kSidecarRenewal = std::chrono::hours(24);  // a third of a certificate's life
constexpr Duration kFirstRoutesLimit = std::chrono::seconds(10), kRoutesWait = std::chrono::minutes(5);
constexpr Duration kProblemLook = std::chrono::seconds(2);
constexpr Bytes kLongestProblem = Bytes::kib(1);

}  // namespace

bool TaskRunner::is_sidecar() const { return task_->driver() == model::kSidecarDriver && context_.services != nullptr; }

void TaskRunner::add_connect_variables(EnvMap& into) const {
  const schema::TaskGroup* group = group_of(owner_.alloc());
  const auto is_native = [](const schema::Service& service) { return service.connect().native(); };
  if (group == nullptr || std::ranges::none_of(group->services(), is_native)) return;
  if (context_.services == nullptr || context_.services->consul_port() == 0 ||
      task_->env().contains("CONSUL_HTTP_ADDR"))
    return;
  // Tasks without isolation do not have the agent as their name server.
  into["CONSUL_HTTP_ADDR"] =
      std::format("{}:{}", isolated() ? "consul.service.consul" : "127.0.0.1", context_.services->consul_port());
}

Result<schema::SidecarRoutes> TaskRunner::own_sidecar_ports() const {
  const schema::TaskGroup* group = group_of(owner_.alloc());
  const schema::Service* service = group == nullptr ? nullptr : model::service_of_sidecar(*group, *task_);
  if (service == nullptr) return {Code::kInvalid, "the task is the sidecar of no service"};
  return sidecar_ports(owner_.alloc(), *service, environment());
}

io::Task<Result<>> TaskRunner::write_sidecar_identity(std::stop_token stop) {
  STEPPE_CO_TRY(const schema::SidecarRoutes routes, own_sidecar_ports());
  schema::SidecarIdentity identity;
  STEPPE_CO_TRY_VOID(
      co_await context_.services->sign_sidecar(owner_.alloc().id(), routes.service(), identity, std::move(stop)));
  STEPPE_CO_TRY_VOID(co_await put_file({name_, proxy::kIdentityFile},
                                       Secret(schema::write_json(identity, {.redact = false})), 0600, kSidecarOwner));
  co_return Result<>();
}

io::Task<Result<uint64_t>> TaskRunner::write_sidecar_routes(uint64_t seen, io::Deadline deadline) {
  STEPPE_CO_TRY(schema::SidecarRoutes routes, own_sidecar_ports());
  STEPPE_CO_TRY(const uint64_t index, co_await context_.services->route_sidecar(routes, seen, deadline));
  if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "the sidecar has ended");
  STEPPE_CO_TRY_VOID(
      co_await put_file({name_, proxy::kRoutesFile}, Secret(schema::write_json(routes)), 0644, kSidecarOwner));
  co_return index;
}

io::Task<TaskRunner::HookResult> TaskRunner::prepare_sidecar() {
  const std::stop_token stop = prepare_stop_.get_token();
  for (int failures = 0;; ++failures) {
    Result<> done = co_await write_sidecar_identity(stop);
    if (done.ok()) {
      const Result<uint64_t> routed =
          co_await write_sidecar_routes(0, io::Deadline::in(context_.loop, kFirstRoutesLimit, stop));
      if (routed.ok()) co_return std::nullopt;
      done = routed.error();
    }
    const std::string why = to_utf8("Connect: " + done.error().message());
    if (done.error().code() == Code::kInvalid)
      co_return HookFailure{event::with_message(event::kHookFailed, why), false};
    if (failures == 2) record(event::with_message(event::kTaskSetup, "Waiting for " + why));
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) co_return HookFailure{event::with_message(event::kHookFailed, why), true};
  }
}

io::Task<void> TaskRunner::renew_sidecar_identity(Duration first_pause, std::stop_token stop) {
  for (Duration pause = first_pause; (co_await io::sleep_for(context_.loop, pause, stop)).ok();
       pause = kSidecarRenewal) {
    for (int failures = 0;; ++failures) {
      const Result<> done = co_await write_sidecar_identity(stop);
      if (done.ok()) break;
      if (!co_await pause_for_servers(failures, done.error(), stop)) co_return;
    }
  }
}

io::Task<void> TaskRunner::follow_sidecar_routes(std::stop_token stop) {
  uint64_t seen = 0;
  for (int failures = 0; !stop.stop_requested();) {
    const Result<uint64_t> index =
        co_await write_sidecar_routes(seen, io::Deadline::in(context_.loop, kRoutesWait, stop));
    seen = index.value_or(0);
    failures = index.ok() ? 0 : failures + 1;
    if (failures == 1 && !stop.stop_requested())
      record(event::with_message(event::kTaskSetup, to_utf8("The sidecar keeps its last instances and intentions: " +
                                                            index.error().message())));
    if (!index.ok()) (void)co_await pause_for_servers(failures, index.error(), stop);
  }
}

io::Task<void> TaskRunner::pass_on_sidecar_problems(std::stop_token stop) {
  const kernel::Beneath root = owner_.directory().root();
  const auto read = [&root, path = std::format("{}/{}", name_, proxy::kProblemFile)] {
    return root.read(path, kLongestProblem).value_or("");
  };
  std::string told = co_await io::run_blocking(context_.loop, read);
  // Each event is a write of the servers', and strangers can cause problems: the pause grows with their number.
  for (int count = 1; (co_await io::sleep_for(context_.loop, kProblemLook * count, stop)).ok();) {
    const std::string problem = co_await io::run_blocking(context_.loop, read);
    if (problem.empty() || problem == told || stop.stop_requested()) continue;
    told = problem;
    record(event::with_detail(event::kDriver, "driver_message", to_utf8(problem)));
    count = std::min(count + 1, 30);
  }
}

void TaskRunner::follow_sidecar(Found found, const std::stop_token& stop) {
  // An agent does not know how old the certificate of a sidecar that it has found is.
  scope_.spawn(renew_sidecar_identity(found == Found::kStarted ? kSidecarRenewal : Duration(), stop));
  scope_.spawn(follow_sidecar_routes(stop));
  scope_.spawn(pass_on_sidecar_problems(stop));
}

}  // namespace steppe::client
