#include "agent/model/backup/dump_command.h"

namespace steppe::model {

std::vector<std::string> dump_command(const std::string& script) {
  if (!script.contains('|')) return {"/bin/sh", "-c", script};

  // Debian 12's dash lacks pipefail. With xpg_echo, bash's echo expands escapes as dash's does.
  constexpr const char* kWithPipefail = R"(
    (set -o pipefail) 2>/dev/null && exec /bin/sh -o pipefail -c "$1"
    command -v bash >/dev/null && exec bash --posix -O xpg_echo -o pipefail -c "$1"
    exec /bin/sh -c "$1")";
  return {"/bin/sh", "-c", kWithPipefail, "sh", script};
}

}  // namespace steppe::model
