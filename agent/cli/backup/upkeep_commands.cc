// The commands that try backups out, and that give spared ones up.
#include <algorithm>
#include <format>

#include "agent/cli/backup/commands.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/node.pb.h"

namespace steppe::cli {
namespace {

io::Task<Result<>> run_with_parameter(Context& context, BackupScope scope, std::string name, std::string value) {
  if (scope.path == kBackupRoute) scope.path += "/run";
  scope.query.add(name, value);
  schema::BackupStatusReply status;
  co_return co_await context.put_into(scope.path, scope.query, schema::BackupChangeRequest(), &status);
}

// Asks for the work, and returns the repositories that get backups once it is pending for none of them.
io::Task<Result<std::vector<schema::BackupRepository>>> run_and_await(
    Context& context, BackupScope scope, std::string work, bool (*is_pending)(const schema::BackupRepository&)) {
  STEPPE_CO_TRY_VOID(co_await run_with_parameter(context, scope, work, "true"));

  std::vector<schema::BackupRepository> rows;
  const auto has_ended = [&](const schema::BackupStatusReply& now) {
    rows.assign(now.repositories().begin(), now.repositories().end());
    std::erase_if(rows, [](const schema::BackupRepository& row) { return !row.superseded_by().empty(); });
    return std::ranges::none_of(rows, is_pending);
  };
  STEPPE_CO_TRY_VOID(co_await await_backups(context, scope, has_ended));
  if (rows.empty()) co_return Error(Code::kNotFound, "the settings of backups have changed");
  co_return rows;
}

Result<std::string> result_of_trial(const schema::BackupRepository& row) {
  const schema::BackupTrial& trial = row.trial();
  if (!trial.error().empty()) return {Code::kIo, printable(trial.error())};
  if (trial.backup_id().empty()) return {Code::kNotFound, "its repository is new, and was not tried"};

  const schema::BackupTrialPart& part = trial.part();
  std::string files = "all files";
  if (part.files() != part.total_files())
    files = std::format("files {} to {} of {}", part.first_file() + 1, part.first_file() + part.files(),
                        part.total_files());
  return std::format("verified {} ({}) of {}backup {} on {}", files, size_text(part.bytes()),
                     row.latest().partial() ? "the partial " : "", short_id(trial.backup_id(), false),
                     trial.node_name());
}

}  // namespace

io::Task<void> try_backup_samples(Context& context) {
  schema::BackupStatusReply status;
  const Result<> got = co_await context.get_into(kBackupRoute, {}, &status);
  if (!got.ok() || status.paused()) co_return;

  schema::NodeListReply nodes;
  const Result<> listed = co_await context.get_into("/v1/nodes", {}, &nodes, "Nodes");
  if (!listed.ok()) context.ui().warn("Warning: no node has tried a sample: " + listed.error().message());

  for (const schema::NodeListStub& node : nodes.nodes()) {
    Result<> tried = Error(Code::kUnavailable, "it is " + node.status());
    if (node.status() == "ready") tried = co_await run_with_parameter(context, BackupScope(), "sample_node", node.id());

    if (tried.ok()) context.ui().line(printable(std::format("Node {} has saved and restored a sample", node.name())));
    else
      context.ui().warn(
          printable(std::format("Warning: node {} has restored no sample: {}", node.name(), tried.error().message())));
  }
}

io::Task<int> backup_verify(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes no argument, or a job");
  const auto is_pending = [](const schema::BackupRepository& row) { return row.trial().requested_at() != 0; };
  const auto rows = co_await run_and_await(context, BackupScope::of_words(flags), "verify", is_pending);
  if (!rows.ok()) co_return fail(context, "verifying backups", rows.error());

  int code = 0;
  for (const schema::BackupRepository& row : *rows) {
    const std::string name = printable(row.job_id().empty() ? row.path() : row.set_name());
    const Result<std::string> result = result_of_trial(row);
    if (result.ok()) context.ui().line(name + ": " + printable(*result));
    else code = fail(context, "verifying " + name, result.error());
  }
  co_return code;
}

io::Task<int> backup_prune(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: a job");
  const auto is_pending = [](const schema::BackupRepository& row) {
    return row.skipped().empty() && row.has_latest() && row.checked_at() == 0;
  };
  const auto rows = co_await run_and_await(context, BackupScope::of_words(flags), "prune", is_pending);
  if (!rows.ok()) co_return fail(context, "pruning", rows.error());

  int code = 0;
  for (const schema::BackupRepository& row : *rows) {
    const std::string& why = row.skipped().empty() ? row.check_error() : row.skipped();
    if (why.empty()) context.ui().line(printable(row.set_name()) + " has only the backups that the retention keeps");
    else code = fail(context, "pruning " + printable(row.set_name()), Error(Code::kIo, printable(why)));
  }
  co_return code;
}

}  // namespace steppe::cli
