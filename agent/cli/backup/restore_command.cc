#include <algorithm>
#include <format>

#include "agent/cli/backup/commands.h"
#include "agent/cli/core/node_lookup.h"
#include "agent/schema/backup_repositories.pb.h"

namespace steppe::cli {
namespace {

constexpr Duration kRestoreProgressPeriod = std::chrono::seconds(30);

// Returns null if another restore has taken its place.
const schema::BackupRestore* restore_in(const schema::BackupStatusReply& status, const std::string& id) {
  for (const schema::BackupRepository& row : status.repositories()) {
    if (row.restore().id() == id) return &row.restore();
  }
  return nullptr;
}

// A stored restore may have no name.
const std::string& restored_name(const schema::BackupRepository& row) {
  return row.restore().name().empty() ? row.instance() : row.restore().name();
}

void show_restore_plan(Context& context, const schema::BackupRepository& row) {
  const schema::BackupRestore& restore = row.restore();
  std::vector<schema::Backup> backups{restore.backup()};
  for (int i = 1; i < restore.sources_size(); ++i) backups.push_back(restore.sources(i).backup());
  for (const schema::Backup& backup : backups) {
    context.ui().text(printable(std::format("Restoring {} on node {} from backup {} of {} ({})", restored_name(row),
                                            restore.node_name(), short_id(backup.id(), false), date(backup.time()),
                                            age(backup.time(), context.now_ns(), false))) +
                      "\n");
    if (backup.former_namespace()) context.ui().warn("That backup is of a former namespace of this name");
  }

  if (backups.size() > 1) context.ui().warn("No one backup has all its volumes, so they are of different moments");
  for (const std::string& data : restore.left_out())
    context.ui().warn(printable(std::format("The backup lacks {}, which is not restored", data)));
  for (const std::string& data : restore.foreign_data())
    context.ui().warn(
        printable(std::format("Any files in {} on that node are not this instance's, and are deleted", data)));
}

void show_restore_progress(Context& context, const schema::BackupStatusReply& status) {
  for (const schema::BackupRepository& row : status.repositories()) {
    if (row.restore().status() != "running") continue;

    const std::string step = row.restore().failover_id().empty() ? size_text(row.read_bytes()) + " downloaded"
                                                                 : "putting the files in place";
    const std::string delay = row.activity().empty() || row.activity() == "restoring" ? "" : ", " + row.activity();
    context.ui().line(printable(std::format("{}: {}{}", restored_name(row), step, delay)));
  }
}

io::Task<Result<>> follow_restore(Context& context, BackupScope scope, schema::BackupRepository begun) {
  MonoTime shown_at = context.loop().now();
  const auto has_ended = [&](const schema::BackupStatusReply& status) {
    if (context.loop().now() - shown_at >= kRestoreProgressPeriod) {
      shown_at = context.loop().now();
      show_restore_progress(context, status);
    }

    const schema::BackupRestore* restore = restore_in(status, begun.restore().id());
    return restore == nullptr || restore->status() != "running";
  };
  STEPPE_CO_TRY(const schema::BackupStatusReply status, co_await await_backups(context, scope, has_ended));

  const schema::BackupRestore* restore = restore_in(status, begun.restore().id());
  const std::string& name = restored_name(begun);
  if (restore == nullptr) co_return Error(Code::kUncertain, name + ": the restore is no longer recorded");
  if (restore->status() != "complete") co_return Error(Code::kIo, name + ": " + restore->error());
  context.ui().line(printable(std::format("{} is restored on node {}", name, restore->node_name())));
  for (const std::string& volume : restore->beside()) context.ui().line(printable("New named volume: " + volume));
  for (const std::string& note : restore->notes()) context.ui().line(printable(note));
  co_return Result<>();
}

io::Task<int> restore_job(Context& context, const Flags& flags, BackupScope scope,
                          schema::BackupRestoreRequest request) {
  schema::BackupStatusReply begun;
  const std::string path = request.target_job().empty() ? scope.path + "/restore" : "/v1/backups/restore";
  const Result<> asked = co_await context.put_into(path, scope.query, request, &begun);
  if (!asked.ok()) co_return fail(context, "restoring", asked.error());

  for (const schema::BackupRepository& row : begun.repositories()) show_restore_plan(context, row);
  if (flags.on("detach")) co_return 0;

  int code = 0;
  for (const schema::BackupRepository& row : begun.repositories()) {
    const Result<> restored = co_await follow_restore(context, scope, row);
    if (!restored.ok()) code = fail(context, "restoring", restored.error());
  }
  co_return code;
}

// One instance after another, so that each choice of a node sees the load of those before.
io::Task<int> restore_all(Context& context, const Flags& flags, schema::BackupRestoreRequest request) {
  // After a rebuild, the lost nodes count as ready until they have missed their heartbeats.
  bool told = false;
  const auto is_known = [&](const schema::BackupStatusReply& status) {
    if (std::ranges::none_of(status.repositories(), &schema::BackupRepository::home_is_silent)) return true;
    if (!std::exchange(told, true)) context.ui().text("Waiting for silent nodes to answer, or to count as down\n");
    return false;
  };
  BackupScope all;
  all.query.add("probe", "true");
  const Result<schema::BackupStatusReply> status = co_await await_backups(context, all, is_known);
  if (!status.ok()) co_return fail(context, "reading the status of backups", status.error());

  int code = 0;
  bool any = false;
  for (const schema::BackupRepository& row : status->repositories()) {
    if (!row.needs_restore()) continue;
    any = true;
    // The restore of one instance also brings back the others of its set that lack their data.
    request.set_instance(row.lacking_instances().empty() ? row.instance() : row.lacking_instances(0));
    const int one = co_await restore_job(context, flags, BackupScope::of_job(row.namespace_(), row.job_id()), request);
    code = std::max(code, one);
  }
  if (!any) context.ui().line("No instance needs a restore");
  co_return code;
}

}  // namespace

io::Task<int> backup_restore(Context& context, const Flags& flags) {
  if (flags.words().size() != (flags.on("all") ? 0 : 1))
    co_return misused(context, "This command takes a job, or -all");
  if (flags.on("all") && (flags.given("backup") || flags.given("instance") || flags.on("cancel")))
    co_return misused(context, "-backup, -instance and -cancel need a job");
  const bool goes_elsewhere = flags.on("beside") || flags.given("from") || flags.given("from-namespace");
  if (flags.on("all") && goes_elsewhere) co_return misused(context, "-beside, -from and -from-namespace need a job");
  for (const char* name : {"from", "from-namespace"}) {
    if (flags.given(name) && flags.text(name).empty())
      co_return misused(context, std::format("-{} needs a name", name));
  }

  const BackupScope scope = BackupScope::of_words(flags);
  if (flags.on("cancel")) {
    if (flags.given("instance")) co_return misused(context, "-cancel ends the restores of all instances of the job");
    const auto cancelled = co_await context.request("DELETE", scope.path + "/restore", scope.query);
    if (!cancelled.ok()) co_return fail(context, "cancelling the restore", cancelled.error());
    context.ui().line("The restore is cancelled");
    co_return 0;
  }

  schema::BackupRestoreRequest request;
  request.set_instance(flags.text("instance"));
  request.set_backup_id(flags.text("backup"));
  request.set_overwrite(flags.on("overwrite"));
  request.set_partial(flags.on("partial"));
  request.set_beside(flags.on("beside"));
  request.set_from_job(flags.text("from"));
  request.set_from_namespace(flags.text("from-namespace"));
  if (goes_elsewhere) request.set_target_job(flags.words()[0]);
  if (flags.given("node")) {
    const Result<std::string> node = co_await node_by_name_or_id(context, flags.text("node"));
    if (!node.ok()) co_return fail(context, "finding the node", node.error());
    request.set_node_id(*node);
  }

  if (flags.on("all")) co_return co_await restore_all(context, flags, request);
  co_return co_await restore_job(context, flags, scope, request);
}

}  // namespace steppe::cli
