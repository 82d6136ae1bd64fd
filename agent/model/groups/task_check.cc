#include "agent/model/groups/task_check.h"

#include <format>

#include "agent/model/groups/meta_values.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/registry.pb.h"
#include "init/base/or_default.h"

namespace steppe::model {
namespace {

constexpr Duration kDockerCheckTime = std::chrono::seconds(30);  // its interval, and its timeout
constexpr int64_t kDockerCheckRetries = 3, kMaxCheckRetries = 1'000'000;
constexpr Duration kShortestCheckTime = std::chrono::milliseconds(1), kLongestCheckTime = std::chrono::days(7);

Result<int64_t> check_time(const schema::Task& task, const char* key) {
  const std::string_view text = meta_value(task, key);
  if (text.empty()) return 0;

  const Result<Duration> time = parse_duration(text);
  if (time.ok() && *time >= kShortestCheckTime && *time <= kLongestCheckTime) return time->count();
  return Error(Code::kInvalid, std::format("meta {} = \"{}\" must be a duration from 1ms to 168h", key, text));
}

Result<int64_t> check_retries(const schema::Task& task) {
  const std::string_view text = meta_value(task, kCheckRetriesKey);
  if (text.empty()) return 0;

  const int64_t retries = parse_int(text).value_or(0);
  if (retries >= 1 && retries <= kMaxCheckRetries) return retries;
  return Error(Code::kInvalid,
               std::format("meta {} = \"{}\" must be a number from 1 to {}", kCheckRetriesKey, text, kMaxCheckRetries));
}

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
                  kCheckKey));
}

int64_t first_given(int64_t of_job, int64_t of_image, int64_t usual, int64_t most) {
  return std::min(of_job > 0 ? of_job : of_image > 0 ? of_image : usual, most);
}

}  // namespace

Result<TaskCheck> parse_task_check(const schema::Task& task) {
  TaskCheck check;
  const std::string_view text = meta_value(task, kCheckKey);
  if (text == "off") {
    check.source = TaskCheck::Source::kOff;
  } else if (text == "image") {
    check.source = TaskCheck::Source::kImage;
  } else if (!text.empty()) {
    check.source = TaskCheck::Source::kJob;
    STEPPE_TRY(check.command.argv, check_arguments(text));
  }

  STEPPE_TRY(check.command.interval_ns, check_time(task, kCheckIntervalKey));
  STEPPE_TRY(check.command.timeout_ns, check_time(task, kCheckTimeoutKey));
  STEPPE_TRY(check.command.retries, check_retries(task));
  if (text.empty() && check.command != drivers::HealthCommand()) {
    return Error(
        Code::kInvalid,
        std::format("a check's interval, timeout and retries need meta {} = \"image\", or a command there", kCheckKey));
  }
  return check;
}

TaskCheck task_check_of(const schema::Task& task) { return or_default(parse_task_check(task)); }

bool asks_for_check(const schema::Task& task) {
  if (meta_value(task, kCheckKey).empty()) return false;

  const TaskCheck::Source source = task_check_of(task).source;
  return source == TaskCheck::Source::kImage || source == TaskCheck::Source::kJob;
}

bool is_awaited(const schema::Task& task) { return meta_value(task, kAwaitedKey) == "healthy"; }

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
