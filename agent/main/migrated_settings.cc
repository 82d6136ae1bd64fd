#include "agent/main/migrated_settings.h"

#include <filesystem>
#include <format>

#include "agent/cli/core/config_files.h"
#include "agent/client/context/task_env.h"
#include "agent/client/migrations/early_defaults.h"
#include "agent/config/load.h"
#include "init/base/text.h"

namespace steppe::agent {
namespace {

Result<> add_migrated_settings(Settings& settings) {
  const std::string path = std::format("{}/{}", settings.state_dir, client::migrations::kMigratedSettingsFile);
  if (std::error_code unreadable; !std::filesystem::exists(path, unreadable)) return {};

  config::AgentConfig migrated;
  STEPPE_TRY(const std::vector<config::File> files, cli::read_config_files({path}));
  STEPPE_TRY_VOID(config::load(files, &migrated, &settings.ignored));

  settings.options.allowed_env.merge(config::read_client_options(migrated.client.options).allowed_env);
  if (!settings.logs.write_interval && !migrated.logs.write_interval.empty()) {
    STEPPE_TRY(settings.logs.write_interval, parse_duration(migrated.logs.write_interval).wrap(path));
  }
  return {};
}

}  // namespace

void migrate_node(Settings& settings, const log::Logger& logger) {
  const client::EnvMap environment = client::filter_host_env(settings.environment, settings.options.denied_env);
  const Result<> migrated = client::migrations::run_pending({.state_dir = settings.state_dir,
                                                             .alloc_dir = settings.alloc_dir,
                                                             .alloc_dir_users = settings.alloc_dir_users,
                                                             .environment = {environment.begin(), environment.end()},
                                                             .logger = logger});
  if (!migrated.ok())
    logger.warn("this node's files are not migrated; the next start tries again", {{"error", migrated.error()}});

  if (const Result<> added = add_migrated_settings(settings); !added.ok())
    logger.warn("the node's migrated settings do not apply", {{"error", added.error()}});
}

}  // namespace steppe::agent
