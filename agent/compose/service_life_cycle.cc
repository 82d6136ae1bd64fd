// When a service is restarted, and how it is updated.
#include <algorithm>
#include <format>

#include "agent/compose/service.h"
#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

using namespace std::chrono_literals;

constexpr Duration kUsualHealthyDeadline = 5min, kUsualHealthyTime = 3s;
constexpr int64_t kMaxRetries = 100, kRetriesOfOneShot = 3;

struct RestartRule {
  enum class When : uint8_t { kUnsaid, kNever, kOnFailure, kAlways };
  const Node* at = nullptr;
  When when = When::kUnsaid;
  std::optional<int64_t> retries = {};
};

RestartRule read_restart(Translator& all, const Node* restart) {
  using enum RestartRule::When;
  if (restart == nullptr || restart->text.empty()) return {};

  const std::string& word = restart->text;
  if (word == "no" || word == "false") return {restart, kNever};
  if (word == "always" || word == "unless-stopped") return {restart, kAlways};
  if (!word.starts_with("on-failure")) all.report.refuse(*restart, "write no, always, on-failure or unless-stopped");

  const Result<int64_t> retries = parse_int(word.substr(word.find(':') + 1));
  return {restart, kOnFailure, retries.ok() ? std::optional(*retries) : std::nullopt};
}

RestartRule read_restart_policy(Translator& all, const Node& policy) {
  using enum RestartRule::When;
  Keys keys(&policy, all.report);
  keys.no_effect({{"delay", "it is for Swarm"}, {"window", "it is for Swarm"}});
  const std::string word = keys.text("condition");
  const std::optional<int64_t> retries = keys.number("max_attempts");

  if (word == "none" || word == "no") return {&policy, kNever};
  if (word == "on-failure") return {&policy, kOnFailure, retries};
  if (!word.empty() && word != "any" && word != "always" && word != "unless-stopped")
    all.report.refuse(policy, "write none, on-failure or any as its condition");
  return {&policy, kAlways};
}

void read_update_config(Translator& all, LifeCycle& life, Keys& deploy) {
  Keys keys = deploy.below("update_config");
  life.parallelism = keys.number("parallelism");
  life.watch_time =
      std::min<Duration>(std::max(keys.duration("delay").value_or(0s), keys.duration("monitor").value_or(0s)), 1h);
  keys.no_effect(
      {{"max_failure_ratio", "one replica that fails ends the update; a fleet takes x-steppe's max_failures"}});

  if (const Node* action = keys.scalar("failure_action")) {
    life.failure_action = action->text;
    if (action->text == "continue") all.report.note(*action, "a failed update stops, as with pause");
    else if (action->text != "pause" && action->text != "rollback")
      all.report.refuse(*action, "write rollback or pause");
  }
  if (const Node* order = keys.scalar("order")) {
    if (order->text == "start-first") life.start_first_at = order;
    else if (order->text != "stop-first") all.report.refuse(*order, "write start-first or stop-first");
  }
}

void add_restart_block(std::optional<int64_t> limit, HclBlock& owner) {
  owner.add("restart")
      .set("attempts", std::to_string(limit.value_or(10)))
      .set_text("delay", "3s")
      .set_text("interval", limit ? "24h" : "1m")
      .set_text("mode", limit ? "fail" : "delay");
}

void add_restart(Translator& all, const Group& group, const Placement& placement, HclBlock& block) {
  Service& owner = *group[0];
  std::optional<int64_t> limit;
  if (group.size() == 1) limit = owner.is_once ? owner.retries : owner.life.max_restarts;

  // See model::ends_at_failure().
  if (group.size() == 1 && owner.life.has_no_rule) {
    limit = 0;
    add_restart_block(std::nullopt, owner.task);
  }
  add_restart_block(limit, block);
  if (limit && !placement.every_node) block.add("reschedule").set("attempts", "0").set("unlimited", "false");

  for (const Service* service : group) {
    if (group.size() > 1 && service->life.max_restarts)
      all.report.note(*service->life.restart_at,
                      "it shares a network with another service, so each failure restarts it");
  }
}

// Empty if the old and the new replicas can run side by side.
std::string_view obstacle_to_overlap(const Group& group, const Placement& placement) {
  if (placement.every_node) return "each node runs one instance";
  for (const Service* service : group) {
    const bool has_static_port = std::ranges::any_of(service->ports, [&](const PublishedPort& port) {
      return port.host != 0 && address_of_port(group, port).empty();
    });
    if (service->is_once) return "it runs once";
    if (service->keeps_data) return "two versions would write to its volume";
    if (has_static_port || service->network_mode == "host") return "two versions cannot share a port of the node";
  }
  return "";
}

void add_update_config(Translator& all, const Group& group, const Placement& placement, HclBlock& update) {
  Service& owner = *group[0];
  const LifeCycle& life = owner.life;
  const int64_t count = owner.replicas * placement.instances;
  if (life.parallelism && (*life.parallelism > 0 || !placement.every_node)) {
    const int64_t asked = *life.parallelism > 0 ? *life.parallelism : count;
    update.set("max_parallel", std::to_string(placement.every_node ? asked : std::min(asked, count)));
  }
  if (life.watch_time > kUsualHealthyTime) update.set_text("min_healthy_time", format_duration(life.watch_time));

  if (life.failure_action == "rollback") update.set("auto_revert", "true");
  else if (!life.failure_action.empty()) owner.group_settings[job_settings::kRevert.key] = "off";

  if (life.start_first_at == nullptr) return;
  const std::string_view obstacle = obstacle_to_overlap(group, placement);
  if (obstacle.empty()) update.set("canary", std::to_string(count)).set("auto_promote", "true");
  else all.report.note(*life.start_first_at, std::format("the old version stops first: {}", obstacle));
}

}  // namespace

void read_life_cycle(Translator& all, Service& service, Keys& keys, Keys& deploy) {
  using enum RestartRule::When;
  RestartRule rule = read_restart(all, keys.scalar("restart"));
  if (const Node* policy = deploy.take("restart_policy")) rule = read_restart_policy(all, *policy);
  if (rule.when == kUnsaid && all.is_for_balena) rule.when = kAlways;
  if (rule.when == kOnFailure)
    service.retries = std::clamp<int64_t>(rule.retries.value_or(kRetriesOfOneShot), 0, kMaxRetries);

  if (service.name == service.group) read_update_config(all, service.life, deploy);
  else deploy.no_effect({{"update_config", "it is updated with the service whose network it joins"}});
  if (service.is_once || rule.when == kAlways) return;

  service.meta.set_text(job_settings::kCompletes.key, "true");
  service.life.restart_at = rule.at;
  service.life.has_no_rule = rule.when == kUnsaid;
  // Docker takes a limit of 0 for none.
  if (rule.when == kNever || rule.retries.value_or(0) > 0) service.life.max_restarts = service.retries;
}

void read_project_update_config(Translator& all, Keys& keys) {
  LifeCycle common;
  read_update_config(all, common, keys);
  if (common.start_first_at != nullptr)
    all.report.refuse(*common.start_first_at, "move it to the deploy.update_config of a service");

  for (Service& service : all.services) {
    LifeCycle& life = service.life;
    if (!life.parallelism) life.parallelism = common.parallelism;

    if (service.is_once) continue;
    if (life.watch_time == 0s) life.watch_time = common.watch_time;
    if (life.failure_action.empty()) life.failure_action = common.failure_action;
  }
}

void add_policies(Translator& all, const Group& group, const Placement& placement, HclBlock& block) {
  add_restart(all, group, placement, block);
  HclBlock& update = block.add("update");
  add_update_config(all, group, placement, update);

  Duration needed = group[0]->life.watch_time, to_pass = 1min;
  for (const Service* service : group) {
    needed += service->time_to_health;
    to_pass = std::max(to_pass, std::min<Duration>(service->life.time_to_pass, 24h));
  }

  // The times of an image's own check are not known here.
  const auto has_check = [](const Service* service) { return service->life.time_to_pass != 0s; };
  if (std::ranges::all_of(group, has_check))
    group[0]->group_settings[job_settings::kCheckDeadline.key] = format_duration(to_pass);
  if (needed + 1min <= kUsualHealthyDeadline) return;

  const Duration deadline = std::chrono::ceil<std::chrono::minutes>(std::min<Duration>(needed, 24h) + 1min);
  update.set_text("healthy_deadline", format_duration(deadline))
      .set_text("progress_deadline", format_duration(deadline + 5min));
}

// The constraint is part of stored jobs, and an `up` that dropped it would make a new version of each.
void add_docker_settings(Translator& all, HclBlock& job, HclBlock& meta) {
  meta.set_text(job_settings::kLifeCycle.key, "docker")
      .set_text(job_settings::kNetworking.key, "docker")
      .set_text(job_settings::kRevert.key, "stateless");

  const std::string attribute = std::format("${{attr.{}}}", model::kJobFeaturesAttribute);
  job.add("constraint")
      .set("attribute", "\"" + attribute + "\"")
      .set_text("operator", "set_contains")
      .set_text("value", model::kDockerFeature);
  all.out.needs.push_back({attribute, "the project needs a node with the built-in catalogue and task_dns"});
}

}  // namespace steppe::compose
