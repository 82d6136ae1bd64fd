#include "agent/server/content/pull_task.h"

#include <functional>

#include "agent/model/image_pins.h"

namespace steppe::content {
namespace {

// Returns whether a variable is left.
bool replace_fixed_variables(schema::Value& value, const std::function<std::string(std::string_view)>& replace) {
  bool is_left = false;
  if (value.has_text()) {
    value.set_text(replace(value.text()));
    is_left = value.text().contains("${");
  } else if (value.has_list()) {
    for (schema::Value& item : *value.mutable_list()->mutable_items())
      is_left = replace_fixed_variables(item, replace) || is_left;
  } else if (value.has_object()) {
    auto& fields = *value.mutable_object()->mutable_fields();
    for (auto& [key, item] : fields) is_left = replace_fixed_variables(item, replace) || is_left;
    if (is_left) {
      fields.erase("username");
      fields.erase("password");
    }
  }
  return is_left;
}

}  // namespace

PullTask pull_task_of(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                      const std::string& image) {
  PullTask pull;
  pull.task.set_driver(task.driver());
  auto& config = *pull.task.mutable_config();
  config["image"].set_text(image);

  const auto replace = [&](std::string_view text) { return model::with_fixed_variables(job, group, task, text); };
  for (const char* key : {"auth", "auth_soft_fail", "force_pull"}) {
    if (!task.config().contains(key)) continue;
    config[key] = task.config().at(key);
    if (replace_fixed_variables(config[key], replace)) pull.lacks_credentials = true;
  }
  return pull;
}

}  // namespace steppe::content
