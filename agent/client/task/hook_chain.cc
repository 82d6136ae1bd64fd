#include "agent/client/task/hook_chain.h"

#include <algorithm>
#include <iterator>
#include <ranges>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

void overlay(EnvMap& into, const EnvMap& layer) {
  for (const auto& [key, value] : layer) into[key] = value;
}

void add_output(HookOutput& into, HookOutput output) {
  overlay(into.process_env, output.process_env);
  std::ranges::move(output.mounts, std::back_inserter(into.mounts));
  std::ranges::move(output.devices, std::back_inserter(into.devices));
  if (output.network_namespace) into.network_namespace = std::move(output.network_namespace);
  if (output.container) into.container = std::move(output.container);
  if (output.lease_end) into.lease_end = output.lease_end;
}

io::Task<void> watch_with(TaskHook& hook, std::shared_ptr<const TaskInput> input, std::stop_token stop) {
  co_await hook.watch(*input, std::move(stop));
}

}  // namespace

void HookChain::set_hooks(TaskHooks hooks) {
  for (std::unique_ptr<TaskHook>& hook : hooks) links_.push_back({std::move(hook)});
}

TaskInput HookChain::input() const {
  TaskInput input = facts_();
  for (const Link& link : links_) {
    overlay(input.hook_env.variables, link.env.variables);
    overlay(input.hook_env.secrets, link.env.secrets);
    overlay(input.hook_env.image_volumes, link.env.image_volumes);
    input.hook_env.incomplete = input.hook_env.incomplete || link.env.incomplete;
  }
  return input;
}

SecretValues HookChain::secrets() const {
  SecretValues values([this](std::string_view value) {
    const TaskInput input = facts_();
    return input.alloc->name().contains(value) || input.alloc->namespace_() == value ||
           input.task->SerializeAsString().contains(value);
  });

  for (const Link& link : links_) {
    link.hook->add_secrets_to(values);
    for (const auto& [name, value] : link.env.secrets) values.add(value);
    for (const auto& [name, value] : link.env.variables) {
      if (name.ends_with("_TOKEN") || name.starts_with("NOMAD_TOKEN_")) values.add(value);
    }
  }
  return values;
}

io::Task<std::expected<HookOutput, HookChain::Failure>> HookChain::prepare(std::stop_token stop) {
  for (Link& link : links_) link.env = {};

  HookOutput merged;
  for (Link& link : links_) {
    TaskInput now = input();
    now.container = merged.container;

    const MonoTime began = clock_.now();
    Result<HookOutput> output = Error(Code::kCancelled, "the task was stopped");
    if (!stop.stop_requested()) output = co_await link.hook->prepare(now, stop);
    link.hook->log_prepare(logger_, clock_.now() - began, output);
    if (!output.ok()) co_return std::unexpected(Failure{link.hook->failure_event(output.error()), output.error()});

    link.env = std::move(output->env);
    add_output(merged, *std::move(output));
  }
  co_return merged;
}

io::Task<void> HookChain::rescue(uint64_t attempt) {
  const TaskInput now = input();
  for (Link& link : links_) co_await link.hook->rescue(now, attempt);
}

io::Task<void> HookChain::recover() {
  for (Link& link : links_) {
    const TaskInput now = input();
    link.env = co_await link.hook->recover(now);
  }
}

void HookChain::watch(io::Scope& scope, const std::stop_token& stop) {
  const auto now = std::make_shared<const TaskInput>(input());
  for (Link& link : links_) scope.spawn(watch_with(*link.hook, now, stop));
}

void HookChain::release() {
  for (Link& link : links_ | std::views::reverse) {
    link.hook->release();
    link.env = {};
  }
}

bool HookChain::keeps_files_over_reboot() const {
  const auto keeps = [](const Link& link) { return link.hook->survives_reboot() == TaskHook::Survives::kFiles; };
  return std::ranges::any_of(links_, keeps);
}

void HookChain::update_env(const TaskHook& hook, HookEnv env) {
  const auto link = std::ranges::find(links_, &hook, [](const Link& one) { return one.hook.get(); });
  STEPPE_ASSERT(link != links_.end());

  link->env = std::move(env);
  env_changed_.pulse();
}

io::Task<Result<>> HookChain::await_complete_env(std::stop_token stop) {
  while (std::ranges::any_of(links_, [](const Link& link) { return link.env.incomplete; }))
    STEPPE_CO_TRY_VOID(co_await env_changed_.wait({.stop = stop}));
  co_return Result<>();
}

}  // namespace steppe::client
