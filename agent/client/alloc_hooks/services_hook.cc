#include "agent/client/alloc_hooks/services_hook.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/client/context/task_group.h"
#include "agent/client/services/check_schedule.h"
#include "agent/client/services/sidecar_routes.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

using JobServices = google::protobuf::RepeatedPtrField<schema::Service>;

constexpr Duration kUsualTimeout = std::chrono::seconds(10);
// Publishing costs time for each check of the allocation, so the pause between two results' publications grows with them.
constexpr Duration kPublishPausePerCheck = std::chrono::milliseconds(4);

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

struct RunningCheck {
  std::shared_ptr<const CheckSpec> spec;
  std::string service;  // "": the task's own check
  std::string task;  // "": the group's
  CheckMachine machine;
  CheckSchedule schedule;
  CheckMachine::Begin begin = CheckMachine::Begin::kFresh;
  ProbeResult last = {};
  ProbeResult reported = {};
  int64_t at_s = 0;
  std::optional<bool> announced_failure = {};  // of a task's own check
  std::stop_source stop = {};
  io::Loop::TimerId timer = 0;  // of its next run. A sleeping coroutine would take a kilobyte

  bool resumed() const { return begin == CheckMachine::Begin::kResumed; }

  // As its on_update asks.
  bool holds_up_deployment() const {
    const std::string& on_update = spec->check.on_update();
    if (on_update == "ignore") return false;

    const CheckStatus worst = on_update == "ignore_warnings" ? CheckStatus::kWarning : CheckStatus::kPassing;
    return !machine.has_run() || machine.status() > worst;
  }

  AllocReport failure_report() const {
    const std::string& name = spec->check.name();
    const std::string verdict = std::format("check \"{}\" is {}", name, check_status_name(machine.status()));
    const std::string observed = last.observed_bytes == 0 ? "" : ": " + last.output.substr(0, last.observed_bytes);
    return {.unhealthy = verdict + ": " + last.output,
            .unhealthy_cause = {TaskCause::Kind::kCheckFails, name, verdict + observed}};
  }

  void add_state_to(schema::ServiceInstance& instance) const {
    schema::CheckState& state = *instance.add_checks();
    state.set_id(spec->id);
    state.set_name(spec->check.name());
    state.set_type(spec->check.type());
    state.set_status(std::string(check_status_name(machine.status())));
    state.set_output(reported.output);
    if (!reported.output.empty()) state.set_observed_bytes(reported.observed_bytes);
    if (reported.refused) state.set_refused_port(spec->port);
    state.set_notes(spec->check.notes());
  }
};

// A sidecar is as healthy as the service that it stands for.
void add_alias_check(schema::ServiceInstance& sidecar, const schema::ServiceInstance& service) {
  schema::CheckState& alias = *sidecar.add_checks();
  alias.set_id(sidecar.id() + ":alias");
  alias.set_name("Connect Sidecar Aliasing " + service.id());
  alias.set_type("alias");
  alias.set_status(std::string(catalog::Endpoint{.service = &service}.status()));
}

TaskProgress progress_of(const AllocInput& input, const std::string& task) {
  const auto found = std::ranges::find(input.tasks, task, &TaskProgress::name);
  return found == input.tasks.end() ? TaskProgress() : *found;
}

// Null if the command is empty.
std::shared_ptr<const CheckSpec> own_check_spec(const std::string& alloc_id, const std::string& task,
                                                const drivers::HealthCommand& command) {
  if (command.argv.empty()) return nullptr;

  CheckSpec spec{.id = std::format("_steppe-check-{}-{}", alloc_id, task)};
  spec.check.set_name("healthcheck");
  spec.check.set_type("script");
  spec.check.set_task_name(task);
  spec.check.set_command(command.argv.front());
  spec.check.mutable_args()->Add(command.argv.begin() + 1, command.argv.end());
  spec.check.set_interval(command.interval_ns);
  spec.check.set_timeout(command.timeout_ns);
  spec.check.set_failures_before_critical(command.retries);
  return std::make_shared<const CheckSpec>(std::move(spec));
}

// A task's own check runs only while the task does, and a group that waits for another may do so for long.
bool lists_only_running_tasks(const schema::TaskGroup& group) {
  return std::ranges::any_of(group.tasks(), model::asks_for_check) || !model::dependencies_of(group).empty();
}

bool is_completed(const AllocInput& input, const schema::Task& task) {
  return progress_of(input, task.name()).phase == TaskPhase::kDead && model::may_complete(input.alloc->job(), task);
}

bool has_paused_main_task(const AllocInput& input, const schema::TaskGroup& group) {
  return std::ranges::any_of(input.tasks, [&](const TaskProgress& progress) {
    if (!progress.is_paused) return false;
    const auto task = std::ranges::find(group.tasks(), progress.name, &schema::Task::name);
    return task != group.tasks().end() && !task->has_lifecycle();
  });
}

bool main_tasks_are_listed(const AllocInput& input, const schema::TaskGroup& group) {
  const bool one_runs = std::ranges::contains(input.tasks, TaskPhase::kRunning, &TaskProgress::phase);
  return std::ranges::all_of(group.tasks(), [&](const schema::Task& task) {
    const TaskProgress progress = progress_of(input, task.name());
    if (is_completed(input, task)) return one_runs;
    return task.has_lifecycle() || progress.phase == TaskPhase::kRunning || progress.stays_listed;
  });
}

class ServicesHook final : public AllocHook, private AllocChecks {
 public:
  ServicesHook(const AllocHookContext& context, const AllocInput& input, ServiceRegistry& registry,
               const NodeNetworks& networks, std::shared_ptr<const ImageChecks> image_checks)
      : context_(context),
        registry_(registry),
        networks_(networks),
        image_checks_(std::move(image_checks)),
        id_(input.alloc->id()),
        alloc_(input.alloc) {
    registry_.enroll(id_, this);
  }
  ServicesHook(const ServicesHook&) = delete;
  ~ServicesHook() override {
    stop_all();
    registry_.enroll(id_, nullptr);
  }

  void recover(const AllocInput& input) override {
    finished_ = input.phase == AllocInput::Phase::kFinished;
    if (input.phase != AllocInput::Phase::kRunning) return;

    const bool changed = update_offers(input);
    if (changed) adjust_checks(CheckMachine::Begin::kResumed);

    // What an earlier agent has reported may have ended meanwhile.
    const auto has_services = [](const schema::Task& task) { return !task.services().empty(); };
    published_ = std::ranges::any_of(group_of(*alloc_)->tasks(), has_services);
    if (changed || published_) publish();
  }

  void watch(const AllocInput& input) override {
    if (!update_offers(input)) return;

    adjust_checks(CheckMachine::Begin::kFresh);
    publish();
  }

  // For a deployment: all that should be offered is, and its checks pass.
  AllocReport report(const AllocInput&) const override {
    if (waits_for_network_) return {.unhealthy = "the group's network is not there"};
    if (!not_listed_.empty()) return {.unhealthy = not_listed_};
    for (const auto& [task, offer] : offers_) {
      if (!offer.problem.empty()) return {.unhealthy = offer.problem};
    }

    for (const auto& [id, check] : checks_) {
      if (check->holds_up_deployment()) return check->failure_report();
    }
    return {};
  }

 private:
  // The services of the group or of one task.
  struct Offer {
    std::pair<uint64_t, uint64_t> made_for;  // the allocation's version, the task's attempt
    std::vector<ServiceSpec> services = {};
    std::shared_ptr<const CheckSpec> own_check = {};  // of a task; it counts for its services and the group's
    std::string problem = {};
  };

  const schema::Allocation& alloc() const override { return *alloc_; }
  bool finished() const override { return finished_; }

  void show_checks(schema::AllocChecksReply& reply) const override {
    for (const auto& [id, check] : checks_) {
      const bool passes = check->machine.status() == CheckStatus::kPassing;
      schema::CheckResult& out = (*reply.mutable_results())[id];
      out.set_id(id);
      out.set_check(check->spec->check.name());
      out.set_group(alloc_->name());
      out.set_task(check->task);
      out.set_service(check->service);
      out.set_mode(check->spec->check.on_update() == "ignore" ? "readiness" : "healthiness");
      out.set_status(!check->machine.has_run() ? "pending" : passes ? "success" : "failure");
      out.set_output(check->last.output);
      out.set_status_code(check->last.code);
      out.set_timestamp(check->at_s);
    }
  }

  Result<> add_service(Offer& offer, const schema::Service& service, const ServicePlace& place) const {
    STEPPE_TRY(ServiceSpec spec, service_spec(service, place));
    const auto same_id = [&](const ServiceSpec& other) { return other.instance.id() == spec.instance.id(); };
    if (std::ranges::any_of(offer.services, same_id))
      *spec.instance.mutable_id() += std::format("-{}", offer.services.size());
    offer.services.push_back(std::move(spec));
    if (!service.connect().has_sidecar_service()) return {};

    Result<ServiceSpec> sidecar = service_spec(sidecar_service(service), place);
    if (!sidecar.ok()) return {Code::kInvalid, sidecar.error().message() + ": run the job again to give it a sidecar"};
    sidecar->instance.set_connect_service(offer.services.back().instance.name());
    sidecar->is_sidecar = true;
    offer.services.push_back(*std::move(sidecar));
    return {};
  }

  std::shared_ptr<const CheckSpec> own_check_of(const schema::Task& task) const {
    drivers::HealthCommand of_image;
    if (image_checks_ && image_checks_->contains({id_, task.name()})) of_image = image_checks_->at({id_, task.name()});
    return own_check_spec(id_, task.name(), model::command_to_run(model::task_check_of(task), of_image));
  }

  // Returns whether anything has changed. `checked` is the task if it asks for a check of its own.
  bool update_offer(const TaskProgress& task, const JobServices& services, bool wanted,
                    const schema::Task* checked = nullptr) {
    if (!wanted || (services.empty() && checked == nullptr)) return offers_.erase(task.name) != 0;

    const std::pair<uint64_t, uint64_t> now{version_, task.attempt};
    Offer& offer = offers_[task.name];
    if (offer.made_for == now) return false;
    offer = {.made_for = now};
    if (checked != nullptr) offer.own_check = own_check_of(*checked);

    const TaskEnv env = context_.alloc.env_of(task.name);
    const NodeNetworks::Addresses addresses = networks_.addresses(id_, task.name);
    const ServicePlace place{
        *alloc_, env, task.name, addresses.ipv4, addresses.ipv6, registry_.node_address(), addresses.node_local};
    for (const schema::Service& service : services) {
      const Result<> added = add_service(offer, service, place);
      if (added.ok()) continue;
      offer.problem = added.error().message();
      context_.alloc.emit_event(task.name, event::with_message(event::kTaskSetup, offer.problem));
    }
    return true;
  }

  bool update_offers(const AllocInput& input) {
    const schema::TaskGroup* group = group_of(*input.alloc);
    if (group == nullptr) return false;
    if (std::exchange(alloc_, input.alloc) != input.alloc) ++version_;  // also when a canary was promoted

    finished_ = input.phase == AllocInput::Phase::kFinished;
    registry_.reserve(id_, finished_ ? std::vector<uint16_t>() : ports_bound_on_host(*alloc_));

    const bool lives = input.phase == AllocInput::Phase::kRunning;
    const bool serves = lives && !has_paused_main_task(input, *group);
    waits_for_network_ = serves && !group->services().empty() && !networks_.has_group_network(*alloc_);
    const bool due = !lists_only_running_tasks(*group) || main_tasks_are_listed(input, *group);
    bool changed = update_offer({}, group->services(), serves && !waits_for_network_ && due);
    bool all_run = true;
    for (const schema::Task& task : group->tasks()) {
      TaskProgress progress = progress_of(input, task.name());
      progress.name = task.name();
      const bool runs = progress.phase == TaskPhase::kRunning;
      const schema::Task* checked = model::asks_for_check(task) ? &task : nullptr;
      if (lives && progress.stays_listed) hold_checks_of(task.name());
      else changed = update_offer(progress, task.services(), lives && runs, checked) || changed;
      all_run = all_run && (runs || task.has_lifecycle() || is_completed(input, task));
    }

    if (!all_run) hold_checks_of("");
    return changed;
  }

  // check_restart does not hold failures against tasks that are not there yet.
  void hold_checks_of(const std::string& task) {
    for (const auto& [id, check] : checks_) {
      if (check->task == task) check->machine.task_started(context_.loop.now());
    }
  }

  void adjust_checks(CheckMachine::Begin begin) {
    std::map<std::string, std::shared_ptr<RunningCheck>> before = std::exchange(checks_, {});
    const MonoTime now = context_.loop.now();
    size_t begun = 0;
    const auto keep_running = [&](const std::shared_ptr<const CheckSpec>& spec, const std::string& service,
                                  const std::string& task) {
      if (auto known = before.extract(spec->id)) checks_.insert(std::move(known));
      std::shared_ptr<RunningCheck>& check = checks_[spec->id];
      if (check) {
        check->spec = spec;  // The id does not tell whether its port has become private.
        return;
      }

      const CheckMachine machine(policy_of(spec->check), begin, now);
      const CheckSchedule schedule(Duration(spec->check.interval()), id_, begun++, begin, now);
      check = std::make_shared<RunningCheck>(spec, service, task, machine, schedule, begin);
      schedule_run(check);
    };

    for (const auto& [task, offer] : offers_) {
      if (offer.own_check) keep_running(offer.own_check, "", task);
      for (const ServiceSpec& service : offer.services) {
        for (const auto& spec : service.checks) keep_running(spec, service.instance.name(), task);
      }
    }

    for (const auto& [id, check] : before) stop_check(*check);
  }

  void schedule_run(const std::shared_ptr<RunningCheck>& check) {
    if (context_.scope.token().stop_requested() || check->stop.stop_requested()) return;

    const auto run = [this, check] { context_.scope.spawn(run_check(check)); };
    check->timer = context_.loop.start_timer(check->schedule.next_run(), run);
  }

  void stop_check(RunningCheck& check) const {
    if (check.stop.request_stop() && check.timer != 0) context_.loop.cancel_timer(check.timer);
  }

  void cancel_publication() {
    if (publish_timer_ != 0) context_.loop.cancel_timer(std::exchange(publish_timer_, 0));
  }

  void stop_all() {
    for (const auto& [id, check] : checks_) stop_check(*check);
    cancel_publication();
  }

  io::Task<ProbeResult> probe(const RunningCheck& check, std::stop_token stop) {
    const std::shared_ptr<const CheckSpec> held = check.spec;  // An update may replace it meanwhile.
    const CheckSpec& spec = *held;
    const Duration limit = spec.check.timeout() > 0 ? Duration(spec.check.timeout()) : kUsualTimeout;
    const io::Deadline deadline = io::Deadline::in(context_.loop, limit, std::move(stop));
    if (spec.check.type() != "script") co_return co_await registry_.probe(spec, deadline);

    drivers::ExecRequest request{.argv = {spec.check.command()}};
    request.argv.insert(request.argv.end(), spec.check.args().begin(), spec.check.args().end());
    if (check.service.empty()) {
      const auto replace = [&](std::string_view text) { return context_.alloc.env_of(check.task).replace(text); };
      for (std::string& word : request.argv) word = model::with_secrets(std::move(word), replace);
    }

    const auto session = co_await context_.alloc.exec(spec.check.task_name(), std::move(request));
    if (!session.ok()) co_return ProbeResult{.output = session.error().message()};
    co_return co_await probe_script(context_.loop, **session, deadline);
  }

  ProbeResult without_secrets(ProbeResult result) const {
    const size_t cut = std::min<size_t>(result.observed_bytes, result.output.size());
    const std::string observed = context_.alloc.without_secrets(result.output.substr(0, cut));
    result.output = observed + context_.alloc.without_secrets(result.output.substr(cut));
    result.observed_bytes = static_cast<uint16_t>(observed.size());
    return result;
  }

  // No catalogue shows the own check of a task without services.
  void announce_own_check(RunningCheck& check) {
    const bool fails = check.machine.has_failed();

    // The agent may have announced a failure before its restart, so the first verdict after that is always announced.
    if (!check.resumed()) check.announced_failure = check.announced_failure.value_or(false);
    if (!check.announced_failure && !fails && check.last.status != CheckStatus::kPassing) return;
    if (std::exchange(check.announced_failure, fails) == fails) return;

    TaskEvent event = event::with_message(event::kTaskSetup,
                                          fails ? "The task's health check fails" : "The task's health check passes");
    event.details[model::kTaskCheckStatus] = check_status_name(check.machine.status());
    context_.alloc.emit_event(check.task, event);
  }

  void take_result(RunningCheck& check, ProbeResult result) {
    const CheckStatus before = check.machine.status();
    const bool first = !check.machine.has_run();
    const bool held_up = check.holds_up_deployment();
    const bool restarts = check.machine.record(result.status, context_.loop.now());
    // A server that was still starting now answers 404: the cause has changed, though the status has not.
    const bool fails_otherwise = before == CheckStatus::kCritical && result.code != check.last.code;
    check.last = without_secrets(std::move(result));
    check.at_s = context_.loop.wall().unix_ns / 1'000'000'000;

    if (check.service.empty()) announce_own_check(check);
    else if (check.spec->check.type() == "script")
      registry_.script_has_run(check.spec->id, check_status_name(check.machine.status()), check.last.output);
    if (first || fails_otherwise || check.machine.status() != before) {
      check.reported = check.last;
      // A deployment must not go on before the catalogue has the result that lets it.
      if (held_up && !check.holds_up_deployment() && !checks_hold_up_deployment()) publish_results();
      else publish_results_soon();

      // A failure ends the time for which the allocation has been healthy, however soon it is over.
      if (!held_up && check.holds_up_deployment()) context_.alloc.report_changed();
    }
    if (!restarts) return;

    const std::string& task = check.task.empty() ? check.spec->check.task_name() : check.task;
    context_.alloc.restart_unhealthy(task,
                                     std::format("healthcheck: check \"{}\" unhealthy", check.spec->check.name()));
  }

  io::Task<void> run_check(std::shared_ptr<RunningCheck> check) {
    const std::stop_token stop = check->stop.get_token();
    if (stop.stop_requested()) co_return;

    ProbeResult result = co_await probe(*check, stop);
    if (stop.stop_requested()) co_return;

    // Exit code 1 is a warning to Consul, and a failure to Docker.
    if (check->service.empty() && result.status == CheckStatus::kWarning) result.status = CheckStatus::kCritical;
    if (check->schedule.ran(result.status, context_.loop.now())) take_result(*check, std::move(result));
    schedule_run(check);
  }

  bool checks_hold_up_deployment() const {
    return std::ranges::any_of(checks_, [](const auto& entry) { return entry.second->holds_up_deployment(); });
  }

  void publish_results() {
    cancel_publication();
    publish_results_at_ = context_.loop.now() + kPublishPausePerCheck * std::ssize(checks_);
    publish();
    context_.alloc.report_changed();
  }

  void publish_results_soon() {
    if (context_.loop.now() >= publish_results_at_) return publish_results();
    if (publish_timer_ == 0)
      publish_timer_ = context_.loop.start_timer(publish_results_at_, [this] { publish_results(); });
  }

  void add_own_checks(const std::string& owner, ServiceSpec& service) const {
    for (const auto& [task, offer] : offers_) {
      if (offer.own_check && !service.is_sidecar && (owner.empty() || owner == task))
        checks_.at(offer.own_check->id)->add_state_to(service.instance);
    }
  }

  void publish() {
    const auto unknown = [](const auto& entry) { return entry.second->resumed() && !entry.second->machine.has_run(); };
    if (std::ranges::any_of(checks_, unknown) || (offers_.empty() && !published_)) return;
    published_ = !offers_.empty();

    std::vector<ServiceSpec> services;
    for (const auto& [task, offer] : offers_) {
      for (const ServiceSpec& service : offer.services) add_own_checks(task, services.emplace_back(service));
    }
    for (size_t i = 0; i < services.size(); ++i) {
      if (services[i].is_sidecar && i > 0) add_alias_check(services[i].instance, services[i - 1].instance);
      for (const auto& spec : services[i].checks) checks_.at(spec->id)->add_state_to(services[i].instance);
    }

    const Result<> listed = registry_.publish(id_, std::move(services));
    const std::string before = std::exchange(not_listed_, listed.ok() ? "" : listed.error().message());
    if (!listed.ok() && before.empty())
      context_.alloc.emit_event("", event::with_message(event::kTaskSetup, not_listed_));
  }

  const AllocHookContext context_;
  ServiceRegistry& registry_;
  const NodeNetworks& networks_;
  const std::shared_ptr<const ImageChecks> image_checks_;  // may be null
  const std::string id_;
  std::shared_ptr<const schema::Allocation> alloc_;
  uint64_t version_ = 1;
  std::map<std::string, Offer> offers_;  // by task; "": the group's
  std::map<std::string, std::shared_ptr<RunningCheck>> checks_;  // by id
  std::string not_listed_;  // why
  bool waits_for_network_ = false, published_ = false, finished_ = false;
  MonoTime publish_results_at_;  // at the earliest
  io::Loop::TimerId publish_timer_ = 0;
  const std::stop_callback<std::function<void()>> at_stop_{context_.scope.token(), [this] { stop_all(); }};
};

}  // namespace

std::unique_ptr<AllocHook> make_services_hook(const AllocHookContext& context, const AllocInput& input,
                                              ServiceRegistry* registry, const NodeNetworks* networks,
                                              std::shared_ptr<const ImageChecks> image_checks) {
  if (registry == nullptr || networks == nullptr) return nullptr;
  return std::make_unique<ServicesHook>(context, input, *registry, *networks, std::move(image_checks));
}

}  // namespace steppe::client
