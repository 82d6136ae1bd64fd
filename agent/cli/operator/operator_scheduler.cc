#include <format>
#include <functional>

#include "agent/cli/core/show.h"
#include "agent/cli/operator/commands.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

namespace {

constexpr const char* kSchedulerPath = "/v1/operator/scheduler/configuration";

// Switches that were given, with or without =false.
void merge(const Flags& flags, const char* name, const std::function<void(bool)>& set) {
  if (flags.given(name)) set(flags.on(name));
}

void merge_config(const Flags& flags, schema::SchedulerConfiguration& config) {
  schema::PreemptionConfig& preemption = *config.mutable_preemption_config();
  if (flags.given("scheduler-algorithm")) config.set_scheduler_algorithm(flags.text("scheduler-algorithm"));
  merge(flags, "memory-oversubscription", [&](bool on) { config.set_memory_oversubscription_enabled(on); });
  merge(flags, "reject-job-registration", [&](bool on) { config.set_reject_job_registration(on); });
  merge(flags, "pause-eval-broker", [&](bool on) { config.set_pause_eval_broker(on); });
  merge(flags, "preempt-batch-scheduler", [&](bool on) { preemption.set_batch_scheduler_enabled(on); });
  merge(flags, "preempt-service-scheduler", [&](bool on) { preemption.set_service_scheduler_enabled(on); });
  merge(flags, "preempt-sysbatch-scheduler", [&](bool on) { preemption.set_sys_batch_scheduler_enabled(on); });
  merge(flags, "preempt-system-scheduler", [&](bool on) { preemption.set_system_scheduler_enabled(on); });
}

}  // namespace

io::Task<int> scheduler_get_config(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<gotemplate::Value> answer =
      co_await get_data(context, kSchedulerPath, {}, "SchedulerConfigurationResponse");
  if (!answer.ok()) co_return fail(context, "querying scheduler configuration", answer.error());
  if (flags.on("json")) co_return print_value(context, *answer);

  const gotemplate::Value& config = field(*answer, "SchedulerConfig");
  const gotemplate::Value& preemption = field(config, "PreemptionConfig");
  const auto flag = [](const gotemplate::Value& of, std::string_view name) { return show_flag(flag_in(of, name)); };
  const auto number = [&](std::string_view name) { return std::to_string(number_in(config, name)); };
  context.ui().line(key_values({{"Scheduler Algorithm", text_in(config, "SchedulerAlgorithm")},
                                {"Memory Oversubscription", flag(config, "MemoryOversubscriptionEnabled")},
                                {"Reject Job Registration", flag(config, "RejectJobRegistration")},
                                {"Pause Eval Broker", flag(config, "PauseEvalBroker")},
                                {"Preemption System Scheduler", flag(preemption, "SystemSchedulerEnabled")},
                                {"Preemption Service Scheduler", flag(preemption, "ServiceSchedulerEnabled")},
                                {"Preemption Batch Scheduler", flag(preemption, "BatchSchedulerEnabled")},
                                {"Preemption SysBatch Scheduler", flag(preemption, "SysBatchSchedulerEnabled")},
                                {"Node Limit For Feasibility Checks", number("NodeLimitForFeasibilityChecks")},
                                {"Modify Index", number("ModifyIndex")}}));
  co_return 0;
}

io::Task<int> scheduler_set_config(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<uint64_t> check = flags.unsigned_number("check-index", 0);
  if (!check.ok()) co_return usage(context, check.error().message());
  schema::SchedulerConfigurationReply reply;
  Result<> got = co_await context.get_into(kSchedulerPath, {}, &reply);
  if (!got.ok()) co_return fail(context, "querying for scheduler configuration", got.error());
  schema::SchedulerSetConfigurationRequest request;
  *request.mutable_config() = reply.scheduler_config();
  const uint64_t index = reply.scheduler_config().modify_index();
  if (*check > 0 && *check != index) {
    co_return usage(
        context, std::format("Error performing check index set: the configuration is at {}, not at {}", index, *check));
  }
  merge_config(flags, *request.mutable_config());
  http::Query query;
  query.add("cas", std::to_string(index));
  schema::SchedulerSetConfigurationReply done;
  Result<> put = co_await context.put_into(kSchedulerPath, std::move(query), request, &done);
  if (!put.ok()) co_return fail(context, "setting scheduler configuration", put.error());

  context.ui().line(done.updated() ? "Scheduler configuration updated!"
                                   : "Scheduler configuration could not be atomically updated, please try again");
  co_return done.updated() ? 0 : 1;
}

}  // namespace steppe::cli
