// The part of TaskRunner that gives a task its workload identities and its socket of the API, and renews the former.
#include <algorithm>
#include <format>

#include "agent/client/link/workload_link.h"
#include "agent/client/task/task_runner.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kSigningLimit = std::chrono::seconds(10);
constexpr Duration kSoonestRenewal = std::chrono::seconds(1);
constexpr Duration kFirstServerPause = std::chrono::milliseconds(250);
constexpr Duration kLongestServerPause = std::chrono::seconds(15);

// Those that the task gets to see.
std::vector<schema::WorkloadIdentity> identities_handed_to(const schema::Task& task) {
  std::vector<schema::WorkloadIdentity> out(task.identities().begin(), task.identities().end());
  out.emplace_back(task.identity()).set_name("default");
  std::erase_if(out, [](const schema::WorkloadIdentity& one) { return !one.env() && !one.file(); });
  return out;
}

// Beneath the task's directory.
std::string identity_file(const schema::WorkloadIdentity& identity) {
  if (!identity.filepath().empty()) return identity.filepath();
  return identity.name() == "default" ? "secrets/nomad_token" : std::format("secrets/nomad_{}.jwt", identity.name());
}

// Half of its time is left for tries that fail; tasks that started together do not come back together.
Duration until_renewal(Duration ttl, Rng& rng) {
  const auto spread = Duration(static_cast<int64_t>(rng.below(static_cast<uint64_t>(ttl.count()) / 10 + 1)));
  return std::max(kSoonestRenewal, ttl / 2 + spread);
}

}  // namespace

io::Task<bool> TaskRunner::pause_for_servers(int failures, Error why, std::stop_token stop) {
  if (stop.stop_requested()) co_return false;
  if (failures >= 4 && (failures & (failures - 1)) == 0)
    logger_.warn("the task waits for the servers", {{"error", why}});
  const Duration most = std::min(kLongestServerPause, kFirstServerPause * (1 << std::min(failures, 6)));
  const auto part = Duration(static_cast<int64_t>(context_.rng.below(static_cast<uint64_t>(most.count()) / 2)));
  co_return (co_await io::sleep_for(context_.loop, most - part, stop)).ok();
}

io::Task<Result<>> TaskRunner::sign(std::vector<schema::WorkloadIdentity> identities, std::stop_token stop) {
  if (context_.workloads == nullptr) co_return Error(Code::kUnsupported, "this client has no servers that sign");
  WorkloadLink::Signing what{Secret(context_.node->secret_id()), owner_.alloc().id(), name_, {}};
  for (const schema::WorkloadIdentity& identity : identities) what.names.push_back(identity.name());
  const MonoTime asked = context_.loop.now();
  const io::Deadline deadline = io::Deadline::in(context_.loop, kSigningLimit, stop);
  STEPPE_CO_TRY(std::vector<Secret> texts, co_await context_.workloads->sign_identities(std::move(what), deadline));
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the task needs it no more");
  for (size_t i = 0; i < identities.size(); ++i) {
    Token& token = tokens_[identities[i].name()];
    token = {.text = std::move(texts[i])};
    const Duration ttl = std::min<Duration>(Duration(identities[i].ttl()), std::chrono::years(10));
    if (ttl > Duration::zero()) token.renewal = asked + until_renewal(ttl, context_.rng);
  }
  co_return Result<>();
}

io::Task<Result<>> TaskRunner::write_token(schema::WorkloadIdentity identity) {
  if (!identity.file()) co_return Result<>();
  const Place target = place(identity_file(identity));
  STEPPE_CO_TRY_VOID(co_await put_file(target, tokens_[identity.name()].text, 0644));
  co_return Result<>();
}

// Each attempt begins with new tokens. While no server answers, those of the attempt before do until they are due.
io::Task<TaskRunner::HookResult> TaskRunner::hand_out_identities() {
  const std::vector<schema::WorkloadIdentity> identities = identities_handed_to(*task_);
  if (identities.empty()) co_return std::nullopt;
  const std::stop_token stop = prepare_stop_.get_token();
  const auto held = [this](const schema::WorkloadIdentity& identity) {
    const auto token = tokens_.find(identity.name());
    return token != tokens_.end() && !token->second.text.empty() && context_.loop.now() < token->second.renewal;
  };
  Result<> done;
  for (int failures = 0;; ++failures) {
    done = co_await sign(identities, stop);
    if (done.ok() || std::ranges::all_of(identities, held)) {
      done = {};
      break;
    }
    if (refused_for_good(done.error())) break;
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) break;
  }
  for (const schema::WorkloadIdentity& identity : identities) {
    if (done.ok()) done = co_await write_token(identity);
  }
  if (done.ok()) done = open_task_api();
  if (done.ok()) co_return std::nullopt;
  co_return HookFailure{event::with_message(event::kHookFailed, "identity: " + done.error().message()), true};
}

EnvMap TaskRunner::identity_env() const {
  EnvMap out;
  if (tokens_.empty()) return out;
  for (const schema::WorkloadIdentity& identity : identities_handed_to(*task_)) {
    const auto token = tokens_.find(identity.name());
    if (!identity.env() || token == tokens_.end()) continue;
    out[identity.name() == "default" ? "NOMAD_TOKEN" : "NOMAD_TOKEN_" + identity.name()] = token->second.text.reveal();
  }
  if (api_stop_) out["NOMAD_UNIX_ADDR"] = std::format("unix://{}/api.sock", task_paths().secrets);
  return out;
}

Result<> TaskRunner::open_task_api() {
  if (api_stop_ || detached_ || context_.workloads == nullptr || !context_.workloads->open_task_api) return {};
  STEPPE_TRY(const kernel::Beneath own, owner_.directory().root().sub(name_));
  STEPPE_TRY(const kernel::Beneath secrets, own.sub("secrets"));
  std::stop_source stop;
  STEPPE_TRY(io::Task<void> serving, context_.workloads->open_task_api(secrets, stop.get_token()));
  api_stop_ = std::move(stop);
  scope_.spawn(std::move(serving));
  return {};
}

void TaskRunner::close_task_api() {
  if (api_stop_) std::exchange(api_stop_, std::nullopt)->request_stop();
}

// The agent before kept no tokens. A file tells its own age; what is in the environment is as old as the attempt.
void TaskRunner::recall_identities() {
  const std::vector<schema::WorkloadIdentity> identities = identities_handed_to(*task_);
  for (const schema::WorkloadIdentity& identity : identities) {
    Token& token = tokens_[identity.name()];
    const Duration ttl = std::min<Duration>(Duration(identity.ttl()), std::chrono::years(10));
    if (ttl <= Duration::zero()) continue;
    WallTime signed_at = machine_.snapshot().started_at;
    if (identity.file()) {
      const Place target = place(identity_file(identity));
      const auto info = owner_.directory().root().stat(target.directory + "/" + target.path);
      signed_at = WallTime{info.ok() ? info->modified_ns : 0};
    }
    const Duration age = std::clamp<Duration>(context_.loop.wall() - signed_at, Duration::zero(), ttl);
    token.renewal = context_.loop.now() + (until_renewal(ttl, context_.rng) - age);
  }
  if (identities.empty()) return;
  if (Result<> open = open_task_api(); !open.ok())
    logger_.warn("the task has no API socket", {{"error", open.error()}});
}

// Templates may show what the environment holds. A token without a ttl is signed to the same text again.
io::Task<void> TaskRunner::sign_recalled(std::stop_token stop) {
  std::vector<schema::WorkloadIdentity> lasting = identities_handed_to(*task_);
  std::erase_if(lasting, [](const schema::WorkloadIdentity& one) { return !one.env() || one.ttl() > 0; });
  for (int failures = 0; !lasting.empty(); ++failures) {
    const Result<> done = co_await sign(lasting, stop);
    if (done.ok()) co_return;
    const bool again = co_await pause_for_servers(failures, done.error(), stop);
    if (!again) co_return;
  }
}

io::Task<void> TaskRunner::renew_identities(std::stop_token stop) {
  std::vector<schema::WorkloadIdentity> identities = identities_handed_to(*task_);
  std::erase_if(identities, [](const schema::WorkloadIdentity& one) { return one.ttl() <= 0; });
  const auto renewal = [this](const schema::WorkloadIdentity& one) { return tokens_[one.name()].renewal; };
  int failures = 0;
  while (!identities.empty() && !stop.stop_requested()) {
    const schema::WorkloadIdentity next = std::ranges::min(identities, {}, renewal);
    Result<> done = co_await io::sleep_until(context_.loop, renewal(next), stop);
    std::vector<schema::WorkloadIdentity> one{next};
    if (done.ok()) done = co_await sign(std::move(one), stop);
    if (done.ok()) done = co_await write_token(next);
    if (stop.stop_requested()) co_return;
    if (!done.ok()) {
      tokens_[next.name()].renewal = context_.loop.now();
      (void)co_await pause_for_servers(failures++, done.error(), stop);
      continue;
    }
    failures = 0;
    const std::string why = std::format("Identity[{}]: new token acquired", next.name());
    if (next.change_mode() == "restart") restart(why);
    if (next.change_mode() == "signal") co_await signal_change(next.change_signal(), why);
  }
}

}  // namespace steppe::client
