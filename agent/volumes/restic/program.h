#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/schema/backup_repositories.pb.h"
#include "init/base/secret.h"
#include "init/io/wait.h"
#include "init/sys/kernel/fd.h"

namespace steppe::restic {

// Returns restic's path on this host or machine. kUnsupported says how to get it.
Result<std::string> find_program();

struct Run {
  std::vector<std::string> arguments;
  Secret password;
  std::string scratch = {};  // an existing directory, for restic's cache and temporary files
  std::string directory = {};  // the working directory
  std::vector<Secret> environment = {};  // "KEY=VALUE"
  kernel::Fd input = {}, output = {};  // replace standard input and output, and are closed once restic has them
};

// Runs restic in one repository.
using Runner = std::function<io::Task<Result<std::string>>(Run)>;

// Runs restic to its end, and returns its standard output. A failure quotes its last lines of standard error. At the
// deadline restic is killed, and may leave a lock. Loop thread.
io::Task<Result<std::string>> run_program(io::Loop& loop, Run run, io::Deadline deadline);

// Reads a non-blocking pipe, and keeps its last `limit` bytes. Returns at its end, or when nothing is left after `stop`.
io::Task<void> collect_output(io::Loop& loop, int fd, std::string& into, size_t limit, std::stop_token stop);

// Returns the arguments that back up the working directory, or standard input for a dump, with the time and the node of
// `backup`.
std::vector<std::string> backup_arguments(const schema::Backup& backup);

// Reads the output of `snapshots --json`. The newest is first.
Result<std::vector<schema::Backup>> parse_backups(std::string_view json);
// Reads the times of the backups to remove from `forget --dry-run --json`.
Result<std::vector<int64_t>> parse_expired(std::string_view json);
// `id` may be the first digits of one, or empty for the newest.
Result<schema::Backup> choose_backup(const std::vector<schema::Backup>& backups, std::string_view id);

}  // namespace steppe::restic
