#include "agent/server/repositories/backup_endpoint.h"

#include <format>

#include "agent/endpoint/data_rights.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/server/repositories/backup_rules.h"
#include "agent/server/repositories/restore_plan.h"
#include "agent/server/repositories/retention.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/version.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;
using Repositories = std::vector<schema::BackupRepository>;

bool may_use_repository(const state::Snapshot& snapshot, const endpoint::Call& call, endpoint::DataUse use,
                        const schema::BackupRepository& row) {
  const endpoint::DataPiece piece{.space = row.namespace_(),
                                  .of_former_namespace = is_of_former_namespace(snapshot, row)};
  return endpoint::data_lacks(call.identity(), use, piece).empty();
}

Repositories repositories_of_job(const state::Snapshot& snapshot, const endpoint::Call& call, std::string_view job) {
  Repositories rows = tables::kBackupRepositories.list(snapshot, "homes/");
  const auto use = call.row().kind == endpoint::Kind::kRead ? endpoint::DataUse::kList : endpoint::DataUse::kManage;
  std::erase_if(rows, [&](const auto& row) {
    return row.namespace_() != call.space() || row.job_id() != job || !may_use_repository(snapshot, call, use, row);
  });
  return rows;
}

Outcome<Repositories> some_repositories_of_job(const state::Snapshot& snapshot, const endpoint::Call& call,
                                               std::string_view job, const std::string& instance = {}) {
  Repositories rows = repositories_of_job(snapshot, call, job);
  std::erase_if(rows, [&](const schema::BackupRepository& row) {
    return !instance.empty() && instance != row.task_group() && instance != row.instance() &&
           row.job_id() + "." + instance != row.instance();
  });
  if (!rows.empty()) return rows;
  return Error(Code::kNotFound, std::format("job \"{}\" has no instance {}with backups, or with data to back up", job,
                                            instance.empty() ? "" : instance + " "));
}

bool is_same_place(const schema::BackupSettings& one, const schema::BackupSettings& other) {
  return one.target() == other.target() && one.endpoint() == other.endpoint();
}

// What the request leaves out stays as it is.
Result<BackupTarget> wanted_target(const schema::BackupSetupRequest& request, const Result<BackupTarget>& before,
                                   Rng& rng) {
  BackupTarget target{request.settings(), request.keys()};
  if (before.ok()) keep_backup_settings(before->settings, target.settings);
  STEPPE_TRY_VOID(complete_backup_settings(target.settings));

  const bool has_key = !target.keys.access_key_id().empty() || !target.keys.secret_access_key().empty();
  if (!has_key && before.ok() && is_same_place(before->settings, target.settings)) target.keys = before->keys;

  if (!request.keys().secret().empty()) {
    STEPPE_TRY(const Secret given, restic::parse_secret(request.keys().secret()));
    target.keys.set_secret(given.reveal());
  } else if (before.ok()) {
    target.keys.set_secret(before->keys.secret());
  } else if (before.error().code() == Code::kNotFound) {
    target.keys.set_secret(restic::new_secret(rng).reveal());
  } else {
    return before.error();
  }
  return target;
}

void warn_of_old_restics(const state::Snapshot& snapshot, schema::BackupSetupReply& reply) {
  constexpr int kMaxNodesNamed = 20;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& view) {
    const schema::Node node = view.decode();
    if (const auto too_old = node.attributes().find(restic::kTooOldAttribute); too_old != node.attributes().end())
      reply.add_warnings(std::format("node {}: {}", node.name(), too_old->second));
    return reply.warnings_size() < kMaxNodesNamed;
  });
}

}  // namespace

void BackupEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kBackupStatus>(&BackupEndpoint::status);
  methods.add<kBackupStatusOfJob>(&BackupEndpoint::status_of_job);
  methods.add<kBackupSetup>(&BackupEndpoint::setup);
  methods.add<kBackupDisable>(&BackupEndpoint::disable);
  methods.add<kBackupPause>(&BackupEndpoint::pause);
  methods.add<kBackupRun>(&BackupEndpoint::run);
  methods.add<kBackupRunOfJob>(&BackupEndpoint::run_of_job);
  methods.add<kBackupRestore>(&BackupEndpoint::restore);
  methods.add<kBackupCancelRestore>(&BackupEndpoint::cancel_restore);
  // A ticket ends with the term of the leader that gave it.
  dispatcher.add<kBackupObject>(core_.loop, std::bind_front(&BackupEndpoint::object, this));
}

void BackupEndpoint::show(const Repositories& rows, Status& reply) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  reply.mutable_meta()->set_index(snapshot.index());
  reply.set_paused(snapshot.item(tables::kBackupSettings, kBackupSettingsRow) && backups_are_paused(snapshot));
  for (const schema::BackupRepository& row : rows) {
    schema::BackupRepository& shown = *reply.add_repositories() = row;
    shown.set_activity(duty_.activity(row.path()));
    if (const RepositoryAccess* access = context_.node_run(row.path())) {
      shown.set_read_bytes(access->read_bytes());
      if (access->last_step_failed) shown.set_activity("waiting for the target");
    }
    shown.set_skipped(why_no_backup(snapshot, row));
    if (row.job_id().empty()) continue;

    const schema::Home home = home_of(snapshot, row);
    shown.set_needs_restore(wants_backups(snapshot, home) && lacks_its_data(snapshot, home));
  }
}

void BackupEndpoint::show_all(const Call& call, Status& reply) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  Repositories rows;
  if (settings) {
    *reply.mutable_settings() = *settings;
    rows = tables::kBackupRepositories.list(snapshot);
  }
  std::erase_if(rows, [&](const schema::BackupRepository& row) {
    return !row.job_id().empty() && !may_use_repository(snapshot, call, endpoint::DataUse::kList, row);
  });
  show(rows, reply);
}

BackupEndpoint::Done BackupEndpoint::add_backups(schema::BackupRepository& row, const Call& call) {
  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());
  STEPPE_CO_TRY(const auto turn, co_await listings_.take({.stop = call.deadline().stop}));
  STEPPE_CO_TRY(const std::vector<schema::Backup> backups, co_await visible_backups(context_, target, row, call));
  row.mutable_backups()->Add(backups.begin(), backups.end());
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::status(const schema::BackupReadRequest& request, const Call& call, Status& reply) {
  show_all(call, reply);
  std::map<std::string, bool> is_silent;  // by node id
  for (schema::BackupRepository& row : *reply.mutable_repositories()) {
    if (request.list() && row.job_id().empty()) STEPPE_CO_TRY_VOID(co_await add_backups(row, call));
    if (!request.probe() || row.job_id().empty()) continue;

    const schema::Home home = home_of(core_.store.snapshot(), row);
    if (lacks_its_data(core_.store.snapshot(), home)) {
      row.set_needs_restore(wants_backups(core_.store.snapshot(), home));
      continue;
    }
    const std::string& node_id = home.copies(0).node_id();
    if (!is_silent.contains(node_id)) {
      const Result<> probed = co_await context_.probe(node_id, call.deadline().stop);
      is_silent[node_id] = !probed.ok() && probed.error().code() == Code::kUnavailable;
    }
    row.set_home_is_silent(is_silent[node_id]);
  }
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::status_of_job(const schema::BackupReadRequest& request, const Call& call,
                                                   Status& reply) {
  show(repositories_of_job(core_.store.snapshot(), call, request.job_id()), reply);
  for (schema::BackupRepository& row : *reply.mutable_repositories()) {
    if (request.list()) STEPPE_CO_TRY_VOID(co_await add_backups(row, call));
  }
  co_return Outcome<>();
}

io::Task<Result<bool>> BackupEndpoint::open_target(const BackupTarget& target, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await context_.check_restic(stop));
  STEPPE_CO_TRY(const bool exists, co_await context_.has_repository(target, restic::kClusterRepository, stop));
  if (exists) {
    const auto listed = co_await context_.list(target, restic::kClusterRepository, stop);
    if (listed.ok()) co_return true;
    co_return listed.error().wrap(
        "it has backups already, so give their secret with -secret, or choose another target");
  }

  restic::Run init{.arguments = {"init", "--quiet"}};
  STEPPE_CO_TRY_VOID(co_await context_.run_here(target, restic::kClusterRepository, BackupContext::Rights::kOwn,
                                                std::move(init), stop));
  co_return false;
}

BackupEndpoint::Done BackupEndpoint::setup(const schema::BackupSetupRequest& request, const Call& call,
                                           schema::BackupSetupReply& reply) {
  STEPPE_CO_TRY(const auto turn, co_await setups_.take(call.deadline()));
  const Result<BackupTarget> before = context_.stored_target();
  STEPPE_CO_TRY(BackupTarget target, wanted_target(request, before, core_.rng));

  const Result<bool> existed = co_await open_target(target, call.deadline().stop);
  if (!existed.ok()) {
    co_return endpoint::bad_request(
        std::format("backups are unchanged: {}: {}", target.settings.target(), existed.error().message()));
  }

  const bool is_known = *existed && before.ok() && is_same_place(before->settings, target.settings);
  if (is_known ? keeps_fewer_backups(before->settings, target.settings) : *existed)
    reply.set_removal(co_await describe_removal(context_, target, call.deadline().stop));
  reply.set_unchanged(request.unless_removing() && !reply.removal().empty());
  if (reply.unchanged()) co_return Outcome<>();

  target.settings.set_configured_at(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(schema::ItemWrite sealed,
                core_.keyring->seal_item(tables::kBackupSettings, kBackupSettingsRow,
                                         target.settings.SerializeAsString(), target.keys.SerializeAsString()));
  ItemBatch batch;
  batch.add(std::move(sealed));

  // Backups that were there may be another cluster's, which still runs or whose data is yet to be restored.
  if (!*existed) batch.put(tables::kBackupWriter, kBackupSettingsRow, "");
  else if (!is_known) batch.erase(tables::kBackupWriter, kBackupSettingsRow);

  // The saved state must have these settings, so it is saved again in any case.
  for (schema::BackupRepository& row : tables::kBackupRepositories.list(core_.store.snapshot())) {
    if (!is_known) batch.erase(tables::kBackupRepositories, row.path());
    if (!is_known || !row.job_id().empty()) continue;
    row.set_requested_at(target.settings.configured_at());
    batch.put(tables::kBackupRepositories, row.path(), row);
  }
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

  core_.log.info("backups are set up", {{"target", target.settings.target()}});
  *reply.mutable_settings() = target.settings;
  reply.set_secret(target.keys.secret());
  warn_of_old_restics(core_.store.snapshot(), reply);
  // The duty adds the rows if this fails, and the secret must reach the caller.
  (void)co_await duty_.update_all_rows();
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::disable(const Change&, const Call&, Status&) {
  ItemBatch batch;
  batch.erase(tables::kBackupSettings, kBackupSettingsRow).erase(tables::kBackupWriter, kBackupSettingsRow);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::pause(const Change& request, const Call& call, Status& reply) {
  STEPPE_CO_TRY_VOID(context_.stored_target());
  ItemBatch batch;
  if (request.paused()) batch.erase(tables::kBackupWriter, kBackupSettingsRow);
  else batch.put(tables::kBackupWriter, kBackupSettingsRow, "");
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

  core_.log.info(request.paused() ? "backups are paused" : "backups are resumed");
  show_all(call, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::request_backups(Repositories rows) {
  if (backups_are_paused(core_.store.snapshot()))
    co_return endpoint::bad_request(
        "backups are paused: run `steppe backup resume` unless another cluster writes them");

  const auto ask = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) {
    row.set_requested_at(std::max(core_.loop.wall().unix_ns, row.requested_at() + 1));
    return Result<>();
  };
  for (const schema::BackupRepository& row : rows) {
    if (why_no_backup(core_.store.snapshot(), row).empty())
      STEPPE_CO_TRY_VOID(co_await context_.change(row.path(), ask));
  }
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::run(const Change&, const Call& call, Status& reply) {
  STEPPE_CO_TRY_VOID(context_.stored_target());
  STEPPE_CO_TRY_VOID(co_await duty_.update_all_rows());
  STEPPE_CO_TRY_VOID(co_await request_backups(tables::kBackupRepositories.list(core_.store.snapshot())));
  show_all(call, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::run_of_job(const Change& request, const Call& call, Status& reply) {
  STEPPE_CO_TRY_VOID(context_.stored_target());
  STEPPE_CO_TRY_VOID(co_await duty_.update_rows_of(call.space(), request.job_id()));
  STEPPE_CO_TRY(Repositories rows, some_repositories_of_job(core_.store.snapshot(), call, request.job_id()));
  STEPPE_CO_TRY_VOID(co_await request_backups(std::move(rows)));
  show(repositories_of_job(core_.store.snapshot(), call, request.job_id()), reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::restore(const schema::BackupRestoreRequest& request, const Call& call,
                                             Status& reply) {
  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());
  if (!core_.store.snapshot().job(call.space(), request.job_id()))
    co_return Error(Code::kNotFound, "job not found: run the job first, and then restore it with -overwrite");
  STEPPE_CO_TRY_VOID(co_await duty_.update_rows_of(call.space(), request.job_id()));
  STEPPE_CO_TRY(Repositories rows,
                some_repositories_of_job(core_.store.snapshot(), call, request.job_id(), request.instance()));
  if (rows.size() > 1 && !request.backup_id().empty())
    co_return endpoint::bad_request("each instance has backups of its own: name one with -instance");

  STEPPE_CO_TRY(const auto turn, co_await listings_.take(call.deadline()));
  for (schema::BackupRepository& row : rows) {
    auto planned = co_await plan_restore(context_, target, row, request, call);
    if (!planned.ok() && planned.error().http_status() == 403) co_return planned.error();
    if (!planned.ok()) co_return endpoint::bad_request(row.instance() + ": " + planned.error().message());
    *row.mutable_restore() = *std::move(planned);
  }

  // All instances are restored, or none.
  const state::Snapshot snapshot = core_.store.snapshot();
  ItemBatch batch;
  for (const schema::BackupRepository& row : rows) {
    auto stored = tables::kBackupRepositories.find_or_new(snapshot, row.path());
    if (stored.index == 0) co_return endpoint::bad_request("the settings of backups have changed: try again");
    if (stored.row.restore().status() == kRestoreRunning)
      co_return endpoint::bad_request(row.instance() + " is being restored: wait, or end that with -cancel");
    *stored.row.mutable_restore() = row.restore();
    batch.update(stored);
  }
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  show(rows, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::cancel_restore(const Change& request, const Call& call, Status& reply) {
  Repositories rows = repositories_of_job(core_.store.snapshot(), call, request.job_id());
  std::erase_if(rows, [](const auto& row) { return row.restore().status() != kRestoreRunning; });
  if (rows.empty()) co_return endpoint::bad_request("the job is not being restored");

  const auto cancel = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) -> Result<> {
    schema::BackupRestore& restore = *row.mutable_restore();
    if (restore.status() != kRestoreRunning || !restore.failover_id().empty())
      return {Code::kInvalid, row.instance() + " has its files already, so it is too late to cancel"};
    restore.set_status(kRestoreFailed);
    restore.set_error("it was cancelled");
    restore.set_ended_at(core_.loop.wall().unix_ns);
    return {};
  };
  Result<> all;
  for (const schema::BackupRepository& row : rows) {
    const Result<> cancelled = co_await context_.change(row.path(), cancel);
    if (!cancelled.ok()) all = cancelled;
  }
  STEPPE_CO_TRY_VOID(all);
  show(repositories_of_job(core_.store.snapshot(), call, request.job_id()), reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::object(const schema::BackupObjectRequest& request, const Call& call,
                                            schema::BackupObjectReply& reply) {
  STEPPE_CO_TRY_VOID(node_of_request(core_.store.snapshot(), request.node_id(), request.secret_id()));
  const std::shared_ptr<RepositoryAccess> access = context_.access_for(request.ticket(), request.node_id());
  if (access == nullptr) co_return Error(Code::kDenied, "the leader has no such run of restic for this node");

  const io::Deadline deadline = io::Deadline::in(core_.loop, std::chrono::minutes(4), call.deadline().stop);
  Result<schema::BackupObjectReply> handled = co_await access->handle(request, deadline);
  access->last_step_failed = !handled.ok();
  STEPPE_CO_TRY(reply, std::move(handled));
  co_return Outcome<>();
}

}  // namespace steppe::server
