#pragma once

#include <optional>

#include "agent/client/hooks/task_hook.h"

// Keeps a task from starting with the text of a ${secret...} in the place of its value.
namespace steppe::client {

struct MissingSecretItem {
  std::string block, item;
  std::string present;  // says which items the block has, without their values
};

// Returns the first item that the task uses and `secrets` lacks. Pure.
std::optional<MissingSecretItem> find_missing_item(const TaskInput& input, const EnvMap& secrets);

// Fails a task that names no block of its own, as a stored job may, or whose `config` has an expression
// with a secret that cannot be evaluated. It comes after the templates, whose variables an expression may use. Null for
// a task that uses no secret.
std::unique_ptr<TaskHook> make_secret_check_hook(const TaskInput& input);

}  // namespace steppe::client
