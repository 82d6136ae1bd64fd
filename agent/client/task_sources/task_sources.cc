#include "agent/client/task_sources/task_sources.h"

#include <algorithm>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kFetchLimit = std::chrono::seconds(10), kFetchWait = std::chrono::minutes(6);

io::Task<void> stop_at_change(Lookups& lookups, std::shared_ptr<const KnownVariables> known, io::Scope& waiting) {
  (void)co_await lookups.wait_changed(std::move(known), {.stop = waiting.token()});
  waiting.request_stop();
}

// A user of Docker expects a service to start from its host's disk alone.
Error explain_wait_for_secrets(const TaskInput& input, const Error& error) {
  const bool is_unanswered = error.code() != Code::kDenied && error.code() != Code::kCancelled;
  if (!is_unanswered || stores_values(input) || !model::has_docker_life_cycle(input.alloc->job())) return error;

  return {error.code(),
          "the service needs its secrets from a server, and only an edge node (client { edge = true }) "
          "keeps them over a reboot: " +
              error.message()};
}

}  // namespace

TaskSources::TaskSources(const TaskHookContext& context, Providers providers)
    : context_(context),
      servers_(providers.servers),
      identities_(context, providers.servers),
      vault_(context, providers.vault),
      lookups_(context, providers.catalog, identities_, vault_),
      kept_(context, std::move(providers.node_values)) {}

void TaskSources::want(Reader reader, std::set<Dependency> dependencies) {
  wanted_[static_cast<size_t>(reader)] = std::move(dependencies);

  std::set<VariableRead> variables;
  std::set<Dependency> others;
  for (const std::set<Dependency>& of_reader : wanted_) {
    for (const Dependency& dependency : of_reader) {
      if (const auto* variable = std::get_if<VariableRead>(&dependency)) variables.insert(*variable);
      else others.insert(dependency);
    }
  }

  variables_.assign(variables.begin(), variables.end());
  has_lookups_ = !others.empty();
  lookups_.want(others);
}

io::Task<Result<KnownVariables>> TaskSources::ask_servers(uint64_t min_index, std::stop_token stop) {
  STEPPE_CO_TRY(Secret identity, co_await identities_.own(stop));

  const io::Deadline deadline = io::Deadline::in(context_.loop, min_index == 0 ? kFetchLimit : kFetchWait, stop);
  Result<KnownVariables> found =
      co_await servers_->watch_variables(std::move(identity), variables_, min_index, deadline);
  if (!found.ok() && found.error().code() == Code::kDenied)
    identities_.forget(kDefaultIdentity);  // its key may be gone
  co_return found;
}

io::Task<Result<>> TaskSources::await_lookups(std::stop_token stop) {
  const Result<> known = co_await lookups_.wait_known(io::Deadline::in(context_.loop, kFetchLimit, stop));
  if (known.ok() || stop.stop_requested() || known.error().message() == reported_trouble_) co_return known;

  reported_trouble_ = known.error().message();
  context_.task.emit_event(event::waiting(event::kTemplate, "", reported_trouble_));
  co_return known;
}

io::Task<Result<>> TaskSources::fetch(Wait wait, std::stop_token stop) {
  co_await kept_.load();

  io::Scope waiting(context_.loop);
  const std::stop_callback relay(stop, [&waiting] { waiting.request_stop(); });
  if (wait == Wait::kChange && has_lookups_) waiting.spawn(stop_at_change(lookups_, known_, waiting));

  Result<KnownVariables> found = KnownVariables();
  bool interrupted = false;  // by a change of one of the lookups
  if (!variables_.empty()) {
    found = co_await ask_servers(wait == Wait::kChange ? known_->index : 0, waiting.token());
    interrupted = waiting.token().stop_requested();
    waiting.request_stop();
  }
  co_await waiting.join();

  Result<> done = found.ok() || interrupted ? Result<>() : found.error();
  if (done.ok() && wait == Wait::kNo) done = co_await await_lookups(stop);
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "the task needs them no more");

  // The catalogue's changes are taken also while the servers do not answer for variables.
  KnownVariables next = found.ok() ? *std::move(found) : *known_;
  lookups_.copy_to(next);

  std::set<Dependency> wanted = wanted_[0];
  wanted.insert(wanted_[1].begin(), wanted_[1].end());
  bool complete_again = kept_.fill_in(next, wanted);
  if (!done.ok() && kept_.fall_back(next, wanted)) complete_again = true;
  known_ = std::make_shared<const KnownVariables>(std::move(next));

  co_await kept_.save(known_, std::move(wanted));
  co_return complete_again&& wait == Wait::kNo ? Result<>() : done;
}

io::Task<Result<>> TaskSources::fetch_patiently(Wait wait, std::stop_token stop) {
  StartRetry retry = retry_with_events(context_);
  while (true) {
    const Result<> done = co_await fetch(wait, stop);
    if (done.ok() || !worth_retrying(from_outside(done.error()))) co_return done;

    const bool needs_secrets = wait == Wait::kNo && !variables_.empty();
    const Error shown = needs_secrets ? explain_wait_for_secrets(context_.task.input(), done.error()) : done.error();
    const Result<> paused = co_await retry.pause(shown, stop);
    if (!paused.ok()) co_return from_outside(done.error());
  }
}

}  // namespace steppe::client
