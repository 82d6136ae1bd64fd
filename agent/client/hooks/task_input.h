#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/context/task_env.h"
#include "drivers/api/driver.h"

namespace steppe::client {

// A file of an allocation.
struct TaskFile {
  std::string directory;  // "alloc", or a task's name
  std::string path;       // beneath it
};

// The same file without "..". One that lies outside the allocation stays as it is, and cannot be opened.
TaskFile without_dots(TaskFile file);

// What a hook adds to the environment.
struct HookEnv {
  EnvMap variables = {};  // over the job's `env` block and the hooks before
  EnvMap secrets = {};    // "secret.NAME.KEY": for ${...} alone
  // After recover(): the hook has yet to fetch some of it, and calls TaskActions::update_env() when it has.
  bool incomplete = false;
  EnvMap image_volumes = {};  // the named volumes that stand for the image's VOLUMEs, by their paths in the task
};

// A task at one moment, as its hooks see it. It owns all that it refers to, so it stays valid across any wait.
struct TaskInput {
  std::shared_ptr<const schema::Allocation> alloc;
  std::shared_ptr<const schema::Task> task;
  std::shared_ptr<const schema::Node> node;
  std::shared_ptr<const AllocDir> directory;
  std::shared_ptr<const EnvMap> host_env;
  std::string region;
  drivers::Capabilities driver;

  uint64_t restarts = 0;
  WallTime started_at = {};    // of the last attempt
  bool prepared_once = false;  // what an earlier prepare() wrote is still on the disk
  bool secrets_lost = false;   // but for what was in secrets/

  // What the hooks have returned so far.
  HookEnv hook_env = {};
  std::optional<drivers::Container> container = {};

  const std::string& name() const;
  bool isolated() const { return driver.isolation != drivers::Isolation::kNone; }
  bool is_container() const;

  TaskPaths paths() const;  // as the task sees them
  TaskEnv env() const;

  // Where a destination of the job file lies. It may use ${NOMAD_ALLOC_DIR} and the like, and one that begins with a
  // slash is meant from the task's directory on.
  TaskFile locate(std::string_view destination) const;
};

}  // namespace steppe::client
