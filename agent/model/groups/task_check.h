#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/container.h"
#include "init/base/result.h"

namespace steppe::schema {
class OciHealthCheck;
class Task;
}  // namespace steppe::schema

// A task's own health check: its image's HEALTHCHECK, or a command in the same form. It needs no service. Pure.
namespace steppe::model {

// Details of task events: the image has a HEALTHCHECK that is not run, and the task's check has turned "passing" or
// "critical" after its first pass.
inline constexpr const char *kImageCheckUnused = "image_healthcheck_unused", *kTaskCheckStatus = "healthcheck_status";

struct TaskCheck {
  enum class Source : uint8_t { kUnsaid, kOff, kImage, kJob };
  Source source = Source::kUnsaid;
  drivers::HealthCommand command = {};  // has `argv` only for kJob
};

// kInvalid names the key, and what it takes.
Result<TaskCheck> parse_task_check(const schema::Task& task);
// For a stored job. An earlier release may have stored any value, which then counts as none.
TaskCheck task_check_of(const schema::Task& task);
bool asks_for_check(const schema::Task& task);
// Whether the main tasks wait until the check of this prestart sidecar passes.
bool is_awaited(const schema::Task& task);

// Passes each ${secret.BLOCK.ITEM} in a word of a check's command to `replace`. Other variables are left to the shell.
std::string with_secrets(std::string word, const std::function<std::string(std::string_view)>& replace);

// The command of a Docker health check, in which `shell` runs a CMD-SHELL test and may be empty. It has no `argv` for
// NONE, and for a test of another kind.
drivers::HealthCommand health_command_of(const schema::OciHealthCheck& check, std::vector<std::string> shell = {});

// What the task runs, with the job's values over the image's, and Docker's defaults for the rest. It may have no `argv`.
drivers::HealthCommand command_to_run(const TaskCheck& check, const drivers::HealthCommand& of_image);

}  // namespace steppe::model
