// The commands that set up, start and show backups.
#include <algorithm>
#include <format>

#include "agent/cli/backup/commands.h"
#include "agent/schema/backup_repositories.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using Repository = schema::BackupRepository;

constexpr std::string_view kAtMostOneJob = "This command takes no argument, or a job";

Result<> read_schedule_flags(const Flags& flags, schema::BackupSettings& settings) {
  STEPPE_TRY(const Duration interval, parse_duration(flags.text("interval", "6h")).wrap("-interval"));
  STEPPE_TRY(const Duration prune, parse_duration(flags.text("prune-interval", "24h")).wrap("-prune-interval"));
  STEPPE_TRY(const int64_t last, flags.count("keep-last", 8));
  STEPPE_TRY(const int64_t daily, flags.count("keep-daily", 7));
  STEPPE_TRY(const int64_t weekly, flags.count("keep-weekly", 4));
  STEPPE_TRY(const int64_t monthly, flags.count("keep-monthly", 6));
  // The API takes 0 for a default.
  if (interval == Duration::zero() || prune == Duration::zero())
    return {Code::kInvalid, "an interval must be from 5s to a year"};
  if (last == 0) return {Code::kInvalid, "-keep-last must be at least 1"};

  settings.set_interval(interval.count());
  settings.set_prune_interval(prune.count());
  settings.set_keep_last(last);
  settings.set_keep_daily(daily);
  settings.set_keep_weekly(weekly);
  settings.set_keep_monthly(monthly);
  return {};
}

std::string state_of_repository(const Repository& row) {
  if (!row.activity().empty()) return row.activity();
  if (row.needs_restore()) return "needs a restore";
  if (!row.skipped().empty()) return "skipped";
  if (!row.error().empty() || !row.check_error().empty()) return "failing";
  return row.has_latest() ? "ok" : "waiting";
}

void show_repositories(Context& context, const schema::BackupStatusReply& status) {
  std::vector<Row> rows{{"Repository", "Status", "Latest", "Age", "Size", "Checked"}};
  std::vector<std::string> notes;
  for (const Repository& row : status.repositories()) {
    const schema::Backup& latest = row.latest();
    rows.push_back({row.path(), state_of_repository(row), row.has_latest() ? short_id(latest.id(), false) : "none",
                    row.has_latest() ? age(latest.time(), context.now_ns(), false) : "-",
                    latest.bytes() != 0 ? size_text(latest.bytes()) : "-",
                    row.checked_at() != 0 ? age(row.checked_at(), context.now_ns(), false) : "-"});

    const auto note = [&](std::string_view what, const std::string& why) {
      if (!why.empty()) notes.push_back(printable(std::format("{}: {}: {}", row.path(), what, why)));
    };
    if (!status.paused()) note("no backup is made", row.skipped());
    note("the last backup failed", row.error());
    note("the last check failed", row.check_error());
    note("the last restore failed", row.restore().error());
  }

  context.ui().line(table(rows));
  if (status.paused()) {
    notes.push_back(
        std::format("Backups are paused. Unless another cluster writes to this target, restore the data "
                    "that is missing and run `{} backup resume`.",
                    context.program()));
  }
  if (!notes.empty()) context.ui().line("\n" + join(notes, "\n"));
}

// Waits for what has been requested, and for each first backup.
io::Task<int> follow_backups(Context& context, BackupScope scope) {
  const auto all_ended = [](const schema::BackupStatusReply& status) {
    return std::ranges::all_of(status.repositories(), [](const Repository& row) {
      return !row.skipped().empty() || (row.requested_at() == 0 && row.attempted_at() != 0);
    });
  };
  const auto status = co_await await_backups(context, scope, all_ended);
  if (!status.ok()) co_return fail(context, "following the backups", status.error());
  show_repositories(context, *status);

  const bool of_all = scope.path == kBackupRoute;
  const auto is_missed = [&](const Repository& row) {
    return row.skipped().empty() ? !row.error().empty() : !of_all || row.needs_restore();
  };
  co_return std::ranges::any_of(status->repositories(), is_missed) ? 1 : 0;
}

io::Task<int> set_backups_paused(Context& context, const Flags& flags, schema::BackupChangeRequest request) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const Result<> set = co_await context.put_into(std::string(kBackupRoute) + "/pause", {}, request, nullptr);
  if (!set.ok()) co_return fail(context, "changing backups", set.error());

  context.ui().line(request.paused() ? "Backups are paused: this cluster only reads the target"
                                     : "Backups are resumed: this cluster writes to the target and prunes it");
  co_return 0;
}

}  // namespace

io::Task<int> backup_setup(Context& context, const Flags& flags) {
  Result<schema::BackupSetupRequest> request = backup_target_of(context.environment(), flags);
  if (!request.ok()) co_return misused(context, request.error().message());
  if (const Result<> read = read_schedule_flags(flags, *request->mutable_settings()); !read.ok())
    co_return misused(context, read.error().message());

  schema::BackupSetupReply reply;
  const Result<> set = co_await context.put_into(kBackupRoute, {}, *request, &reply);
  if (!set.ok()) co_return fail(context, "setting up backups", set.error());

  context.ui().text(std::format(
      "Backups go to {} every {}. Keep this secret outside the cluster.\n"
      "It opens all backups, and without it none can be read:\n\n    {}\n\n",
      printable(reply.settings().target()), format_duration(Duration(reply.settings().interval())), reply.secret()));
  if (flags.on("detach")) co_return 0;
  co_return co_await follow_backups(context, BackupScope());
}

io::Task<int> backup_disable(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const auto deleted = co_await context.request("DELETE", kBackupRoute, {});
  if (!deleted.ok()) co_return fail(context, "disabling backups", deleted.error());

  context.ui().line("No more backups are made. The saved ones are kept, and only your copy of the secret opens them");
  co_return 0;
}

io::Task<int> backup_pause(Context& context, const Flags& flags) {
  schema::BackupChangeRequest request;
  request.set_paused(true);
  return set_backups_paused(context, flags, request);
}

io::Task<int> backup_resume(Context& context, const Flags& flags) { return set_backups_paused(context, flags, {}); }

io::Task<int> backup_run(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, kAtMostOneJob);
  const BackupScope scope = BackupScope::of_words(flags);
  const auto asked = co_await context.request("PUT", scope.path + (flags.words().empty() ? "/run" : ""), scope.query);
  if (!asked.ok()) co_return fail(context, "starting backups", asked.error());

  if (!flags.on("detach")) co_return co_await follow_backups(context, scope);
  context.ui().line(std::format("The backups have begun: see `{} backup status`", context.program()));
  co_return 0;
}

io::Task<int> backup_show_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, kAtMostOneJob);
  const BackupScope scope = BackupScope::of_words(flags);
  schema::BackupStatusReply status;
  const Result<> got = co_await context.get_into(scope.path, scope.query, &status);
  if (!got.ok()) co_return fail(context, "reading the status of backups", got.error());
  if (flags.on("json")) co_return print_json(context, status);

  if (status.has_settings()) {
    const schema::BackupSettings& settings = status.settings();
    const std::string kept = std::format("the last {}, {} daily, {} weekly, {} monthly", settings.keep_last(),
                                         settings.keep_daily(), settings.keep_weekly(), settings.keep_monthly());
    context.ui().line(key_values({{"Target", settings.target()},
                                  {"Interval", format_duration(Duration(settings.interval()))},
                                  {"Kept", kept}}) +
                      "\n");
  }
  if (!status.repositories().empty()) show_repositories(context, status);
  else if (!flags.words().empty()) context.ui().line("The job has no backups");
  else context.ui().line(std::format("No backups are set up: see `{} backup setup -h`", context.program()));
  co_return 0;
}

io::Task<int> backup_list(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, kAtMostOneJob);
  BackupScope scope = BackupScope::of_words(flags);
  scope.query.add("list", "true");
  schema::BackupStatusReply status;
  const Result<> got = co_await context.get_into(scope.path, scope.query, &status);
  if (!got.ok()) co_return fail(context, "listing backups", got.error());
  if (flags.on("json")) co_return print_json(context, status);

  std::vector<Row> rows{{"ID", "Repository", "Time", "Node", "Size", "Content"}};
  for (const Repository& row : status.repositories()) {
    for (const schema::Backup& backup : row.backups()) {
      const char* content = row.job_id().empty() ? "state" : backup.dump() ? "dump" : "files";
      rows.push_back({short_id(backup.id(), false), row.path(), date(backup.time()), backup.node_name(),
                      backup.bytes() != 0 ? size_text(backup.bytes()) : "-", content});
    }
  }
  context.ui().line(rows.size() > 1 ? table(rows) : "No backups found");
  co_return 0;
}

}  // namespace steppe::cli
