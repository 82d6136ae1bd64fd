#include "agent/main/early_defaults.h"

#include <format>

#include "agent/client/context/task_env.h"
#include "agent/config/variable_secrets.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::agent {
namespace {

constexpr const char* kEarlyDefaultsFile = "early-defaults";
constexpr std::string_view kEnvLine = "env ", kLogTimingLine = "log-timing";

// Release 0.2.0 notes no version. It writes the reserve at each start, and the week's metrics as it runs.
bool is_from_early_release(const kernel::Beneath& state) {
  const auto lacks = [&](const char* path) {
    const Result<kernel::FileInfo> found = state.stat(path);
    return !found.ok() && found.error().code() == Code::kNotFound;
  };
  return state.stat("data.mdb").ok() && lacks("host_volumes_copies/.reserve") && lacks("week");
}

std::string early_lines(const Settings& settings) {
  std::string lines = settings.logs.edge ? std::format("{}\n", kLogTimingLine) : "";
  if (!settings.acl.enabled) return lines;

  for (const auto& [name, value] : client::filter_host_env(settings.environment, settings.options.denied_env)) {
    if (!config::names_credential(name)) lines += std::format("{}{}\n", kEnvLine, name);
  }
  return lines;
}

Result<std::string> recorded_lines(const Settings& settings, const log::Logger& logger) {
  STEPPE_TRY(const kernel::Beneath state, kernel::Beneath::at(settings.state_dir));
  Result<std::string> stored = state.read(kEarlyDefaultsFile, Bytes::mib(1));
  if (stored.ok() || stored.error().code() != Code::kNotFound) return stored;

  std::string lines = is_from_early_release(state) ? early_lines(settings) : "";
  const auto sync = lines.empty() ? kernel::Beneath::Sync::kNo : kernel::Beneath::Sync::kYes;
  const Result<> written = state.write(kEarlyDefaultsFile, as_bytes(lines), 0600, sync);
  if (!written.ok() && !lines.empty())
    logger.warn("the earlier release's defaults may end at the agent's next start", {{"error", written.error()}});
  return lines;
}

void keep_log_timing(logs::Settings& logs) {
  logs.write_interval = logs.write_interval.value_or(Duration::zero());
  for (auto& receiver : logs.receivers) receiver.batch_interval = receiver.batch_interval.value_or(Duration::zero());
}

}  // namespace

void keep_early_defaults(Settings& settings, const log::Logger& logger) {
  const Result<std::string> lines = recorded_lines(settings, logger);
  if (!lines.ok()) {
    logger.warn("the file early-defaults cannot be read", {{"error", lines.error()}});
    return;
  }

  for (const std::string_view written : split(*lines, '\n')) {
    const std::string_view line = trim(written);
    if (line.starts_with(kEnvLine)) settings.inherited_env.emplace(trim(line.substr(kEnvLine.size())));
    else if (line == kLogTimingLine) keep_log_timing(settings.logs);
    else if (!line.empty()) logger.warn("a line of the file early-defaults is unknown", {{"line", std::string(line)}});
  }
}

}  // namespace steppe::agent
