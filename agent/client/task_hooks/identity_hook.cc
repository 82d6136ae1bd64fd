#include "agent/client/task_hooks/identity_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/hooks/due_time.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

using Identities = std::vector<schema::WorkloadIdentity>;

constexpr Duration kSoonestIdentityRenewal = std::chrono::seconds(1);

// Those that the task gets to see.
Identities identities_of(const schema::Task& task) {
  Identities out(task.identities().begin(), task.identities().end());
  out.emplace_back(task.identity()).set_name(std::string(kDefaultIdentity));
  std::erase_if(out, [](const schema::WorkloadIdentity& one) { return !one.env() && !one.file(); });
  return out;
}

TaskFile file_of(const TaskInput& input, const schema::WorkloadIdentity& identity) {
  if (!identity.filepath().empty()) return input.locate(identity.filepath());
  if (identity.name() == kDefaultIdentity) return {input.name(), "secrets/nomad_token"};
  return {input.name(), std::format("secrets/nomad_{}.jwt", identity.name())};
}

Duration ttl_of(const schema::WorkloadIdentity& identity) {
  return std::min<Duration>(Duration(identity.ttl()), std::chrono::years(10));
}

// Half of its time is left for tries that fail; tasks that started together do not come back together.
Duration until_renewal(Duration ttl, Rng& rng) {
  const auto spread = Duration(static_cast<int64_t>(rng.below(static_cast<uint64_t>(ttl.count()) / 10 + 1)));
  return std::max(kSoonestIdentityRenewal, ttl / 2 + spread);
}

class IdentityHook final : public TaskHook {
 public:
  IdentityHook(const TaskHookContext& context, std::shared_ptr<TaskSources> sources, WorkloadLink* servers)
      : context_(context), sources_(std::move(sources)), servers_(servers) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    const Result<> done = co_await hand_out(input, std::move(stop));
    if (!done.ok()) co_return from_outside(done.error()).wrap("identity");
    co_return HookOutput{.env = env_of(input)};
  }

  // The agent before kept no tokens. A file tells its own age; what is in the environment is as old as the attempt.
  io::Task<HookEnv> recover(const TaskInput& input) override {
    for (const schema::WorkloadIdentity& identity : identities_of(*input.task)) {
      const Duration ttl = ttl_of(identity);
      if (ttl <= Duration::zero()) continue;

      Result<WallTime> signed_at = input.started_at;
      if (identity.file()) signed_at = co_await context_.files.modified(file_of(input, identity));
      const Duration age = signed_at.ok() ? std::clamp<Duration>(context_.loop.wall() - *signed_at, {}, ttl) : ttl;
      renewals_[identity.name()] = DueTime::in(context_.loop, until_renewal(ttl, context_.rng) - age);
    }

    if (const Result<> open = open_task_api(input); !open.ok())
      context_.logger.warn("the task has no API socket", {{"error", open.error()}});

    HookEnv env = env_of(input);
    env.incomplete = !lost_by_restart(input).empty();
    co_return env;
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    if (const Identities lost = lost_by_restart(input); !lost.empty()) co_await sign_again(input, lost, stop);

    Identities expiring = identities_of(*input.task);
    std::erase_if(expiring, [](const schema::WorkloadIdentity& one) { return one.ttl() <= 0; });
    const auto renewal = [this](const schema::WorkloadIdentity& one) {
      return renewals_[one.name()].left(context_.loop);
    };

    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (!expiring.empty() && !stop.stop_requested()) {
      const schema::WorkloadIdentity next = std::ranges::min(expiring, {}, renewal);
      const Result<> renewed = co_await renew(input, next, stop);
      if (renewed.ok()) backoff.reset();
      else (void)co_await pause_for_servers(context_, backoff, renewed.error(), stop);
    }
  }

  void release() override { std::exchange(api_stop_, std::stop_source(std::nostopstate)).request_stop(); }

 private:
  Secret token_of(const schema::WorkloadIdentity& identity) const {
    return sources_->identities().token(identity.name());
  }

  HookEnv env_of(const TaskInput& input) const {
    HookEnv env;
    for (const schema::WorkloadIdentity& identity : identities_of(*input.task)) {
      const Secret token = token_of(identity);
      if (!identity.env() || token.empty()) continue;
      const bool own = identity.name() == kDefaultIdentity;
      env.variables[own ? "NOMAD_TOKEN" : "NOMAD_TOKEN_" + identity.name()] = token.reveal();
    }

    if (api_stop_.stop_possible())
      env.variables["NOMAD_UNIX_ADDR"] = std::format("unix://{}/api.sock", input.paths().secrets);
    return env;
  }

  // Templates may show what the environment holds. A token without a ttl is signed to the same text again.
  Identities lost_by_restart(const TaskInput& input) const {
    Identities lost = input.task->templates().empty() ? Identities() : identities_of(*input.task);
    std::erase_if(lost, [this](const auto& one) { return !one.env() || one.ttl() > 0 || !token_of(one).empty(); });
    return lost;
  }

  io::Task<Result<>> sign(const Identities& identities, std::stop_token stop) {
    std::vector<std::string> names;
    for (const schema::WorkloadIdentity& identity : identities) names.push_back(identity.name());

    const MonoTime asked = context_.loop.now();
    STEPPE_CO_TRY_VOID(co_await sources_->identities().sign(std::move(names), std::move(stop)));
    for (const schema::WorkloadIdentity& identity : identities) {
      if (identity.ttl() <= 0) continue;
      const MonoTime renewal = asked + until_renewal(ttl_of(identity), context_.rng);
      renewals_[identity.name()] = DueTime::in(context_.loop, renewal - context_.loop.now());
    }
    co_return Result<>();
  }

  io::Task<Result<>> write_token(const TaskInput& input, const schema::WorkloadIdentity& identity) {
    if (identity.file())
      STEPPE_CO_TRY_VOID(co_await context_.files.write(file_of(input, identity), token_of(identity)));
    co_return Result<>();
  }

  // Each attempt begins with new tokens. While no server answers, those of the attempt before do until they are due.
  // An edge node uses them also after that, and watch() renews them when it can.
  io::Task<Result<>> hand_out(const TaskInput& input, std::stop_token stop) {
    const Identities identities = identities_of(*input.task);
    const auto held = [&](const schema::WorkloadIdentity& one) {
      return !token_of(one).empty() &&
             (one.ttl() <= 0 || stores_values(input) || !renewals_[one.name()].over(context_.loop));
    };

    StartRetry retry = retry_with_events(context_);
    while (true) {
      const Result<> done = co_await sign(identities, stop);
      if (done.ok() || std::ranges::all_of(identities, held)) break;
      if (!worth_retrying(from_outside(done.error()))) co_return done;
      STEPPE_CO_TRY_VOID(co_await retry.pause(done.error(), stop));
    }

    for (const schema::WorkloadIdentity& identity : identities)
      STEPPE_CO_TRY_VOID(co_await write_token(input, identity));
    co_return open_task_api(input);
  }

  io::Task<void> sign_again(const TaskInput& input, const Identities& lost, std::stop_token stop) {
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (!stop.stop_requested()) {
      const Result<> done = co_await sign(lost, stop);
      if (done.ok()) co_return context_.task.update_env(*this, env_of(input));
      (void)co_await pause_for_servers(context_, backoff, done.error(), stop);
    }
  }

  io::Task<Result<>> renew(const TaskInput& input, const schema::WorkloadIdentity& identity, std::stop_token stop) {
    STEPPE_CO_TRY_VOID(co_await sleep_until_due(context_.loop, renewals_[identity.name()], stop));
    const Identities one(1, identity);
    STEPPE_CO_TRY_VOID(co_await sign(one, stop));

    const Result<> written = co_await write_token(input, identity);
    if (!written.ok()) renewals_[identity.name()] = {};
    if (!written.ok() || stop.stop_requested()) co_return written;

    context_.task.update_env(*this, env_of(input));
    const std::string why = std::format("Identity[{}]: new token acquired", identity.name());
    if (identity.change_mode() == "restart") context_.task.restart(why);
    if (identity.change_mode() == "signal") co_await context_.task.signal(identity.change_signal(), why);
    co_return Result<>();
  }

  // The socket stays open between attempts.
  Result<> open_task_api(const TaskInput& input) {
    if (api_stop_.stop_possible() || servers_ == nullptr || !servers_->open_task_api) return {};

    std::stop_source stop;
    STEPPE_TRY(const kernel::Beneath own, input.directory->root().sub(input.name()));
    STEPPE_TRY(const kernel::Beneath secrets, own.sub("secrets"));
    STEPPE_TRY(io::Task<void> serving, servers_->open_task_api(secrets, stop.get_token()));

    api_stop_ = stop;
    context_.scope.spawn(serve_task_api(std::move(serving), std::move(stop)));
    return {};
  }

  io::Task<void> serve_task_api(io::Task<void> serving, std::stop_source stop) {
    const std::stop_callback relay(context_.scope.token(), [&stop] { stop.request_stop(); });
    co_await std::move(serving);
  }

  const TaskHookContext context_;
  const std::shared_ptr<TaskSources> sources_;
  WorkloadLink* servers_;
  std::map<std::string, DueTime> renewals_;     // by the name of each identity that has a ttl
  std::stop_source api_stop_{std::nostopstate};  // has a state while the socket is open
};

}  // namespace

std::unique_ptr<TaskHook> make_identity_hook(const TaskHookContext& context, const TaskInput& input,
                                             std::shared_ptr<TaskSources> sources, WorkloadLink* servers) {
  if (identities_of(*input.task).empty()) return nullptr;
  return std::make_unique<IdentityHook>(context, std::move(sources), servers);
}

}  // namespace steppe::client
