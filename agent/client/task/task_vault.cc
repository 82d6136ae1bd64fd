// The part of TaskRunner that holds a task's Vault token: it logs in with the task's workload identity before the first
// attempt, renews the token for as long as the task lives, logs in again when that fails, and revokes it at the end.
#include <format>

#include "agent/client/services/service_host.h"
#include "agent/client/task/lookups.h"
#include "agent/client/task/task_runner.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

// For the next agent. The task cannot see this directory.
constexpr const char* kKeptVaultToken = "private/vault_token";
constexpr const char* kKeptLeases = "secrets/.vault_leases";  // likewise, but in memory
constexpr Duration kSoonestTokenRenewal = std::chrono::seconds(1);

}  // namespace

io::Task<Result<>> TaskRunner::log_in_to_vault(std::stop_token stop) {
  const schema::Vault block = task_->vault();
  std::vector<schema::WorkloadIdentity> identity(1);
  const std::string name = "vault_" + (block.cluster().empty() ? "default" : block.cluster());
  const auto own = std::ranges::find(task_->identities(), name, &schema::WorkloadIdentity::name);
  if (own != task_->identities().end()) identity[0] = *own;
  identity[0].set_name(name);
  STEPPE_CO_TRY_VOID(co_await sign(std::move(identity), stop));
  STEPPE_CO_TRY(providers::Vault::Login login,
                co_await context_.services->vault()->login(tokens_[name].text, block.role(), block.namespace_(), stop));
  vault_token_ = std::move(login.session.token);
  vault_term_ = login.lease.term;
  vault_end_ = context_.loop.now() + vault_term_;
  co_return co_await write_vault_token();
}

io::Task<Result<>> TaskRunner::write_vault_token() {
  STEPPE_CO_TRY_VOID(co_await put_file({name_, kKeptVaultToken}, vault_token_, 0600));
  if (!task_->vault().disable_file())
    STEPPE_CO_TRY_VOID(co_await put_file({name_, "secrets/vault_token"}, vault_token_, 0644));
  co_return Result<>();
}

// A sealed or absent Vault is waited for. A refusal is the job's or the role's fault, and fails the attempt.
io::Task<TaskRunner::HookResult> TaskRunner::obtain_vault_token() {
  if (!task_->has_vault()) co_return std::nullopt;
  const std::stop_token stop = prepare_stop_.get_token();
  Result<> done = Error(Code::kUnsupported, "this node has no vault block in its configuration");
  const bool configured = context_.services != nullptr && context_.services->vault() != nullptr;
  if (!vault_token_.empty()) done = co_await write_vault_token();
  for (int failures = 0; configured && vault_token_.empty(); ++failures) {
    done = co_await log_in_to_vault(stop);
    if (done.ok() || done.error().code() == Code::kDenied || done.error().code() == Code::kNotFound ||
        refused_for_good(done.error()))
      break;
    if (failures == 0 && !stop.stop_requested())
      record(event::with_message(event::kTaskSetup, "Waiting: " + done.error().message()));
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) break;
  }
  if (!vault_token_.empty() && !vault_stop_) scope_.spawn(keep_vault_token(vault_stop_.emplace()));
  if (done.ok()) co_return std::nullopt;
  co_return HookFailure{event::with_message(event::kHookFailed, "vault: " + done.error().message()), configured};
}

io::Task<void> TaskRunner::keep_leases(Secret text) {
  const Result<bool> kept = co_await put_file({name_, kKeptLeases}, std::move(text), 0600);
  if (!kept.ok()) logger_.warn("the next agent will ask Vault for new secrets", {{"error", kept.error()}});
}

void TaskRunner::recall_vault_token() {
  if (!task_->has_vault() || context_.services == nullptr || context_.services->vault() == nullptr || vault_stop_)
    return;
  vault_token_ = Secret(owner_.directory().root().read(name_ + "/" + kKeptVaultToken, Bytes::kib(64)).value_or(""));
  lookups()->recall_leases(owner_.directory().root().read(name_ + "/" + kKeptLeases, Bytes::mib(4)).value_or(""));
  // Its term is learned by renewing it.
  vault_term_ = kSoonestTokenRenewal;
  vault_end_ = context_.loop.now();
  scope_.spawn(keep_vault_token(vault_stop_.emplace()));
}

// Returns when the token has to be replaced. While Vault cannot be reached it is kept: the task is left alone.
io::Task<void> TaskRunner::renew_vault_token(std::stop_token stop) {
  if (vault_term_ == Duration::zero() || task_->vault().allow_token_expiration()) {
    (void)co_await io::sleep_until(context_.loop, io::Deadline().at, stop);
    co_return;
  }
  for (int failures = 0; !stop.stop_requested();) {
    const Duration pause =
        std::max(kSoonestTokenRenewal * (1 << std::min(failures, 4)), (vault_end_ - context_.loop.now()) / 2);
    const Result<> slept = co_await io::sleep_for(context_.loop, pause, stop);
    if (!slept.ok()) co_return;
    const auto lease =
        co_await context_.services->vault()->renew_token({vault_token_, task_->vault().namespace_()}, stop);
    failures = lease.ok() ? 0 : failures + 1;
    if (!lease.ok() && lease.error().code() == Code::kUnavailable) continue;
    if (!lease.ok() || lease->term < vault_term_ / 4) co_return;  // refused, or near its longest term
    vault_term_ = std::max(vault_term_, lease->term);
    vault_end_ = context_.loop.now() + lease->term;
  }
}

io::Task<void> TaskRunner::keep_vault_token(std::stop_source ended) {
  const std::stop_token stop = ended.get_token();
  const std::stop_callback relay(scope_.token(), [&ended] { ended.request_stop(); });
  while (!stop.stop_requested()) {
    co_await renew_vault_token(stop);
    for (int failures = 0; !stop.stop_requested(); ++failures) {
      const Result<> done = co_await log_in_to_vault(stop);
      if (done.ok()) break;
      if (failures == 0 && !stop.stop_requested())
        record(event::with_message(event::kTaskSetup, "Vault: no new token yet: " + done.error().message()));
      (void)co_await pause_for_servers(failures, done.error(), stop);
    }
    if (stop.stop_requested()) co_return;
    if (lookups_) lookups_->vault_token_changed();
    if (task_->vault().change_mode() == "signal")
      co_await signal_change(task_->vault().change_signal(), "Vault: new Vault token acquired");
    else if (task_->vault().change_mode() != "noop") restart("Vault: new Vault token acquired");
  }
}

io::Task<void> TaskRunner::revoke_vault_token(Secret token) {
  const Result<> revoked = co_await context_.services->vault()->revoke_token(
      {std::move(token), task_->vault().namespace_()}, scope_.token());
  if (!revoked.ok()) logger_.debug("the Vault token is left to expire", {{"error", revoked.error()}});
}

}  // namespace steppe::client
