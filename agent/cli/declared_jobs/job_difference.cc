#include "agent/cli/declared_jobs/job_difference.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/declared_jobs/file_words.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/diff.h"
#include "agent/model/update_kind.h"
#include "agent/schema/plan.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

bool may_show(const std::string& field, const std::string& value, const Secrecy& secrecy) {
  if (value.empty() || value == "true" || value == "false" || field == "Count") return true;
  if (!secrecy.has_secret_inputs) return true;

  const auto is_inside = [&](const auto& secret) { return !secret.second.empty() && value.contains(secret.second); };
  return std::ranges::none_of(secrecy.values, is_inside) && (parse_int(value).ok() || secrecy.texts.contains(value));
}

// An upload keeps its digest, by which one sees that its files have changed.
std::string hidden(const std::string& field, const std::string& value) {
  const Result<content::ArtifactName> upload = content::ArtifactName::parse(value);
  const bool is_source = field == "GetterSource" || field.ends_with("[seed][0][source]");
  return is_source && upload.ok() ? "the upload " + upload->digest : "(hidden)";
}

template <class Diff>
void hide_secrets(Diff& diff, const Secrecy& secrecy) {
  for (schema::FieldDiff& field : *diff.mutable_fields()) {
    const std::string& name = field.name();
    if (!may_show(name, field.old_value(), secrecy)) field.set_old_value(hidden(name, field.old_value()));
    if (!may_show(name, field.new_value(), secrecy)) field.set_new_value(hidden(name, field.new_value()));
  }
  for (schema::ObjectDiff& object : *diff.mutable_objects()) hide_secrets(object, secrecy);
}

// `task db of group "store" (2 instances)`
std::string tasks_of(const schema::Job& job, const schema::TaskGroup& group, int64_t count) {
  std::vector<std::string> names;
  for (const schema::Task& task : group.tasks()) names.push_back(task.name());

  const std::string where =
      job.type().starts_with("sys") ? "on each node" : std::format("{} instance{}", count, count == 1 ? "" : "s");
  return std::format("task{} {} of group \"{}\" ({})", names.size() == 1 ? "" : "s", join(names, ", "), group.name(),
                     where);
}

}  // namespace

Result<std::vector<std::string>> job_difference(const schema::Job& before, const schema::Job& after,
                                                const Secrecy& secrecy) {
  schema::JobDiff diff;
  STEPPE_TRY_VOID(model::diff_jobs(&before, &after, model::DiffContext::kChangesOnly, &diff));
  auto& groups = *diff.mutable_task_groups();
  const auto is_unchanged = [](const schema::TaskGroupDiff& group) { return group.type() == "None"; };
  groups.erase(std::remove_if(groups.begin(), groups.end(), is_unchanged), groups.end());

  hide_secrets(diff, secrecy);
  for (schema::TaskGroupDiff& group : *diff.mutable_task_groups()) {
    hide_secrets(group, secrecy);
    for (schema::TaskDiff& task : *group.mutable_tasks()) hide_secrets(task, secrecy);
  }

  use_file_words(diff);

  std::vector<std::string> lines;
  if (diff.type() == "None") return lines;

  // Its first line names the job.
  const std::string text = show_diff(diff, false, Ui(nullptr, nullptr, false));
  for (const std::string_view line : split(std::string_view(text).substr(text.find('\n') + 1), '\n')) {
    if (!trim(line).empty()) lines.emplace_back(line);
  }
  return lines;
}

std::vector<std::string> effects_on_tasks(const schema::Job& before, const schema::Job& after) {
  if (after.has_periodic() || after.has_parameterized_job()) return {"applies to its next runs"};

  std::vector<std::string> effects;
  for (const schema::TaskGroup& group : after.task_groups()) {
    const schema::TaskGroup* old = model::find_group(before, group.name());
    const int64_t had = old == nullptr ? 0 : old->count(), kept = std::min(had, group.count());

    if (kept > 0 && model::update_kind(before, after, group.name()) == model::UpdateKind::kDestructive)
      effects.push_back("restarts " + tasks_of(after, group, kept));
    else if (kept > 0 && after.type().ends_with("batch"))
      effects.push_back("repeats, if finished, " + tasks_of(after, group, kept));
    if (group.count() > had) effects.push_back("starts " + tasks_of(after, group, group.count() - had));
  }

  for (const schema::TaskGroup& old : before.task_groups()) {
    const schema::TaskGroup* group = model::find_group(after, old.name());
    const int64_t stopped = old.count() - (group == nullptr ? 0 : group->count());
    if (stopped > 0) effects.push_back("stops " + tasks_of(before, old, stopped));
  }
  return effects;
}

}  // namespace steppe::cli::declared
