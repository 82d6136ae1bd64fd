#include "agent/client/task_hooks/consul_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/model/consul_token.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

model::TokenNeed token_need(const TaskInput& input, const CatalogReader& catalog) {
  if (!catalog.takes_identities() || input.task->env().contains("CONSUL_HTTP_TOKEN")) return model::TokenNeed::kNone;
  return model::consul_token_need(*group_of(*input.alloc), *input.task);
}

bool needs_consul_address(const TaskInput& input, const CatalogReader& catalog) {
  const auto is_native = [](const schema::Service& service) { return service.connect().native(); };
  return std::ranges::any_of(group_of(*input.alloc)->services(), is_native) && catalog.consul_port() != 0 &&
         !input.task->env().contains("CONSUL_HTTP_ADDR");
}

class ConsulHook final : public TaskHook {
 public:
  ConsulHook(const TaskHookContext& context, std::shared_ptr<TaskSources> sources, const CatalogReader& catalog)
      : context_(context), sources_(std::move(sources)), catalog_(catalog) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    lost_token_ = false;
    const model::TokenNeed need = token_need(input, catalog_);
    if (need == model::TokenNeed::kNone) co_return HookOutput{.env = env_of(input, {})};

    // A task that only may need a token does not wait for the servers.
    io::Task<Result<Secret>> signing =
        need == model::TokenNeed::kImplied ? sources_->identities().own(stop) : await_token(stop);
    const Result<Secret> token = co_await std::move(signing);
    if (token.ok()) co_return HookOutput{.env = env_of(input, *token)};

    const Error error = token.error().wrap("CONSUL_HTTP_TOKEN");
    if (need != model::TokenNeed::kImplied) co_return error;
    context_.task.emit_event(setup_message("Starting without " + error.message()));
    co_return HookOutput{.env = env_of(input, {})};
  }

  // Templates may show the token. It is signed to the same text again.
  io::Task<HookEnv> recover(const TaskInput& input) override {
    lost_token_ = token_need(input, catalog_) != model::TokenNeed::kNone && !input.task->templates().empty();

    HookEnv env = env_of(input, {});
    env.incomplete = lost_token_;
    co_return env;
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    if (!lost_token_) co_return;

    const Result<Secret> token = co_await await_token(stop);
    if (token.ok() && !stop.stop_requested()) context_.task.update_env(*this, env_of(input, *token));
  }

 private:
  io::Task<Result<Secret>> await_token(std::stop_token stop) {
    StartRetry retry = retry_with_events(context_);
    while (true) {
      Result<Secret> token = co_await sources_->identities().own(stop);
      if (token.ok()) co_return token;
      STEPPE_CO_TRY_VOID(co_await retry.pause(token.error(), stop));
    }
  }

  HookEnv env_of(const TaskInput& input, const Secret& token) const {
    HookEnv env;
    if (!token.empty()) env.variables = {{"CONSUL_HTTP_TOKEN", token.reveal()}, {"CONSUL_TOKEN", token.reveal()}};

    // Tasks without isolation do not have the agent as their name server.
    const char* host = input.isolated() ? "consul.service.consul" : "127.0.0.1";
    if (needs_consul_address(input, catalog_))
      env.variables["CONSUL_HTTP_ADDR"] = std::format("{}:{}", host, catalog_.consul_port());
    return env;
  }

  const TaskHookContext context_;
  const std::shared_ptr<TaskSources> sources_;
  const CatalogReader& catalog_;
  bool lost_token_ = false;  // with the agent before
};

}  // namespace

std::unique_ptr<TaskHook> make_consul_hook(const TaskHookContext& context, const TaskInput& input,
                                           std::shared_ptr<TaskSources> sources, const CatalogReader* catalog) {
  // An update in place may add the service that needs either, so the job as it is now does not decide.
  if (catalog == nullptr || group_of(*input.alloc) == nullptr) return nullptr;
  return std::make_unique<ConsulHook>(context, std::move(sources), *catalog);
}

}  // namespace steppe::client
