#include "agent/model/groups/task_check.h"

#include <format>

#include "agent/model/settings/job_settings.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/registry.pb.h"
#include "init/base/or_default.h"

namespace steppe::model {
namespace {

constexpr Duration kDockerCheckTime = std::chrono::seconds(30);  // its interval, and its timeout
constexpr int64_t kDockerCheckRetries = 3;
constexpr auto kMaxCheckRetries = static_cast<int64_t>(job_settings::kCheckRetries.type.max_number);
constexpr Duration kLongestCheckTime = job_settings::kCheckInterval.type.max_duration;

Result<std::vector<std::string>> check_arguments(std::string_view text) {
  schema::OciHealthCheck written;
  const bool is_list = text.starts_with('[') && text.ends_with(']');
  if (is_list && schema::read_json(std::format(R"({{"Test":{}}})", text), &written).ok()) {
    std::vector<std::string> argv = health_command_of(written).argv;
    if (!argv.empty()) return argv;
  }
  return Error(
      Code::kInvalid,
      std::format(R"(meta {} must be "image", "off", or a JSON list such as ["CMD", "PROGRAM", "ARGUMENT"] or )"
                  R"(["CMD-SHELL", "COMMAND"])",
                  job_settings::kCheck.key));
}

int64_t first_given(int64_t of_job, int64_t of_image, int64_t usual, int64_t most) {
  return std::min(of_job > 0 ? of_job : of_image > 0 ? of_image : usual, most);
}

}  // namespace

Result<TaskCheck> parse_task_check(const schema::Task& task) {
  TaskCheck check;
  const job_settings::Value value = job_settings::kCheck.of(task);
  if (value.word == "off") {
    check.source = TaskCheck::Source::kOff;
  } else if (value.word == "image") {
    check.source = TaskCheck::Source::kImage;
  } else if (value.is_given) {
    check.source = TaskCheck::Source::kJob;
    STEPPE_TRY(check.command.argv, check_arguments(value.text));
  }

  check.command.interval_ns = job_settings::kCheckInterval.of(task).duration.value_or(Duration()).count();
  check.command.timeout_ns = job_settings::kCheckTimeout.of(task).duration.value_or(Duration()).count();
  check.command.retries = static_cast<int64_t>(job_settings::kCheckRetries.of(task).number.value_or(0));
  if (!value.is_given && check.command != drivers::HealthCommand()) {
    return Error(Code::kInvalid,
                 std::format("a check's interval, timeout and retries need meta {} = \"image\", or a command there",
                             job_settings::kCheck.key));
  }
  return check;
}

TaskCheck task_check_of(const schema::Task& task) { return or_default(parse_task_check(task)); }

bool asks_for_check(const schema::Task& task) {
  if (!job_settings::kCheck.of(task).is_given) return false;

  const TaskCheck::Source source = task_check_of(task).source;
  return source == TaskCheck::Source::kImage || source == TaskCheck::Source::kJob;
}

bool is_awaited(const schema::Task& task) { return job_settings::kAwaited.of(task).is_given; }

std::string with_secrets(std::string word, const std::function<std::string(std::string_view)>& replace) {
  for (size_t at = 0; (at = word.find("${secret.", at)) != std::string::npos;) {
    const size_t end = word.find('}', at);
    if (end == std::string::npos) break;

    const std::string value = replace(std::string_view(word).substr(at, end + 1 - at));
    word.replace(at, end + 1 - at, value);
    at += value.size();
  }
  return word;
}

drivers::HealthCommand health_command_of(const schema::OciHealthCheck& check, std::vector<std::string> shell) {
  if (check.test_size() < 2 || (check.test(0) != "CMD" && check.test(0) != "CMD-SHELL")) return {};

  drivers::HealthCommand command{
      .interval_ns = check.interval(), .timeout_ns = check.timeout(), .retries = check.retries()};
  if (check.test(0) == "CMD-SHELL")
    command.argv = shell.empty() ? std::vector<std::string>{"/bin/sh", "-c"} : std::move(shell);
  command.argv.insert(command.argv.end(), check.test().begin() + 1, check.test().end());
  return command;
}

drivers::HealthCommand command_to_run(const TaskCheck& check, const drivers::HealthCommand& of_image) {
  if (check.source != TaskCheck::Source::kImage && check.source != TaskCheck::Source::kJob) return {};

  const drivers::HealthCommand& own = check.command;
  const int64_t usual = kDockerCheckTime.count();
  return {.argv = check.source == TaskCheck::Source::kJob ? own.argv : of_image.argv,
          .interval_ns = first_given(own.interval_ns, of_image.interval_ns, usual, kLongestCheckTime.count()),
          .timeout_ns = first_given(own.timeout_ns, of_image.timeout_ns, usual, kLongestCheckTime.count()),
          .retries = first_given(own.retries, of_image.retries, kDockerCheckRetries, kMaxCheckRetries)};
}

}  // namespace steppe::model
