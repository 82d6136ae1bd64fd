#include "agent/client/migrations/migrations.h"

#include "agent/client/migrations/early_defaults.h"
#include "agent/client/migrations/open_directories.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client::migrations {
namespace {

// Append only.
constexpr Migration kMigrations[] = {
    {1, "early defaults", convert_early_defaults, "early-defaults-1"},
    {2, "open allocation directories", close_open_directories, "open-directories-1"},
};

constexpr std::string_view kMigrationsFile = "migrations";

}  // namespace

std::span<const Migration> all() { return kMigrations; }

Result<> run_pending(const Node& node) {
  STEPPE_TRY(const kernel::Beneath state, kernel::Beneath::at(node.state_dir));
  const std::string stored = state.read(kMigrationsFile, Bytes::kib(1)).value_or("0");
  const uint64_t done = parse_uint(trim(stored)).value_or(0);

  for (const Migration& migration : all()) {
    if (migration.version <= done) continue;

    STEPPE_TRY_VOID(migration.run(node).wrap(std::string(migration.name)));
    const std::string version = std::to_string(migration.version) + "\n";
    STEPPE_TRY_VOID(state.write(kMigrationsFile, as_bytes(version), 0600, kernel::Beneath::Sync::kYes));
  }
  return {};
}

}  // namespace steppe::client::migrations
