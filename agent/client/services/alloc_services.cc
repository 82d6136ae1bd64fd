#include "agent/client/services/alloc_services.h"

#include <algorithm>
#include <format>

#include "agent/client/containers/container_host.h"
#include "agent/client/context/task_group.h"
#include "agent/client/services/probes.h"
#include "agent/client/services/service_host.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

// Until a check has first passed it is tried sooner than its interval, so that a deployment need not wait for that.
constexpr Duration kEagerInterval = std::chrono::milliseconds(500), kEagerFor = std::chrono::seconds(10);
constexpr Duration kShortestInterval = std::chrono::milliseconds(100), kUsualTimeout = std::chrono::seconds(10);

CheckPolicy policy_of(const schema::ServiceCheck& check) {
  const std::string& initial = check.initial_status();
  return {.initial = initial == "passing"   ? CheckStatus::kPassing
                     : initial == "warning" ? CheckStatus::kWarning
                                            : CheckStatus::kCritical,
          .successes = check.success_before_passing(),
          .failures_before_warning = check.failures_before_warning(),
          .failures_before_critical = check.failures_before_critical(),
          .restart_limit = check.check_restart().limit(),
          .grace = Duration(check.check_restart().grace()),
          .ignore_warnings = check.check_restart().ignore_warnings()};
}

}  // namespace

struct AllocServices::Check {
  CheckSpec spec;
  std::string service, task;  // "": the group's
  CheckMachine machine;
  bool resumed = false;
  ProbeResult last;
  std::string reported_output;
  int64_t at_s = 0;
  std::stop_source stop;
};

AllocServices::AllocServices(ServiceHost& host, ServiceOwner& owner, io::Scope& scope)
    : host_(host), owner_(owner), scope_(scope), id_(owner.alloc().id()) {
  host_.enroll(id_, this);
}

AllocServices::~AllocServices() { host_.enroll(id_, nullptr); }

// Returns whether anything has changed.
template <class Services>
bool AllocServices::offer(const std::string& task, const Services& services, bool wanted) {
  if (!wanted || services.empty()) return offers_.erase(task) != 0;
  const std::pair<uint64_t, uint64_t> now{version_, task.empty() ? 0 : owner_.snapshot_of(task).attempt};
  Offer& made = offers_[task];
  if (made.made_for == now) return false;
  made = {.made_for = now};
  const TaskEnv env = owner_.environment_of(task);
  const auto [ipv4, ipv6] = host_.containers().addresses(id_, task);
  const ServicePlace place{owner_.alloc(), env, task, ipv4, ipv6, host_.node_address()};
  for (const schema::Service& service : services) {
    Result<ServiceSpec> spec = service_spec(service, place);
    if (!spec.ok()) {
      owner_.tell(task, made.problem = spec.error().message());
      continue;
    }
    const auto same_id = [&](const ServiceSpec& other) { return other.instance.id() == spec->instance.id(); };
    if (std::ranges::any_of(made.services, same_id))
      *spec->instance.mutable_id() += std::format("-{}", made.services.size());
    made.services.push_back(*std::move(spec));
    if (!service.connect().has_sidecar_service()) continue;
    spec = service_spec(sidecar_service(service), place);
    if (!spec.ok()) {
      owner_.tell(task, made.problem = spec.error().message() + ": run the job again to give it a sidecar");
      continue;
    }
    spec->instance.set_connect_service(made.services.back().instance.name());
    spec->is_sidecar = true;
    made.services.push_back(*std::move(spec));
  }
  return true;
}

void AllocServices::step(Life life) {
  const schema::TaskGroup* group = group_of(owner_.alloc());
  if (group == nullptr) return;
  host_.reserve(id_, life == Life::kFinished ? std::vector<uint16_t>() : ports_bound_on_host(owner_.alloc()));
  const bool lives = life == Life::kRunning || life == Life::kRecovered;
  waits_for_network_ = lives && !group->services().empty() && !host_.containers().has_group_network(owner_.alloc());
  bool changed = offer("", group->services(), lives && !waits_for_network_);
  bool all_run = true;
  for (const schema::Task& task : group->tasks()) {
    const TaskPhase phase = owner_.snapshot_of(task.name()).phase;
    changed = offer(task.name(), task.services(), lives && phase == TaskPhase::kRunning) || changed;
    all_run = all_run && (phase == TaskPhase::kRunning || task.has_lifecycle());
  }
  // A group's checks are not held against tasks that are not there yet.
  for (const auto& [id, check] : checks_) {
    if (check->task.empty() && !all_run) check->machine.task_started(host_.loop().now());
  }
  // What an earlier agent has reported may have ended meanwhile.
  const auto has_services = [](const schema::Task& task) { return !task.services().empty(); };
  const bool doubted = life == Life::kRecovered && std::ranges::any_of(group->tasks(), has_services);
  published_ = published_ || doubted;
  if (changed) adjust_checks(life == Life::kRecovered);
  if (changed || doubted) publish();
}

void AllocServices::adjust_checks(bool resumed) {
  std::map<std::string, std::shared_ptr<Check>> before = std::exchange(checks_, {});
  for (auto& [task, made] : offers_) {
    for (const ServiceSpec& service : made.services) {
      for (const CheckSpec& spec : service.checks) {
        if (auto known = before.extract(spec.id)) checks_.insert(std::move(known));
        if (checks_.contains(spec.id)) continue;
        const CheckMachine machine(policy_of(spec.check),
                                   resumed ? CheckMachine::Begin::kResumed : CheckMachine::Begin::kFresh,
                                   host_.loop().now());
        checks_[spec.id] = std::make_shared<Check>(spec, service.instance.name(), task, machine, resumed);
        scope_.spawn(run_check(checks_[spec.id]));
      }
    }
  }
  for (const auto& [id, check] : before) check->stop.request_stop();
}

io::Task<ProbeResult> AllocServices::probe(const CheckSpec& spec, std::stop_token stop) {
  const Duration limit = spec.check.timeout() > 0 ? Duration(spec.check.timeout()) : kUsualTimeout;
  const io::Deadline deadline = io::Deadline::in(host_.loop(), limit, std::move(stop));
  if (spec.check.type() != "script") co_return co_await probe_network(host_.prober(), spec, deadline);
  drivers::ExecRequest request{.argv = {spec.check.command()}};
  request.argv.insert(request.argv.end(), spec.check.args().begin(), spec.check.args().end());
  const auto session = co_await owner_.exec_in(spec.check.task_name(), std::move(request));
  if (!session.ok()) co_return ProbeResult{.output = session.error().message()};
  co_return co_await probe_script(host_.loop(), **session, deadline);
}

void AllocServices::take_result(Check& check, ProbeResult result) {
  const CheckStatus before = check.machine.status();
  const bool first = !check.machine.has_run(), restarts = check.machine.record(result.status, host_.loop().now());
  check.last = std::move(result);
  check.at_s = host_.loop().wall().unix_ns / 1'000'000'000;
  if (check.spec.check.type() == "script")
    host_.script_has_run(check.spec.id, check_status_name(check.machine.status()), check.last.output);
  if (first || check.machine.status() != before) {
    check.reported_output = check.last.output;
    publish();
    owner_.checks_changed();
  }
  if (!restarts) return;
  const std::string& task = check.task.empty() ? check.spec.check.task_name() : check.task;
  owner_.restart_unhealthy(task, std::format("healthcheck: check \"{}\" unhealthy", check.spec.check.name()));
}

io::Task<void> AllocServices::run_check(std::shared_ptr<Check> check) {
  const std::stop_token stop = check->stop.get_token();
  const std::stop_callback relay(scope_.token(), [&check] { check->stop.request_stop(); });
  const Duration interval = std::max(Duration(check->spec.check.interval()), kShortestInterval);
  const MonoTime began = host_.loop().now();
  bool eager = !check->resumed;
  for (MonoTime due = began; !stop.stop_requested();) {
    ProbeResult result = co_await probe(check->spec, stop);
    if (stop.stop_requested()) co_return;
    const MonoTime now = host_.loop().now();
    eager = eager && result.status != CheckStatus::kPassing && now - began < kEagerFor;
    // A failure between two intervals is not counted.
    if (now >= due || result.status == CheckStatus::kPassing) {
      take_result(*check, std::move(result));
      due = now + interval;
    }
    (void)co_await io::sleep_until(host_.loop(), eager ? std::min(due, now + kEagerInterval) : due, stop);
  }
}

void AllocServices::publish() {
  const auto unknown = [](const auto& entry) { return entry.second->resumed && !entry.second->machine.has_run(); };
  if (std::ranges::any_of(checks_, unknown) || (offers_.empty() && !published_)) return;
  published_ = !offers_.empty();
  std::vector<ServiceSpec> services;
  for (const auto& [task, made] : offers_) services.insert(services.end(), made.services.begin(), made.services.end());
  const schema::ServiceInstance* before = nullptr;
  for (ServiceSpec& service : services) {
    if (service.is_sidecar && before != nullptr) {
      schema::CheckState& alias = *service.instance.add_checks();
      alias.set_id(service.instance.id() + ":alias");
      alias.set_name("Connect Sidecar Aliasing " + before->id());
      alias.set_type("alias");
      alias.set_status(std::string(catalog::Endpoint{.service = before}.status()));
    }
    before = &service.instance;
    for (const CheckSpec& spec : service.checks) {
      const Check& check = *checks_.at(spec.id);
      schema::CheckState& state = *service.instance.add_checks();
      state.set_id(spec.id);
      state.set_name(spec.check.name());
      state.set_type(spec.check.type());
      state.set_status(std::string(check_status_name(check.machine.status())));
      state.set_output(check.reported_output);
      state.set_notes(spec.check.notes());
    }
  }
  host_.publish(id_, std::move(services));
}

std::optional<std::string> AllocServices::unhealthy() const {
  if (waits_for_network_) return "the group's network is not there";
  for (const auto& [task, made] : offers_) {
    if (!made.problem.empty()) return made.problem;
  }
  for (const auto& [id, check] : checks_) {
    const std::string& on_update = check->spec.check.on_update();
    const CheckStatus worst = on_update == "ignore"            ? CheckStatus::kCritical
                              : on_update == "ignore_warnings" ? CheckStatus::kWarning
                                                               : CheckStatus::kPassing;
    if (check->machine.status() <= worst && (check->machine.has_run() || on_update == "ignore")) continue;
    return std::format("check \"{}\" is {}: {}", check->spec.check.name(), check_status_name(check->machine.status()),
                       check->last.output);
  }
  return std::nullopt;
}

void AllocServices::show_checks(schema::AllocChecksReply& reply) const {
  for (const auto& [id, check] : checks_) {
    schema::CheckResult& out = (*reply.mutable_results())[id];
    out.set_id(id);
    out.set_check(check->spec.check.name());
    out.set_group(owner_.alloc().name());
    out.set_task(check->task);
    out.set_service(check->service);
    out.set_mode(check->spec.check.on_update() == "ignore" ? "readiness" : "healthiness");
    out.set_status(!check->machine.has_run()                          ? "pending"
                   : check->machine.status() == CheckStatus::kPassing ? "success"
                                                                      : "failure");
    out.set_output(check->last.output);
    out.set_status_code(check->last.code);
    out.set_timestamp(check->at_s);
  }
}

}  // namespace steppe::client
