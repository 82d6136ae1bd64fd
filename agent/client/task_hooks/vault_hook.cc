#include "agent/client/task_hooks/vault_hook.h"

#include <algorithm>

#include "agent/client/hooks/due_time.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// For the next agent. The task cannot see this directory.
constexpr const char* kKeptVaultToken = "private/vault_token";
constexpr const char* kKeptTokenKind = "private/vault_token_kind";
constexpr const char* kNotRenewable = "not renewable";
constexpr Duration kSoonestTokenRenewal = std::chrono::seconds(1);
constexpr io::Backoff::Steps kRenewalBackoff{std::chrono::seconds(2), std::chrono::seconds(16)};

class VaultHook final : public TaskHook {
 public:
  VaultHook(const TaskHookContext& context, const TaskInput& input, std::shared_ptr<TaskSources> sources)
      : context_(context),
        sources_(std::move(sources)),
        vault_(sources_->vault().vault()),
        task_(input.name()),
        block_(input.task->vault()) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput&, std::stop_token stop) override {
    if (vault_ == nullptr)
      co_return Error(Code::kUnsupported, "vault: this node has no vault block in its configuration");

    Result<> done;
    const bool expired = is_left_to_expire() && term_ != Duration::zero() && end_.over(context_.loop);
    if (token().empty() || expired) done = co_await first_login(std::move(stop));
    if (done.ok() && !keeping_.stop_possible()) keep_token();
    if (done.ok()) done = co_await write_token();

    // Vault answers 400 for a role that does not exist, and its operator may create that while the task waits.
    if (!done.ok()) co_return Error(Code::kUnavailable, "vault: " + done.error().message());
    co_return HookOutput{.env = token_env()};
  }

  io::Task<HookEnv> recover(const TaskInput&) override {
    if (vault_ == nullptr) co_return HookEnv();

    co_await recall_token();
    keep_token();
    co_return token_env();
  }

  void release() override {
    std::exchange(keeping_, std::stop_source(std::nostopstate)).request_stop();
    if (token().empty()) return;

    context_.scope.spawn(revoke(sources_->vault().session()));
    sources_->vault().set_session({});
  }

 private:
  const Secret& token() const { return sources_->vault().session().token; }

  bool is_left_to_expire() const { return !renewable_ || block_.allow_token_expiration(); }

  HookEnv token_env() const {
    if (token().empty() || (block_.has_env() && !block_.env())) return {};

    HookEnv env{.variables = {{"VAULT_TOKEN", token().reveal()}}};
    const std::string& name = block_.namespace_().empty() ? vault_->default_namespace() : block_.namespace_();
    if (!name.empty()) env.variables["VAULT_NAMESPACE"] = name;
    return env;
  }

  io::Task<void> recall_token() {
    Result<std::string> kept = co_await context_.files.read({task_, kKeptVaultToken}, Bytes::kib(64));
    if (kept.ok()) sources_->vault().set_session({Secret(*std::move(kept)), block_.namespace_()});
    co_await sources_->vault().recall_leases();

    // Its term is learned by renewing it.
    term_ = kSoonestTokenRenewal;
    end_ = {};
    const Result<std::string> kind = co_await context_.files.read({task_, kKeptTokenKind}, Bytes::kib(1));
    renewable_ = !kind.ok() || *kind != kNotRenewable;
  }

  io::Task<Result<>> log_in(std::stop_token stop) {
    std::vector<std::string> names(1, "vault_" + (block_.cluster().empty() ? "default" : block_.cluster()));
    STEPPE_CO_TRY_VOID(co_await sources_->identities().sign(names, stop));

    Secret identity = sources_->identities().token(names[0]);
    STEPPE_CO_TRY(providers::Vault::Login login,
                  co_await vault_->login(std::move(identity), block_.role(), block_.namespace_(), stop));
    if (stop.stop_requested()) co_return Error(Code::kCancelled, "cancelled: the task has stopped");

    term_ = login.lease.term;
    end_ = DueTime::in(context_.loop, term_);
    renewable_ = login.lease.renewable;
    sources_->vault().set_session(std::move(login.session));
    co_return Result<>();
  }

  // A sealed or absent Vault is waited for. A refusal is the job's or the role's fault, and fails the attempt.
  io::Task<Result<>> first_login(std::stop_token stop) {
    StartRetry retry = retry_with_events(context_);
    while (true) {
      const Result<> done = co_await log_in(stop);
      if (done.ok() || !worth_retrying(done.error()) || stop.stop_requested()) co_return done;

      if (stores_values(context_.task.input())) {
        co_await recall_token();
        if (!token().empty()) co_return Result<>();
      }

      STEPPE_CO_TRY_VOID(co_await retry.pause(done.error(), stop));
    }
  }

  io::Task<Result<>> write_token() {
    Secret kind(renewable_ ? "renewable" : kNotRenewable);
    STEPPE_CO_TRY_VOID(co_await context_.files.write({task_, kKeptTokenKind}, std::move(kind), {.mode = 0600}));
    if (stores_values(context_.task.input())) {
      STEPPE_CO_TRY_VOID(co_await context_.files.store({task_, kKeptVaultToken}, token()));
    } else {
      STEPPE_CO_TRY_VOID(co_await context_.files.write({task_, kKeptVaultToken}, token(), {.mode = 0600}));
    }
    if (!block_.disable_file())
      STEPPE_CO_TRY_VOID(co_await context_.files.write({task_, "secrets/vault_token"}, token()));
    co_return Result<>();
  }

  // Returns when the token has to be replaced. While Vault cannot be reached it is kept: the task is left alone.
  io::Task<void> renew(std::stop_token stop) {
    io::Loop& loop = context_.loop;
    if (!token().empty() && (term_ == Duration::zero() || is_left_to_expire())) {
      (void)co_await io::sleep_until(loop, io::Deadline().at, stop);
      co_return;
    }

    io::Backoff backoff(loop, context_.rng, kRenewalBackoff);
    for (Duration least = kSoonestTokenRenewal; !token().empty();) {
      const Result<> slept =
          co_await sleep_until_due(loop, DueTime::in(loop, std::max(least, end_.left(loop) / 2)), stop);
      if (!slept.ok()) co_return;

      const Result<providers::VaultLease> lease = co_await vault_->renew_token(sources_->vault().session(), stop);
      if (!lease.ok() && lease.error().code() == Code::kUnavailable) {
        if (backoff.failures() == 0 || backoff.worth_logging())
          context_.logger.warn("the Vault token is not renewed yet", {{"error", lease.error()}});
        least = backoff.next();
        continue;
      }
      if (!lease.ok() || lease->term < term_ / 4) co_return;  // refused, or near its longest term

      backoff.reset();
      least = kSoonestTokenRenewal;
      term_ = std::max(term_, lease->term);
      end_ = DueTime::in(loop, lease->term);
    }
  }

  io::Task<void> replace_token(std::stop_token stop) {
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (!stop.stop_requested()) {
      Result<> done = co_await log_in(stop);
      if (done.ok()) done = co_await write_token();
      if (done.ok() || stop.stop_requested()) break;

      if (backoff.failures() == 0)
        context_.task.emit_event(setup_message("Vault: no new token yet: " + done.error().message()));
      (void)co_await pause_for_servers(context_, backoff, done.error(), stop);
    }
    if (stop.stop_requested()) co_return;

    context_.task.update_env(*this, token_env());
    const std::string why = "Vault: new Vault token acquired";
    if (block_.change_mode() == "signal") co_await context_.task.signal(block_.change_signal(), why);
    else if (block_.change_mode() != "noop") context_.task.restart(why);
  }

  // Also between attempts, and while templates wait.
  void keep_token() {
    keeping_ = std::stop_source();
    context_.scope.spawn(renew_and_replace(keeping_));
  }

  io::Task<void> renew_and_replace(std::stop_source ended) {
    const std::stop_callback relay(context_.scope.token(), [&ended] { ended.request_stop(); });
    while (!ended.stop_requested()) {
      co_await renew(ended.get_token());
      co_await replace_token(ended.get_token());
    }
  }

  io::Task<void> revoke(providers::Vault::Session session) {
    const Result<> revoked = co_await vault_->revoke_token(std::move(session), context_.scope.token());
    if (!revoked.ok()) context_.logger.debug("the Vault token is left to expire", {{"error", revoked.error()}});
  }

  const TaskHookContext context_;
  const std::shared_ptr<TaskSources> sources_;
  providers::Vault* vault_;
  const std::string task_;
  const schema::Vault block_;
  Duration term_{};  // the longest that Vault has granted the token; 0: it does not expire
  DueTime end_;
  bool renewable_ = true;  // a batch token is not
  std::stop_source keeping_{std::nostopstate};  // has a state while the token is renewed
};

}  // namespace

std::unique_ptr<TaskHook> make_vault_hook(const TaskHookContext& context, const TaskInput& input,
                                          std::shared_ptr<TaskSources> sources) {
  if (!input.task->has_vault()) return nullptr;
  return std::make_unique<VaultHook>(context, input, std::move(sources));
}

}  // namespace steppe::client
