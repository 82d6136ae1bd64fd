#include "agent/client/hooks/task_input.h"

#include <algorithm>
#include <filesystem>

#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

TaskPaths host_paths_of(const TaskInput& input) {
  const std::string own = input.directory->task_path(input.name());
  return {input.directory->shared_path(), own + "/local", own + "/secrets"};
}

TaskEnv env_with_paths(const TaskInput& input, TaskPaths paths) {
  return TaskEnv({.alloc = *input.alloc,
                  .task = *input.task,
                  .node = input.node,
                  .region = input.region,
                  .paths = std::move(paths),
                  .host = input.host_env ? *input.host_env : EnvMap(),
                  .hooks = input.hook_env.variables,
                  .secrets = input.hook_env.secrets});
}

}  // namespace

TaskFile without_dots(TaskFile file) {
  if (!file.path.contains("..")) return file;

  const std::string path = std::filesystem::path(file.directory + "/" + file.path).lexically_normal();
  if (path == ".." || path.starts_with("../")) return file;

  const size_t slash = path.find('/');
  if (slash == std::string::npos) return {".", path};
  return {path.substr(0, slash), path.substr(slash + 1)};
}

const std::string& TaskInput::name() const { return task->name(); }

bool TaskInput::is_container() const { return driver.isolation == drivers::Isolation::kImage; }

TaskPaths TaskInput::paths() const {
  return isolated() ? TaskPaths{"/alloc", "/local", "/secrets"} : host_paths_of(*this);
}

TaskEnv TaskInput::env() const { return env_with_paths(*this, paths()); }

TaskFile TaskInput::locate(std::string_view destination) const {
  TaskFile file{name(), std::string(destination)};
  if (destination.contains("${")) file.path = env_with_paths(*this, host_paths_of(*this)).replace(destination);

  const std::string shared = directory->shared_path() + "/";
  const std::string own = directory->task_path(name()) + "/";
  if (file.path.starts_with(shared)) file = {"alloc", file.path.substr(shared.size())};
  else if (file.path.starts_with(own)) file.path.erase(0, own.size());

  file.path.erase(0, std::min(file.path.find_first_not_of('/'), file.path.size()));
  file = without_dots(std::move(file));

  // Such a task has the shared directory mounted in its own.
  constexpr std::string_view kMounted = "alloc/";
  if (driver.isolation == drivers::Isolation::kChroot && file.directory == name() && file.path.starts_with(kMounted))
    return {"alloc", file.path.substr(kMounted.size())};
  return file;
}

}  // namespace steppe::client
