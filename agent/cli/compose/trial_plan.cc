#include "agent/cli/compose/trial_plan.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/built_images.h"
#include "agent/cli/compose/local_project.h"
#include "agent/cli/compose/pulled_images.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// The scheduler's name for this reason, which its metrics have beside the constraints.
constexpr const char* kMissingDevices = "missing devices";

io::Task<Result<schema::JobPlanReply>> plan_of(Context& context, const schema::Job& job, std::string origin = "") {
  schema::JobPlanRequest request;
  *request.mutable_job() = job;
  request.set_diff(true);
  if (!origin.empty()) request.mutable_submission()->set_source(std::move(origin));
  schema::JobPlanReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into(project_path(job.id()) + "/plan", {}, request, &reply));
  co_return reply;
}

// An image with a digest is not looked up. A built one may not have been pushed yet, so it also loses its name.
void drop_content(schema::Task& task) {
  task.clear_artifacts();
  const std::string image = model::without_digest(model::image_of(task));
  const std::string name = image.starts_with("steppe.internal/") ? "trial" : image;
  (*task.mutable_config())["image"].set_text(name + "@sha256:" + std::string(64, '0'));
}

bool is_filtered_by(const schema::JobPlanReply& plan, const std::string& attribute) {
  const auto is_its = [&](const auto& filtered) { return filtered.first.contains(attribute); };
  return std::ranges::any_of(plan.failed_tg_allocs(), [&](const auto& failed) {
    return failed.second.nodes_exhausted() == 0 && std::ranges::any_of(failed.second.constraint_filtered(), is_its);
  });
}

void drop_need(const std::string& attribute, schema::Job& job) {
  const auto drop_from = [&](auto& owner) {
    auto& all = *owner.mutable_constraints();
    const auto is_its = [&](const schema::Constraint& one) { return one.l_target().contains(attribute); };
    all.erase(std::remove_if(all.begin(), all.end(), is_its), all.end());
  };

  drop_from(job);
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    drop_from(group);
    for (schema::Task& task : *group.mutable_tasks()) drop_from(task);
  }
}

std::string action_of(const schema::TaskGroup& group, const schema::DesiredUpdates& updates,
                      const schema::JobDiff& diff) {
  if (model::is_stopped(group)) return "leave stopped";

  // A group that waits for another is not replaced in the first step, which is all that `updates` counts.
  const auto replaces = [](const schema::TaskDiff& task) {
    return std::ranges::contains(task.annotations(), "forces create/destroy update");
  };
  const auto own = std::ranges::find(diff.task_groups(), group.name(), &schema::TaskGroupDiff::name);
  if (updates.place() > 0 && updates.destructive_update() == 0) return "start";
  if (updates.destructive_update() + updates.canary() + updates.migrate() > 0) return "replace";
  return own != diff.task_groups().end() && std::ranges::any_of(own->tasks(), replaces) ? "replace" : "keep";
}

// Returns the digest that a new task gets, or "".
std::string digest_in(const schema::JobDiff& diff, const std::string& group_name) {
  const auto group = std::ranges::find(diff.task_groups(), group_name, &schema::TaskGroupDiff::name);
  if (group == diff.task_groups().end() || group->tasks().empty()) return "";

  const auto& objects = group->tasks(0).objects();
  const auto pin = std::ranges::find(objects, "ImagePin", &schema::ObjectDiff::name);
  if (pin == objects.end()) return "";
  const auto digest = std::ranges::find(pin->fields(), "Digest", &schema::FieldDiff::name);
  return digest == pin->fields().end() ? "" : digest->new_value();
}

}  // namespace

// The servers look up all tags of a new project, so this plans one that has only the images.
io::Task<Result<std::map<std::string, std::string>>> look_up_tags(Context& context, const schema::Job& job,
                                                                  std::vector<const schema::Task*> tasks) {
  schema::Job trial;
  trial.set_id(job.id() + "-trial");
  trial.set_node_pool(job.node_pool());
  *trial.mutable_datacenters() = job.datacenters();
  *trial.mutable_constraints() = job.constraints();
  (*trial.mutable_meta())[job_settings::kCompose.key] = "true";
  (*trial.mutable_meta())[job_settings::kLifeCycle.key] = "docker";
  for (const schema::Task* task : tasks) {
    schema::TaskGroup& group = *trial.add_task_groups();
    group.set_name(task->name());
    group.set_count(0);

    schema::Task& bare = *group.add_tasks();
    bare.set_name(task->name());
    bare.set_driver(task->driver());
    *bare.mutable_constraints() = task->constraints();
    *bare.mutable_resources() = task->resources();
    (*bare.mutable_config())["image"].set_text(model::image_of(*task));
  }

  std::map<std::string, std::string> digests;
  if (tasks.empty()) co_return digests;
  STEPPE_CO_TRY(const schema::JobPlanReply plan, co_await plan_of(context, trial));
  for (const schema::Task* task : tasks) {
    digests[task->name()] = digest_in(plan.diff(), task->name());
    if (!digests[task->name()].empty()) continue;

    // The plan's other warnings are not about the user's project.
    std::string why = model::image_of(*task) + " was not looked up";
    for (const std::string_view line : split(plan.warnings(), '\n')) {
      if (line.contains(model::image_of(*task))) why += std::format("\n{}", line);
    }
    co_return Error(Code::kUnavailable, why);
  }
  co_return digests;
}

io::Task<Result<schema::Harms>> check_needs(Context& context, schema::Job job, std::string origin,
                                            std::vector<compose::Need> needs) {
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      drop_content(task);
      for (const schema::RequestedDevice& device : task.resources().devices())
        needs.push_back({kMissingDevices,
                         std::format("services.{}: needs a node with the device \"{}\"", task.name(), device.name())});
    }
  }

  // A node is counted under the first constraint that it fails, so the plan is made again without that one.
  std::vector<std::string> unmet;
  schema::Harms harms;
  for (bool has_found = true; has_found;) {
    STEPPE_CO_TRY(const schema::JobPlanReply plan, co_await plan_of(context, job, origin));
    harms.assign(plan.harms().begin(), plan.harms().end());
    has_found = false;
    for (const compose::Need& need : needs) {
      if (std::ranges::contains(unmet, need.text) || !is_filtered_by(plan, need.attribute)) continue;

      unmet.push_back(need.text);
      drop_need(need.attribute, job);
      has_found = true;
    }
  }
  if (unmet.empty()) co_return harms;
  co_return Error(
      Code::kDenied,
      "no node allows it, so nothing was started. Change a node's configuration, or the file:\n" + join(unmet, "\n"));
}

io::Task<Result<bool>> has_node_with(Context& context, schema::Job job, std::string attribute, std::string value) {
  // The answer lasts, so neither the project's present node nor its other needs may decide it.
  job.set_id(job.id() + "-trial");
  job.clear_constraints();
  for (schema::TaskGroup& group : *job.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      drop_content(task);
      task.clear_constraints();
      task.mutable_resources()->clear_devices();
    }
  }

  schema::Constraint& allows = *job.add_constraints();
  allows.set_l_target(std::format("${{attr.{}}}", attribute));
  allows.set_operand("=");
  allows.set_r_target(std::move(value));
  STEPPE_CO_TRY(const schema::JobPlanReply plan, co_await plan_of(context, job));

  const auto is_placed = [](const auto& group) { return group.second.place() > 0; };
  const auto has_candidate = [](const auto& group) { return group.second.nodes_exhausted() > 0; };
  if (plan.failed_tg_allocs().empty())
    co_return std::ranges::any_of(plan.annotations().desired_tg_updates(), is_placed);
  co_return std::ranges::any_of(plan.failed_tg_allocs(), has_candidate);
}

io::Task<void> show_trial(Context& context, schema::Job job, std::vector<compose::Build> builds) {
  // The servers refuse to plan with an image or a file that they lack.
  const Result<schema::JobPlanReply> plan = co_await plan_of(context, job);

  const Result<std::optional<schema::Job>> deployed = co_await find_project_job(context, job.id());
  Result<PulledImages> pulled = PulledImages();
  if (deployed.ok() && deployed->has_value()) pulled = co_await PulledImages::read(context, **deployed);

  std::vector<Row> rows{{"Service", "Would"}};
  for (const schema::TaskGroup& group : job.task_groups()) {
    std::string action = "start, or replace if it differs";
    if (plan.ok() && plan->annotations().desired_tg_updates().contains(group.name()))
      action = action_of(group, plan->annotations().desired_tg_updates().at(group.name()), plan->diff());

    const auto was_pulled = [&](const schema::Task& task) { return pulled.ok() && !pulled->digest_for(task).empty(); };
    if (action == "keep" && std::ranges::any_of(group.tasks(), was_pulled)) action = "replace by what was pulled";

    const auto is_its = [&](const compose::Build& build) { return runs_build(job, {group.name()}, build); };
    if (std::ranges::any_of(builds, is_its))
      action = "build, and " + (action == "keep" ? "replace if the image differs" : action);
    for (const schema::Task& task : group.tasks()) rows.push_back({task.name(), action});
  }
  context.ui().line(table(rows));
}

}  // namespace steppe::cli
