#include "agent/client/task_sources/task_identities.h"

#include <format>

#include "agent/client/task_sources/kept_values.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kSigningLimit = std::chrono::seconds(10);
// Each line has a name, a space and a token.
constexpr const char* kStoredIdentities = "private/identities";

}  // namespace

io::Task<void> TaskIdentities::load() {
  const Result<io::Permits::Held> turn = co_await loading_.take();
  if (std::exchange(loaded_, true)) co_return;

  const TaskFile file{context_.task.input().name(), kStoredIdentities};
  const Result<std::string> text = co_await context_.files.read(file, Bytes::mib(1));
  if (!text.ok()) co_return;

  for (const std::string_view line : split(*text, '\n')) {
    if (const size_t space = line.rfind(' '); space != std::string_view::npos)
      stored_[std::string(line.substr(0, space))] = Secret(std::string(line.substr(space + 1)));
  }
}

io::Task<void> TaskIdentities::store(const std::vector<std::string>& names) {
  for (const std::string& name : names) stored_[name] = token(name);

  std::string text;
  for (const auto& [name, value] : stored_) text += std::format("{} {}\n", name, value.reveal());

  const TaskFile file{context_.task.input().name(), kStoredIdentities};
  const Result<> written = co_await context_.files.store(file, Secret(std::move(text)));
  if (!written.ok())
    context_.logger.warn("identities are not stored for a start without servers", {{"error", written.error()}});
}

io::Task<Result<>> TaskIdentities::sign(std::vector<std::string> names, std::stop_token stop) {
  if (servers_ == nullptr) co_return Error(Code::kUnsupported, "this client has no servers that sign");

  const TaskInput input = context_.task.input();
  if (stores_values(input)) co_await load();

  WorkloadLink::Signing what{Secret(input.node->secret_id()), input.alloc->id(), input.name(), names};
  const io::Deadline deadline = io::Deadline::in(context_.loop, kSigningLimit, stop);
  Result<std::vector<Secret>> tokens = co_await servers_->sign_identities(std::move(what), deadline);
  if (!tokens.ok()) {
    if (tokens.error().code() != Code::kDenied) tokens_.insert(stored_.begin(), stored_.end());
    co_return tokens.error();
  }
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "cancelled: the task has stopped");

  for (size_t i = 0; i < names.size(); ++i) tokens_[names[i]] = std::move((*tokens)[i]);
  if (stores_values(input)) co_await store(names);
  co_return Result<>();
}

io::Task<Result<Secret>> TaskIdentities::own(std::stop_token stop) {
  if (token(kDefaultIdentity).empty()) {
    std::vector<std::string> names(1, std::string(kDefaultIdentity));
    const Result<> done = co_await sign(std::move(names), std::move(stop));
    if (!done.ok() && token(kDefaultIdentity).empty()) co_return done.error();
  }
  co_return token(kDefaultIdentity);
}

Secret TaskIdentities::token(std::string_view name) const {
  const auto found = tokens_.find(name);
  return found == tokens_.end() ? Secret() : found->second;
}

void TaskIdentities::forget(std::string_view name) { tokens_.erase(std::string(name)); }

io::Task<Result<>> pause_for_servers(const TaskHookContext& context, io::Backoff& backoff, Error why,
                                     std::stop_token stop) {
  if (backoff.worth_logging() && !stop.stop_requested())
    context.logger.warn("the task waits for the servers", {{"error", why}});
  co_return co_await backoff.wait(std::move(stop));
}

StartRetry retry_with_events(const TaskHookContext& context) {
  const auto show = [&task = context.task](const Error& error) {
    task.emit_event(event::waiting(event::kTaskSetup, "", error.message()));
  };
  return {context.loop, context.rng, context.logger, kServerBackoff, show};
}

}  // namespace steppe::client
