#include "agent/server/backups/backup_endpoint.h"

#include <format>

#include "agent/endpoint/data_rights.h"
#include "agent/endpoint/edit_conflict.h"
#include "agent/endpoint/harms.h"
#include "agent/schema/node.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/backup_setup.h"
#include "agent/server/backups/restore_plan.h"
#include "agent/server/backups/restore_preview.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/version.h"
#include "init/base/text.h"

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
  Repositories rows = repositories_named(snapshot, call.space(), job);
  const auto use = call.row().kind == endpoint::Kind::kRead ? endpoint::DataUse::kList : endpoint::DataUse::kManage;
  std::erase_if(rows, [&](const auto& row) { return !may_use_repository(snapshot, call, use, row); });
  return rows;
}

Outcome<Repositories> some_repositories_of_job(const state::Snapshot& snapshot, const endpoint::Call& call,
                                               std::string_view job) {
  Repositories rows = repositories_of_job(snapshot, call, job);
  if (!rows.empty()) return rows;
  return Error(Code::kNotFound, std::format("no job or volume \"{}\" has backups, or data to back up", job));
}

Outcome<> check_not_paused(const state::Snapshot& snapshot) {
  if (!backups_are_paused(snapshot)) return {};
  if (target_may_be_foreign(snapshot)) {
    return endpoint::bad_request(
        "backups are paused, and the target may have another cluster's: see `steppe backup status`");
  }
  return endpoint::bad_request("backups are paused: run `steppe backup resume` unless another cluster writes them");
}

// Returns the request with the job that it changes in `job_id`.
Outcome<schema::BackupRestoreRequest> with_restored_job(schema::BackupRestoreRequest request) {
  const bool goes_elsewhere = request.beside() || !request.from_job().empty() || !request.from_namespace().empty();
  if (!request.plan_job().empty() && (!request.job_id().empty() || !request.target_job().empty()))
    return endpoint::bad_request("PlanJob needs /v1/backups/restore, without TargetJob and JobID");
  if (!request.job_id().empty() && (goes_elsewhere || !request.target_job().empty()))
    return endpoint::bad_request(
        "Beside, FromJob and FromNamespace need /v1/backups/restore, with TargetJob and no JobID");
  if (request.beside() && request.overwrite())
    return endpoint::bad_request("a restore beside the present data overwrites nothing");

  if (request.job_id().empty())
    request.set_job_id(request.plan_job().empty() ? request.target_job() : request.plan_job());
  return request;
}

// `backup restore -all` restores each row that needs it, and the first of a payload brings the others back.
void keep_one_need_for_each_payload(const state::Snapshot& snapshot, schema::BackupStatusReply& reply) {
  std::set<std::string> covered;
  for (schema::BackupRepository& row : *reply.mutable_repositories()) {
    if (covered.contains(row.path())) row.clear_needs_restore();
    if (!row.needs_restore()) continue;

    for (const volumes::BackupPayload& payload : volumes::backup_payloads(snapshot, set_of(snapshot, row))) {
      if (!std::ranges::contains(payload.homes, row.instance(), &schema::Home::name)) continue;
      covered.insert(payload.repository().path());
      for (const schema::Home& home : payload.homes) covered.insert(repository_of(home).path());
    }
  }
}

bool latest_has_files(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto latest = latest_repository(snapshot, home);
  return !latest || !latest->latest().dump();
}

// After an election, a node's run asks the new leader before that has taken it over.
bool may_take_over_run(const state::Snapshot& snapshot, const std::string& node_id) {
  return std::ranges::any_of(tables::kBackupRepositories.list(snapshot), [&](const schema::BackupRepository& row) {
    return row.saving_node_id() == node_id ||
           (row.restore().status() == kRestoreRunning && row.restore().node_id() == node_id);
  });
}

// All instances are restored, or none.
Outcome<DataDuty::Writes> begin_restores(const state::Snapshot& snapshot, const Repositories& rows) {
  DataDuty::Writes writes;
  for (const schema::BackupRepository& row : rows) {
    auto stored = tables::kBackupRepositories.find_or_new(snapshot, row.path());
    const volumes::DataSet set = set_of(snapshot, row);
    if (stored.row.restore().status() == kRestoreRunning)
      return endpoint::bad_request(row.restore().name() + " is being restored: wait, or cancel that");
    if (row.restore().beside().empty() && !set.allows(volumes::DataAction::kRestore))
      return endpoint::bad_request(std::format("{} cannot be restored now: {}", set.name, set.cause));

    if (stored.index == 0) {
      stored.row = row;
      stored.row.set_created_at(row.restore().started_at());
    }
    *stored.row.mutable_restore() = row.restore();
    writes.push_back(tables::kBackupRepositories.put(row.path(), stored.row, stored.index));
  }
  return writes;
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
  methods.add_with_retries<kBackupRestore>(&BackupEndpoint::restore);
  methods.add<kBackupCancelRestore>(&BackupEndpoint::cancel_restore);
  // A ticket ends with the term of the leader that gave it.
  dispatcher.add<kBackupObject>(core_.loop, std::bind_front(&BackupEndpoint::object, this));
}

void BackupEndpoint::show(const Repositories& rows, Status& reply) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  reply.mutable_meta()->set_index(snapshot.index());
  reply.set_verifies(true);  // UPGRADE-FROM(0.3.0): its command line refuses to verify without this.
  reply.set_paused(snapshot.item(tables::kBackupSettings, kBackupSettingsRow) && backups_are_paused(snapshot));
  for (const schema::BackupRepository& row : rows) {
    schema::BackupRepository& shown = *reply.add_repositories() = row;
    shown.set_activity(row.restore().status() == kRestoreRunning ? "restoring" : duty_.activity(row.path()));
    shown.set_restore_failed(has_failed_restore(row, core_.loop.wall()));
    context_.describe_node_run(shown);
    describe_repository(snapshot, shown);
  }
}

void BackupEndpoint::show_all(const Call& call, Status& reply) const {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  Repositories rows;
  if (settings) {
    *reply.mutable_settings() = *settings;
    reply.set_modify_index(tables::kBackupSettings.row_index(snapshot, kBackupSettingsRow));
    duty_.secret_change().describe(reply);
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
  const Result<std::vector<schema::Backup>> backups = co_await visible_backups(context_, target, row, call);
  // A 404 would be taken to be about the job.
  if (!backups.ok() && backups.error().code() == Code::kNotFound)
    co_return endpoint::bad_request("the target cannot be read: " + backups.error().message());
  if (!backups.ok()) co_return backups.error();

  row.mutable_backups()->Add(backups->begin(), backups->end());
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::status(const schema::BackupReadRequest& request, const Call& call, Status& reply) {
  show_all(call, reply);
  std::map<std::string, bool> is_silent;  // by node id
  for (schema::BackupRepository& row : *reply.mutable_repositories()) {
    if (request.list() && row.job_id().empty()) STEPPE_CO_TRY_VOID(co_await add_backups(row, call));
    if (!request.probe() || row.job_id().empty()) continue;

    const schema::Home home = home_of(core_.store.snapshot(), row);
    if (volumes::lacks_its_data(core_.store.snapshot(), home)) {
      const auto payload = row.superseded_by().empty() ? payload_of(core_.store.snapshot(), row) : std::nullopt;
      // The restore of an instance's files needs none of its dump.
      row.set_needs_restore(payload && (!payload->is_dump || !latest_has_files(core_.store.snapshot(), home)));
      continue;
    }
    const std::string& node_id = home.copies(0).node_id();
    if (!is_silent.contains(node_id)) {
      const Result<> probed = co_await context_.probe(node_id, call.deadline().stop);
      is_silent[node_id] = !probed.ok() && probed.error().code() == Code::kUnavailable;
    }
    row.set_home_is_silent(is_silent[node_id]);
  }
  if (request.probe()) keep_one_need_for_each_payload(core_.store.snapshot(), reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::status_of_job(const schema::BackupReadRequest& request, const Call& call,
                                                   Status& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  show(repositories_of_job(snapshot, call, request.job_id()), reply);
  if (!request.list() || reply.repositories().empty()) co_return Outcome<>();
  for (schema::BackupRepository& row : *reply.mutable_repositories())
    STEPPE_CO_TRY_VOID(co_await add_backups(row, call));

  // A setup with a target that had backups already makes no rows for the repositories that get no new ones.
  for (const schema::Home& home : volumes::homes_named(snapshot, call.space(), request.job_id()).homes) {
    schema::BackupRepository row = repository_of(home);
    if (snapshot.item(tables::kBackupRepositories, row.path())) continue;
    STEPPE_CO_TRY_VOID(co_await add_backups(row, call));
    if (!row.backups().empty()) show({row}, reply);
  }
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::setup(const schema::BackupSetupRequest& request, const Call& call,
                                           schema::BackupSetupReply& reply) {
  STEPPE_CO_TRY(const auto turn, co_await setups_.take(call.deadline()));
  const uint64_t read_at = tables::kBackupSettings.row_index(core_.store.snapshot(), kBackupSettingsRow);
  if (request.has_cas() && request.cas() != read_at)
    co_return endpoint::edit_conflict("setup of backups", request.cas());

  Result<BackupSetup> examined = co_await examine_setup(context_, request, call.deadline().stop);
  if (request.has_plan()) {
    if (examined.ok()) reply.mutable_harms()->Add(examined->harms.begin(), examined->harms.end());
    else reply.set_refusal(to_utf8(examined.error().message()));
    co_return Outcome<>();
  }

  if (!examined.ok()) co_return examined.error();
  STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), examined->harms));
  BackupTarget& target = examined->target;
  const bool is_new = examined->content == BackupSetup::Content::kNone;
  const bool is_known = examined->content == BackupSetup::Content::kOwn;

  if (is_new) {
    restic::Run init{.arguments = {"init", "--quiet"}};
    const Result<std::string> made = co_await context_.run_here(
        target, restic::kClusterRepository, BackupContext::Rights::kOwn, std::move(init), call.deadline().stop);
    if (!made.ok()) {
      co_return endpoint::bad_request(
          std::format("backups are unchanged: {}: {}", target.settings.target(), made.error().message()));
    }
  }

  target.settings.set_configured_at(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(schema::ItemWrite sealed,
                core_.keyring->seal_item(tables::kBackupSettings, kBackupSettingsRow,
                                         target.settings.SerializeAsString(), target.keys.SerializeAsString()));
  ItemBatch batch;
  batch.add(std::move(sealed)).if_index(read_at);  // A change of the secret may have gone on meanwhile.

  // Backups that were there may be another cluster's, which still runs or whose data is yet to be restored.
  if (is_new) batch.put(tables::kBackupWriter, kBackupSettingsRow, "");
  else if (!is_known) batch.erase(tables::kBackupWriter, kBackupSettingsRow);

  // The saved state must have these settings, so it is saved again in any case.
  for (schema::BackupRepository& row : tables::kBackupRepositories.list(core_.store.snapshot())) {
    if (!is_known) batch.erase(tables::kBackupRepositories, row.path());
    if (!is_known || !row.job_id().empty()) continue;
    row.set_requested_at(target.settings.configured_at());
    batch.put(tables::kBackupRepositories, row.path(), row);
  }
  const Outcome<uint64_t> stored = co_await batch.commit(core_);
  if (!stored.ok())
    co_return stored.error().code() == Code::kExists ? endpoint::edit_conflict("setup of backups", request.cas())
                                                     : stored.error();

  core_.log.info("backups are set up", {{"target", target.settings.target()}});
  *reply.mutable_settings() = target.settings;
  if (!request.declared())
    reply.set_secret(target.keys.next_secret().empty() ? target.keys.secret() : target.keys.next_secret());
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
  STEPPE_CO_TRY(const auto turn, co_await setups_.take(call.deadline()));
  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());
  if (!request.paused()) {
    // The cluster's own row tells whether it has written to this target.
    STEPPE_CO_TRY_VOID(co_await duty_.update_all_rows());
    if (target_may_be_foreign(core_.store.snapshot()))
      STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), {takeover_harm(target.settings)}));
  }

  ItemBatch batch;
  if (request.paused()) batch.erase(tables::kBackupWriter, kBackupSettingsRow);
  else batch.put(tables::kBackupWriter, kBackupSettingsRow, "");
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));

  core_.log.info(request.paused() ? "backups are paused" : "backups are resumed");
  show_all(call, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::request_work(const Change& request, Repositories rows) {
  if (!request.verify()) STEPPE_CO_TRY_VOID(check_not_paused(core_.store.snapshot()));

  const auto ask = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) {
    const int64_t now = core_.loop.wall().unix_ns;
    if (request.verify()) {
      row.mutable_trial()->set_requested_at(std::max(now, row.trial().requested_at() + 1));
    } else if (request.prune()) {
      row.set_spare_after(row.latest().time());
      row.clear_checked_at();
    } else {
      row.set_requested_at(std::max(now, row.requested_at() + 1));
    }
    return Result<>();
  };
  for (schema::BackupRepository& row : rows) {
    describe_repository(core_.store.snapshot(), row);
    if (row.superseded_by().empty() && (request.verify() || row.skipped().empty()))
      STEPPE_CO_TRY_VOID(co_await context_.change(row.path(), ask));
  }
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::try_sample(const std::string& node_id, const Call& call) {
  STEPPE_CO_TRY(const auto turn, co_await setups_.take(call.deadline()));
  STEPPE_CO_TRY(BackupTarget target, context_.stored_target());
  STEPPE_CO_TRY_VOID(check_not_paused(core_.store.snapshot()));

  RepositoryWork work{context_, std::move(target), {}, call.deadline().stop};
  const Result<> tried = co_await work.try_sample(node_id);
  if (!tried.ok()) co_return endpoint::bad_request(tried.error().message());
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::run(const Change& request, const Call& call, Status& reply) {
  if (request.prune()) co_return endpoint::bad_request("pruning needs a job");
  if (!request.sample_node().empty()) {
    show({}, reply);
    co_return co_await try_sample(request.sample_node(), call);
  }

  STEPPE_CO_TRY_VOID(context_.stored_target());
  STEPPE_CO_TRY_VOID(co_await duty_.update_all_rows());
  STEPPE_CO_TRY_VOID(co_await request_work(request, tables::kBackupRepositories.list(core_.store.snapshot())));
  show_all(call, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::run_of_job(const Change& request, const Call& call, Status& reply) {
  // Whoever can empty a volume must not also be able to remove its last full backup.
  if (request.prune() && !call.identity().allows(endpoint::Capability::kManagement, {}))
    co_return endpoint::denied(call.identity(), endpoint::Lack());

  STEPPE_CO_TRY_VOID(context_.stored_target());
  STEPPE_CO_TRY_VOID(co_await duty_.update_rows_of(call.space(), request.job_id()));
  STEPPE_CO_TRY(Repositories rows, some_repositories_of_job(core_.store.snapshot(), call, request.job_id()));
  STEPPE_CO_TRY_VOID(co_await request_work(request, std::move(rows)));
  show(repositories_of_job(core_.store.snapshot(), call, request.job_id()), reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::restore(const schema::BackupRestoreRequest& request, const Call& call,
                                             Status& reply) {
  STEPPE_CO_TRY(const schema::BackupRestoreRequest asked, with_restored_job(request));
  STEPPE_CO_TRY(const BackupTarget target, context_.stored_target());
  STEPPE_CO_TRY_VOID(co_await duty_.update_rows_of(call.space(), asked.job_id()));
  if (!core_.store.snapshot().job(call.space(), asked.job_id()) &&
      repositories_of_job(core_.store.snapshot(), call, asked.job_id()).empty())
    co_return Error(Code::kNotFound,
                    "no such job or volume is known: run the job first, and then restore it over its new data");

  STEPPE_CO_TRY(const auto turn, co_await listings_.take(call.deadline()));
  STEPPE_CO_TRY(Repositories rows,
                co_await plan_restores(context_, target, asked, call,
                                       repositories_of_job(core_.store.snapshot(), call, asked.job_id())));

  if (!asked.plan_job().empty()) {
    STEPPE_CO_TRY_VOID(begin_restores(core_.store.snapshot(), rows));
    preview_restores(core_.store.snapshot(), rows, core_.loop.wall(), reply);
    co_return Outcome<>();
  }

  const auto make = [&](const state::Snapshot& snapshot) -> Outcome<DataDuty::Writes> {
    Status preview;
    if (!asked.confirmed().empty()) preview_restores(snapshot, rows, core_.loop.wall(), preview);
    if (preview.plan_id() != asked.confirmed())
      return endpoint::Failure(409, Code::kExists, "The plan has changed since it was shown. Nothing was restored.");

    STEPPE_TRY(const BackupTarget present, context_.stored_target());
    if (!is_same_place(present.settings, target.settings))
      return endpoint::bad_request("the settings of backups have changed: try again");
    return begin_restores(snapshot, rows);
  };
  STEPPE_CO_TRY_VOID(co_await core_.data.begin(make, call.deadline()));

  for (schema::BackupRepository& row : rows)
    row = tables::kBackupRepositories.find(core_.store.snapshot(), row.path()).value_or(row);
  show(rows, reply);
  co_return Outcome<>();
}

BackupEndpoint::Done BackupEndpoint::cancel_restore(const Change& request, const Call& call, Status& reply) {
  Repositories rows = repositories_of_job(core_.store.snapshot(), call, request.job_id());
  std::erase_if(rows, [&](const schema::BackupRepository& row) {
    return row.restore().status() != kRestoreRunning && !has_failed_restore(row, core_.loop.wall());
  });
  if (rows.empty()) co_return endpoint::bad_request("the job is not being restored");

  const auto cancel = [&](const state::Snapshot&, schema::BackupRepository& row, BackupContext::Writes&) -> Result<> {
    schema::BackupRestore& restore = *row.mutable_restore();
    restore.set_dismissed(true);
    if (restore.status() == kRestoreFailed) return {};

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
  if (access == nullptr) {
    const bool may_pass = may_take_over_run(core_.store.snapshot(), request.node_id());
    co_return Error(may_pass ? Code::kUnavailable : Code::kDenied,
                    "the leader has no such run of restic for this node");
  }

  const io::Deadline deadline = io::Deadline::in(core_.loop, std::chrono::minutes(4), call.deadline().stop);
  Result<schema::BackupObjectReply> handled = co_await access->handle(request, deadline);
  access->last_step_failed = !handled.ok();
  if (!handled.ok() && !core_.leader) co_return Error(Code::kUnavailable, "this server no longer leads");
  STEPPE_CO_TRY(reply, std::move(handled));
  co_return Outcome<>();
}

}  // namespace steppe::server
