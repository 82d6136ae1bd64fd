#include "agent/client/task_sources/task_identities.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kSigningLimit = std::chrono::seconds(10);

}  // namespace

io::Task<Result<>> TaskIdentities::sign(std::vector<std::string> names, std::stop_token stop) {
  if (servers_ == nullptr) co_return Error(Code::kUnsupported, "this client has no servers that sign");

  const TaskInput input = context_.task.input();
  WorkloadLink::Signing what{Secret(input.node->secret_id()), input.alloc->id(), input.name(), names};
  const io::Deadline deadline = io::Deadline::in(context_.loop, kSigningLimit, stop);
  STEPPE_CO_TRY(std::vector<Secret> tokens, co_await servers_->sign_identities(std::move(what), deadline));
  if (stop.stop_requested()) co_return Error(Code::kCancelled, "cancelled: the task has stopped");

  for (size_t i = 0; i < names.size(); ++i) tokens_[names[i]] = std::move(tokens[i]);
  co_return Result<>();
}

io::Task<Result<Secret>> TaskIdentities::own(std::stop_token stop) {
  if (token(kDefaultIdentity).empty()) {
    std::vector<std::string> names(1, std::string(kDefaultIdentity));
    STEPPE_CO_TRY_VOID(co_await sign(std::move(names), std::move(stop)));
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

io::Task<Result<>> pause_with_event(const TaskHookContext& context, io::Backoff& backoff, Error why,
                                    std::stop_token stop) {
  if (backoff.failures() == 0 && !stop.stop_requested())
    context.task.emit_event(event::waiting(event::kTaskSetup, "", why.message()));
  return pause_for_servers(context, backoff, std::move(why), std::move(stop));
}

}  // namespace steppe::client
