#include "agent/client/task_hooks/lease_hook.h"

#include <format>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/start_retry.h"
#include "agent/model/group_data.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/schema/alloc.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr io::Backoff::Steps kLeaseRetry{std::chrono::milliseconds(100), std::chrono::seconds(2)};
constexpr int kRenewalsPerLease = 6;

class LeaseHook final : public TaskHook {
 public:
  LeaseHook(const TaskHookContext& context, TaskVolumes& volumes, Duration lease)
      : context_(context), volumes_(volumes), lease_(lease) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    StartRetry retry(context_.loop, context_.rng, context_.logger, kLeaseRetry, [this](const Error& error) {
      const std::string waiting_for = std::format("a lease from the servers ({})", error.message());
      TaskEvent event = setup_message("Waiting for " + waiting_for);
      event.details[model::kHeldBackFor] = waiting_for;
      context_.task.emit_event(std::move(event));
    });

    while (true) {
      const Result<MonoTime> end = co_await renew(input, stop);
      if (end.ok()) {
        end_ = *end;
        co_return HookOutput{.lease_end = *end};
      }
      STEPPE_CO_TRY_VOID(co_await retry.pause(end.error(), stop));
    }
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    const bool recovered = !end_;
    bool warned = false;
    while (!stop.stop_requested()) {
      const MonoTime next = context_.loop.now() + lease_ / kRenewalsPerLease;
      const Result<MonoTime> end = co_await renew(input, stop);
      if (stop.stop_requested()) break;

      if (end.ok()) {
        const Result<> extended = co_await context_.task.extend_lease(*end);
        if (extended.ok()) end_ = *end;
        warned = false;
        if (!extended.ok() && extended.error().code() == Code::kUnsupported && recovered && !stop.stop_requested())
          co_return context_.task.restart("it was started without the lease that automatic failover needs");
      } else if (end_ && *end_ - context_.loop.now() < lease_ / 2 && !std::exchange(warned, true)) {
        context_.task.emit_event(
            driver_message(std::format("The task's lease of {} is not renewed, and the task is killed at its end: {}",
                                       format_duration(lease_), end.error().message())));
      }
      (void)co_await io::sleep_until(context_.loop, next, stop);
    }
  }

 private:
  io::Task<Result<MonoTime>> renew(const TaskInput& input, std::stop_token stop) {
    const MonoTime asked = context_.loop.now();
    STEPPE_CO_TRY_VOID(co_await volumes_.renew_lease(input.alloc->id(), {asked + lease_ / 4, std::move(stop)}));
    co_return asked + lease_;
  }

  const TaskHookContext context_;
  TaskVolumes& volumes_;
  const Duration lease_;
  std::optional<MonoTime> end_;  // as the executor has it; absent after recovery, until the first renewal
};

}  // namespace

io::Task<void> announce_shutdown(TaskVolumes& volumes, const schema::Allocation& alloc, io::Deadline deadline,
                                 const log::Logger& logger) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !model::standby_policy(alloc.job(), *group).lease) co_return;

  const Result<> told = co_await volumes.renew_lease(alloc.id(), std::move(deadline));
  if (!told.ok()) logger.warn("the servers may take this shutdown for a failure", {{"error", told.error()}});
}

io::Task<void> await_handover(io::Loop& loop, TaskVolumes& volumes, const schema::Allocation& alloc,
                              const log::Logger& logger) {
  constexpr Duration kHandoverLimit = std::chrono::seconds(15), kHandoverPoll = std::chrono::milliseconds(250);
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr || !model::standby_policy(alloc.job(), *group).overlaps) co_return;

  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): an update replaces `alloc`.
  const std::string id = alloc.id();
  const io::Deadline limit = io::Deadline::in(loop, kHandoverLimit);
  while (loop.now() < limit.at) {
    const Result<> needed = co_await volumes.renew_lease(id, limit);
    if (!needed.ok()) {
      logger.info("the wait for a successor has ended", {{"alloc_id", id}, {"cause", needed.error()}});
      co_return;
    }
    (void)co_await io::sleep_for(loop, kHandoverPoll, {});
  }
  logger.warn("no successor has become healthy before the shutdown", {{"alloc_id", id}});
}

std::unique_ptr<TaskHook> make_lease_hook(const TaskHookContext& context, const TaskInput& input,
                                          TaskVolumes& volumes) {
  const schema::TaskGroup* group = group_of(*input.alloc);
  if (group == nullptr || input.task->lifecycle().hook() == "poststop") return nullptr;

  const std::optional<Duration> lease = model::standby_policy(input.alloc->job(), *group).lease;
  return lease ? std::make_unique<LeaseHook>(context, volumes, *lease) : nullptr;
}

}  // namespace steppe::client
