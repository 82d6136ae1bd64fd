#include "agent/model/image_pins.h"

#include <algorithm>
#include <optional>
#include <set>

#include "agent/model/interpolate.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

constexpr std::string_view kMetaVariablePrefix = "NOMAD_META_";

bool is_variable_of_meta(std::string_view name, const std::string& key) {
  const std::string cleaned = clean_env_name(key);
  const bool in_capitals =
      lower(name) == lower(cleaned) && name.find_first_of("abcdefghijklmnopqrstuvwxyz") == name.npos;
  return name == key || name == cleaned || in_capitals;
}

std::optional<std::string> fixed_meta(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                                      std::string_view name) {
  const auto is_it = [&](const std::string& key) { return is_variable_of_meta(name, key); };
  const schema::ParameterizedJobConfig& parameters = job.parameterized_job();
  if (!job.dispatched() && (std::ranges::any_of(parameters.meta_required(), is_it) ||
                            std::ranges::any_of(parameters.meta_optional(), is_it)))
    return std::nullopt;

  for (const auto* level : {&task.meta(), &group.meta(), &job.meta()}) {
    for (const auto& [key, value] : *level) {
      if (is_it(key)) return value;
    }
  }
  return std::nullopt;
}

}  // namespace

std::string with_fixed_variables(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                                 std::string_view text) {
  const TokenLookup of_job = [&](std::string_view name) -> std::optional<std::string> {
    if (name == "NOMAD_NAMESPACE") return job.namespace_();
    if (name == "NOMAD_GROUP_NAME") return group.name();
    if (name == "NOMAD_TASK_NAME") return task.name();
    // The children of a job have names of their own.
    if (name == "NOMAD_JOB_NAME" && !job.has_periodic() && !job.has_parameterized_job()) return job.name();
    if (!name.starts_with(kMetaVariablePrefix)) return std::nullopt;
    return fixed_meta(job, group, task, name.substr(kMetaVariablePrefix.size()));
  };

  return replace_tokens(text, [&](std::string_view name) -> std::optional<std::string> {
    const auto own = task.env().find(std::string(name));
    return own == task.env().end() ? of_job(name) : replace_tokens(own->second, of_job);
  });
}

std::string pinned_digest(const schema::Task& task, std::string_view image) {
  const schema::ImagePin& pin = task.image_pin();
  return pin.follows_tag() || pin.image() != image ? "" : pin.digest();
}

std::vector<std::string> images_of(const schema::Job& job) {
  std::set<std::string> images;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::string name = with_fixed_variables(job, group, task, image_of(task));
      if (name.empty()) continue;

      if (task.has_image_pin()) images.insert(task.image_pin().image() + "@" + task.image_pin().digest());
      if (pinned_digest(task, name).empty()) images.insert(name);
    }
  }
  return {images.begin(), images.end()};
}

}  // namespace steppe::model
