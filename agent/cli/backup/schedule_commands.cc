// The commands that set up, start and show backups.
#include <algorithm>
#include <format>

#include "agent/cli/backup/commands.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/overview.pb.h"
#include "agent/volumes/restic/check_error.h"
#include "agent/volumes/restic/repository.h"
#include "init/base/byte_size.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

using Repository = schema::BackupRepository;

constexpr std::string_view kAtMostOneJob = "This command takes no argument, or a job";

schema::BackupSettings default_backup_settings() {
  schema::BackupSettings settings;
  settings.set_interval(Duration(std::chrono::hours(6)).count());
  settings.set_prune_interval(Duration(std::chrono::hours(24)).count());
  settings.set_verify_interval(Duration(std::chrono::hours(24)).count());
  settings.set_keep_last(8);
  settings.set_keep_daily(7);
  settings.set_keep_weekly(4);
  settings.set_keep_monthly(6);
  return settings;
}

Result<Duration> interval_flag(const Flags& flags, const std::string& name, int64_t before) {
  if (!flags.given(name)) return Duration(before);
  return parse_duration(flags.text(name)).wrap("-" + name);
}

Result<> read_schedule_flags(const Flags& flags, const schema::BackupSettings& before,
                             schema::BackupSettings& settings) {
  STEPPE_TRY(const Duration interval, interval_flag(flags, "interval", before.interval()));
  STEPPE_TRY(const Duration prune, interval_flag(flags, "prune-interval", before.prune_interval()));
  STEPPE_TRY(const int64_t last, flags.count("keep-last", std::max<int64_t>(1, before.keep_last())));
  STEPPE_TRY(const int64_t daily, flags.count("keep-daily", before.keep_daily()));
  STEPPE_TRY(const int64_t weekly, flags.count("keep-weekly", before.keep_weekly()));
  STEPPE_TRY(const int64_t monthly, flags.count("keep-monthly", before.keep_monthly()));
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

Result<> read_verify_flags(const Flags& flags, const schema::BackupSettings& before, schema::BackupSettings& settings) {
  STEPPE_TRY(const Duration interval, interval_flag(flags, "verify-interval", before.verify_interval()));
  settings.set_verify_interval(interval.count());

  if (flags.given("verify-size")) {
    STEPPE_TRY(const Bytes size, parse_byte_size(flags.text("verify-size")).wrap("-verify-size"));
    if (size < Bytes::mib(1)) return {Code::kInvalid, "-verify-size must be at least 1MiB"};
    settings.set_verify_bytes(size.count);
  }
  return {};
}

std::string trials_text(const schema::BackupSettings& settings) {
  if (settings.verify_interval() == 0) return "on request only; -verify-interval of setup schedules them";
  return "every " + format_duration(Duration(settings.verify_interval()));
}

std::string data_name_of(const Repository& row) {
  if (row.job_id().empty()) return "-";
  return row.set_name();
}

std::string retention_text(const schema::BackupSettings& settings) {
  return std::format("the last {}, {} daily, {} weekly, {} monthly", settings.keep_last(), settings.keep_daily(),
                     settings.keep_weekly(), settings.keep_monthly());
}

std::string state_of_repository(const Repository& row) {
  if (!row.activity().empty()) return row.activity();
  if (!row.superseded_by().empty()) return "superseded";
  if (row.needs_restore()) return "needs a restore";
  if (!row.skipped().empty()) return "skipped";
  if (!row.error().empty() || !row.check_error().empty() || !row.trial().error().empty() || row.restore_failed())
    return "failing";
  if (row.latest().partial()) return "partial";
  return row.has_latest() ? "ok" : "waiting";
}

void show_repositories(Context& context, const schema::BackupStatusReply& status) {
  std::vector<Row> rows{{"Repository", "Status", "Latest", "Age", "Size", "Checked", "Restored", "Name"}};
  std::vector<std::string> notes;
  for (const Repository& row : status.repositories()) {
    const schema::Backup& latest = row.latest();
    rows.push_back({row.path(), state_of_repository(row), row.has_latest() ? short_id(latest.id(), false) : "none",
                    row.has_latest() ? age(latest.time(), context.now_ns(), false) : "-",
                    latest.bytes() != 0 ? size_text(latest.bytes()) : "-",
                    row.checked_at() != 0 ? age(row.checked_at(), context.now_ns(), false) : "-",
                    row.restored_at() != 0 ? age(row.restored_at(), context.now_ns(), false) : "-", data_name_of(row)});

    const auto note = [&](std::string_view what, const std::string& why) {
      if (!why.empty()) notes.push_back(printable(std::format("{}: {}: {}", row.path(), what, why)));
    };
    if (!status.paused()) note("no backup is made", row.skipped());
    note("the last backup failed", row.error());
    note("the last check failed", row.check_error());
    note("the last restore failed", row.restore().error());
    note("the last trial restore failed", row.trial().error());
    for (const std::string& volume : row.latest().left_out()) note("the latest backup lacks", volume);
    note("device files are left out", join({latest.skipped_files().begin(), latest.skipped_files().end()}, ", "));

    std::vector<std::string> spared;
    for (const std::string& id : row.spared_ids()) spared.push_back(short_id(id, false));
    const std::string prune =
        CommandLine("backup prune").in(row.namespace_()).operand(row.job_id()).quoted(context.program());
    if (row.superseded_by().empty() && !row.job_id().empty())
      note("kept because a volume shrank or another cluster made it, until " + prune, join(spared, " "));
  }

  context.ui().line(table(rows));
  if (std::ranges::any_of(status.repositories(),
                          [](const Repository& row) { return restic::may_be_damage(row.check_error()); })) {
    notes.push_back(std::format(
        "A damaged repository also spoils new backups. Repair it with restic 0.17 or later and `{0} backup password`:\n"
        "  1. `restic check --read-data`, and `restic repair packs ID...` if it names damaged packs\n"
        "  2. `restic repair index`, and `{0} backup run`, which saves the lost data again\n"
        "  3. If the check still fails: `restic repair snapshots --forget`, which cuts lost data out of older backups, "
        "and `{0} backup run`",
        context.program()));
  }
  if (!notes.empty()) context.ui().line("\n" + join(notes, "\n"));
}

// The checklist knows why they are paused, and what comes next.
io::Task<void> explain_backup_pause(Context& context) {
  schema::ChecklistReply checklist;
  (void)co_await context.get_into("/v1/operator/checklist", {}, &checklist);

  const auto item = std::ranges::find(checklist.items(), "backups", &schema::ChecklistItem::name);
  if (item == checklist.items().end()) context.ui().line("\nBackups are paused");
  else context.ui().line(std::format("\nBackups: {}\n  {}", printable(item->detail()), printable(item->command())));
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
  if (status->paused()) co_await explain_backup_pause(context);

  const bool of_all = scope.path == kBackupRoute;
  const auto is_missed = [&](const Repository& row) {
    if (!row.superseded_by().empty()) return false;
    return row.skipped().empty() ? !row.error().empty() || row.latest().partial() : !of_all || row.needs_restore();
  };
  co_return std::ranges::any_of(status->repositories(), is_missed) ? 1 : 0;
}

std::string secret_change_text(const schema::BackupStatusReply& status) {
  const std::string& error = status.secret_change_error();
  return printable(status.secret_change() + (error.empty() ? "" : "; the last attempt has failed: " + error));
}

// The owner has the secret before any backup depends on it, also if the answer is lost.
std::string show_new_secret(Context& context) {
  const Secret secret = restic::new_secret(context.rng());
  context.ui().text(
      std::format("Keep this new secret outside the cluster, and the old one until the change has ended:\n\n    {}\n\n",
                  secret.reveal()));
  return secret.reveal();
}

io::Task<int> follow_secret_change(Context& context) {
  const auto has_stopped = [](const schema::BackupStatusReply& status) {
    const auto state_fails = [](const Repository& row) {
      return row.job_id().empty() && row.requested_at() == 0 && !row.error().empty();
    };
    return status.secret_change().empty() || !status.secret_change_error().empty() || status.paused() ||
           std::ranges::any_of(status.repositories(), state_fails);
  };
  const auto status = co_await await_backups(context, BackupScope(), has_stopped);
  if (!status.ok()) co_return fail(context, "following the change", status.error());
  if (!status->has_settings())
    co_return fail(context, "changing the secret", Error(Code::kNotFound, "backups were disabled"));

  if (status->secret_change().empty()) {
    context.ui().line("The secret is changed. The old one no longer opens the repositories");
    co_return 0;
  }
  context.ui().error(std::format("The secret is not changed yet: {}\nThe cluster keeps trying: see {}",
                                 secret_change_text(*status), CommandLine("backup status").quoted(context.program())));
  co_return 1;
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
  if (flags.words().size() > 1)
    co_return misused(context, "This command takes one argument: a directory or s3://BUCKET/PREFIX");
  schema::BackupStatusReply status;
  const Result<> got = co_await context.get_into(kBackupRoute, {}, &status);
  if (!got.ok()) co_return fail(context, "setting up backups", got.error());
  const schema::BackupSettings before = status.has_settings() ? status.settings() : default_backup_settings();

  Result<schema::BackupSetupRequest> request = backup_target_of(context.environment(), flags, before);
  if (!request.ok()) co_return misused(context, request.error().message());
  if (const Result<> read = read_schedule_flags(flags, before, *request->mutable_settings()); !read.ok())
    co_return misused(context, read.error().message());
  if (const Result<> read = read_verify_flags(flags, before, *request->mutable_settings()); !read.ok())
    co_return misused(context, read.error().message());
  if (flags.given("edge")) request->mutable_settings()->set_edge(flags.on("edge"));

  if (flags.on("new-secret")) request->mutable_keys()->set_next_secret(show_new_secret(context));

  schema::BackupSetupReply reply;
  const Result<> set = co_await context.put_into(kBackupRoute, {}, *request, &reply);
  if (!set.ok()) co_return fail(context, "setting up backups", set.error());

  if (flags.on("new-secret")) {
    if (reply.secret() != request->keys().next_secret())
      co_return fail(context, "changing the secret", Error(Code::kUnsupported, "upgrade the servers first"));
    if (flags.on("detach")) co_return 0;
    co_return co_await follow_secret_change(context);
  }

  const schema::BackupSettings& settings = reply.settings();
  context.ui().text(std::format(
      "Backups go to {} every {}. Keep this secret outside the cluster.\n"
      "It opens all backups, and without it none can be read:\n\n    {}\n\nKept: {}\nTrial restores: {}\n\n",
      printable(settings.target()), format_duration(Duration(settings.interval())), reply.secret(),
      retention_text(settings), trials_text(settings)));
  for (const std::string& warning : reply.warnings()) context.ui().warn(printable("Warning: " + warning));
  if (flags.on("detach")) co_return 0;

  if (!flags.words().empty() && !flags.on("no-sample")) co_await try_backup_samples(context);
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
  CommandLine status("backup status");
  if (!flags.words().empty()) status.in(context.options().space).operand(flags.words()[0]);
  context.ui().line("The backups have begun: see " + status.quoted(context.program()));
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
    context.ui().line(key_values({{"Target", settings.target()},
                                  {"Interval", format_duration(Duration(settings.interval()))},
                                  {"Kept", retention_text(settings)},
                                  {"Trial Restores", trials_text(settings)}}) +
                      "\n");
  }
  if (!status.secret_change().empty())
    context.ui().line("The secret is being changed: " + secret_change_text(status) + "\n");
  if (!status.repositories().empty()) show_repositories(context, status);
  else if (!flags.words().empty()) context.ui().line("The job has no backups");
  else context.ui().line(std::format("No backups are set up: see `{} backup setup -h`", context.program()));
  if (status.paused()) co_await explain_backup_pause(context);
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

  std::vector<Row> rows{{"ID", "Repository", "Time", "Node", "Size", "Name", "Content"}};
  for (const Repository& row : status.repositories()) {
    for (const schema::Backup& backup : row.backups()) {
      std::string content = row.job_id().empty() ? "state" : backup.dump() ? "dump" : "files";
      if (backup.partial()) content += ", partial";
      if (backup.former_namespace()) content += " of a former namespace";
      rows.push_back({short_id(backup.id(), false), row.path(), date(backup.time()), backup.node_name(),
                      backup.bytes() != 0 ? size_text(backup.bytes()) : "-", data_name_of(row), content});
    }
  }

  if (rows.size() > 1) context.ui().line(table(rows));
  else if (status.paused() && status.repositories().empty())
    context.ui().line("No backups found: this cluster knows no data of that job, so the target was not read");
  else context.ui().line("No backups found");
  co_return 0;
}

}  // namespace steppe::cli
