// The part of TaskRunner that fetches what its templates and `secret` blocks read: variables by one query to the servers,
// and all else by Lookups.
#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/link/workload_link.h"
#include "agent/client/services/service_host.h"
#include "agent/client/task/lookups.h"
#include "agent/client/task/task_runner.h"
#include "agent/model/consul_token.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kFetchLimit = std::chrono::seconds(10), kFetchWait = std::chrono::minutes(6);

io::Task<void> stop_at_change(Lookups& lookups, std::shared_ptr<const KnownVariables> known, io::Scope& waiting) {
  (void)co_await lookups.wait_changed(std::move(known), {.stop = waiting.token()});
  waiting.request_stop();
}

}  // namespace

Lookups* TaskRunner::lookups() {
  if (lookups_ || context_.services == nullptr) return lookups_.get();
  Lookups::Credentials credentials{
      [this] { return tokens_.contains("default") ? tokens_.at("default").text : Secret(); },
      [this] { return providers::Vault::Session{vault_token_, task_->vault().namespace_()}; },
      [this](Secret text) { scope_.spawn(keep_leases(std::move(text))); }};
  lookups_ = std::make_shared<Lookups>(*context_.services, scope_, context_.rng, std::move(credentials));
  return lookups_.get();
}

io::Task<Result<>> TaskRunner::need_own_identity(std::stop_token stop) {
  if (!tokens_["default"].text.empty()) co_return Result<>();
  std::vector<schema::WorkloadIdentity> own(1);
  own[0].set_name("default");
  co_return co_await sign(std::move(own), std::move(stop));
}

io::Task<Result<KnownVariables>> TaskRunner::ask_servers(std::vector<VariableKey> keys, uint64_t min_index,
                                                         std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await need_own_identity(stop));
  const io::Deadline deadline = io::Deadline::in(context_.loop, min_index == 0 ? kFetchLimit : kFetchWait, stop);
  Result<KnownVariables> found =
      co_await context_.workloads->watch_variables(tokens_["default"].text, std::move(keys), min_index, deadline);
  if (!found.ok() && found.error().code() == Code::kDenied) tokens_["default"].text = Secret();  // its key may be gone
  co_return found;
}

// One try, for all that the templates have read. With an index it waits for a change of any of it.
io::Task<Result<>> TaskRunner::fetch_variables(uint64_t min_index, std::stop_token stop) {
  std::set<VariableKey> others = secret_keys_;
  for (const VariableReads& reads : reads_) {
    for (const auto& [key, version] : reads.versions) others.insert(key);
  }
  const auto is_variable = [](const VariableKey& key) { return key.source == VariableKey::Source::kVariables; };
  std::vector<VariableKey> variables;
  std::ranges::copy_if(others, std::back_inserter(variables), is_variable);
  std::erase_if(others, is_variable);
  if (!others.empty() && lookups() == nullptr)
    co_return Error(Code::kUnsupported, "this client has no service catalogue");
  const auto is_key = [](const VariableKey& key) { return key.path.starts_with("/v1/kv/"); };
  if (std::ranges::any_of(others, is_key) && context_.services->takes_identities())
    STEPPE_CO_TRY_VOID(co_await need_own_identity(stop));
  if (lookups_) lookups_->want(others);
  io::Scope waiting(context_.loop);
  const std::stop_callback relay(stop, [&waiting] { waiting.request_stop(); });
  if (min_index != 0 && !others.empty()) waiting.spawn(stop_at_change(*lookups_, variables_, waiting));
  Result<KnownVariables> found = KnownVariables{.index = std::max<uint64_t>(variables_->index, 1)};
  bool interrupted = false;
  if (!variables.empty()) {
    found = co_await ask_servers(variables, min_index, waiting.token());
    interrupted = waiting.token().stop_requested();
    waiting.request_stop();
  }
  co_await waiting.join();
  Result<> done = found.ok() || interrupted ? Result<>() : found.error();
  if (min_index == 0 && !others.empty() && done.ok()) {
    done = co_await lookups_->wait_known(io::Deadline::in(context_.loop, kFetchLimit, stop));
    const bool news = !done.ok() && !stop.stop_requested() &&
                      std::exchange(told_trouble_, done.error().message()) != done.error().message();
    if (news) record(event::with_message(event::kTemplate, "Waiting: " + told_trouble_));
  }
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the task needs them no more");
  // The catalogue's changes are taken also while the servers do not answer for variables.
  KnownVariables next = found.ok() ? *std::move(found) : *variables_;
  if (lookups_) lookups_->copy_to(next);
  variables_ = std::make_shared<const KnownVariables>(std::move(next));
  co_return done;
}

io::Task<TaskRunner::HookResult> TaskRunner::obtain_consul_token() {
  if (context_.services == nullptr || !context_.services->takes_identities()) co_return std::nullopt;
  const model::TokenNeed need = model::consul_token_need(*group_of(owner_.alloc()), *task_);
  const std::stop_token stop = prepare_stop_.get_token();
  for (int failures = 0; need != model::TokenNeed::kNone; ++failures) {
    const Result<> done = co_await need_own_identity(stop);
    if (done.ok()) break;
    const std::string why = "CONSUL_HTTP_TOKEN: " + done.error().message();
    if (need == model::TokenNeed::kImplied) {
      record(event::with_message(event::kTaskSetup, "Starting without " + why));
      break;
    }
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) co_return HookFailure{event::with_message(event::kHookFailed, why), true};
  }
  co_return std::nullopt;
}

void TaskRunner::add_provider_variables(EnvMap& into) const {
  if (!vault_token_.empty() && (!task_->vault().has_env() || task_->vault().env())) {
    into["VAULT_TOKEN"] = vault_token_.reveal();
    const std::string& named = task_->vault().namespace_();
    const std::string& space = named.empty() ? context_.services->vault()->settings().space : named;
    if (!space.empty()) into["VAULT_NAMESPACE"] = space;
  }
  const auto own = tokens_.find("default");
  if (own == tokens_.end() || own->second.text.empty() || task_->env().contains("CONSUL_HTTP_TOKEN")) return;
  if (context_.services == nullptr || !context_.services->takes_identities()) return;
  if (model::consul_token_need(*group_of(owner_.alloc()), *task_) == model::TokenNeed::kNone) return;
  into["CONSUL_HTTP_TOKEN"] = into["CONSUL_TOKEN"] = own->second.text.reveal();
}

void TaskRunner::end_lookups() {
  if (lookups_) lookups_->want({});
  if (vault_stop_) vault_stop_->request_stop();
  vault_stop_.reset();
  if (!vault_token_.empty()) scope_.spawn(revoke_vault_token(std::exchange(vault_token_, {})));
}

}  // namespace steppe::client
