#include "agent/server/snapshots/scheduled_snapshots.h"

#include <format>
#include <utility>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/keyring/printed_keys.h"
#include "agent/server/snapshots/backup_state.h"
#include "agent/server/snapshots/directory_store.h"
#include "agent/server/snapshots/s3_store.h"
#include "agent/server/snapshots/schedule_rules.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kSaveLimit = std::chrono::minutes(15);

// Returns the row's modify index; 0 without one.
uint64_t read_backup_status(const state::Snapshot& snapshot, schema::SnapshotScheduleStatus& status) {
  if (!tables::kBackupStatus.read(snapshot, kBackupRow, status)) return 0;
  return tables::kBackupStatus.row_index(snapshot, kBackupRow);
}

}  // namespace

void ScheduledSnapshots::add_methods(endpoint::Dispatcher& dispatcher) {
  using enum endpoint::Method;
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<kSnapshotScheduleGet>(&ScheduledSnapshots::get);
  methods.add<kSnapshotScheduleSet>(&ScheduledSnapshots::set);
  methods.add<kSnapshotScheduleDelete>(&ScheduledSnapshots::erase);
  methods.add<kSnapshotScheduleRun>(&ScheduledSnapshots::run_now);
}

ScheduledSnapshots::Done ScheduledSnapshots::get(const schema::SnapshotScheduleReadRequest&, const endpoint::Call&,
                                                 Reply& reply) {
  reply.mutable_meta()->set_index(read_backup_status(core_.store.snapshot(), *reply.mutable_status()));
  if (reply.meta().index() == 0) {
    reply.clear_status();
  } else if (const Result<schema::SnapshotSchedule> schedule = stored_schedule(); schedule.ok()) {
    reply.mutable_status()->set_endpoint(schedule->endpoint());
    reply.mutable_status()->set_region(schedule->region());
    reply.mutable_status()->set_ca_certificate(schedule->ca_certificate());
  }
  co_return endpoint::Outcome<>();
}

io::Task<Result<schema::Harms>> ScheduledSnapshots::retention_harms(schema::SnapshotSchedule before,
                                                                    schema::SnapshotSchedule wanted,
                                                                    std::stop_token stop) {
  const bool stays = wanted.target() == before.target() && wanted.endpoint() == before.endpoint();
  if (stays && wanted.retain() >= before.retain()) co_return schema::Harms();

  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_store(wanted, std::move(stop)));
  STEPPE_CO_TRY(const size_t count, co_await count_snapshots(*store, capture_().cluster_id));
  if (std::cmp_less_equal(count, wanted.retain())) co_return schema::Harms();

  std::string text = std::format("{} has {} scheduled snapshots, and this retention removes all but {} at once.",
                                 wanted.target(), count, wanted.retain());
  co_return schema::Harms{schema::make_harm(schema::HarmKind::kDeleteBackups, "snapshots", std::move(text))};
}

// A schedule is stored only after it has worked once.
ScheduledSnapshots::Done ScheduledSnapshots::set(const Request& request, const endpoint::Call& call, Reply& reply) {
  STEPPE_CO_TRY(const auto turn, co_await changes_.take(call.deadline()));
  const schema::SnapshotSchedule before = stored_schedule().value_or(schema::SnapshotSchedule());
  STEPPE_CO_TRY(const schema::SnapshotSchedule schedule,
                completed_schedule(before, request.has_plan() ? request.plan() : request.schedule()));
  const auto refuse = [&](const Error& error) {
    return endpoint::bad_request(
        std::format("the schedule is unchanged: save to {}: {}", schedule.target(), error.message()));
  };

  const Result<schema::Harms> harms = co_await retention_harms(before, schedule, call.deadline().stop);
  if (!harms.ok()) co_return refuse(harms.error());
  Status& status = *reply.mutable_status();
  if (request.has_plan()) {
    status.mutable_harms()->Add(harms->begin(), harms->end());
    co_return endpoint::Outcome<>();
  }
  STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), *harms));

  status.set_printed_key_id(tables::kBackupStatus.find_or_new(core_.store.snapshot(), kBackupRow).row.printed_key_id());
  status.set_target(schedule.target());
  status.set_interval(schedule.interval());
  status.set_retain(schedule.retain());
  status.set_configured_at(core_.loop.wall().unix_ns);
  const Result<> saved = co_await save(schedule, status, call.deadline().stop);
  if (!saved.ok()) co_return refuse(saved.error());

  std::vector writes{tables::kBackupStatus.put(kBackupRow, status)};
  STEPPE_CO_TRY(writes.emplace_back(),
                core_.keyring->seal_item(tables::kBackupSchedule, kBackupRow, "", schedule.SerializeAsString()));
  co_return co_await commit(std::move(writes));
}

ScheduledSnapshots::Done ScheduledSnapshots::erase(const Request&, const endpoint::Call&, Reply&) {
  return commit({tables::kBackupSchedule.erase(kBackupRow), tables::kBackupStatus.erase(kBackupRow)});
}

ScheduledSnapshots::Done ScheduledSnapshots::run_now(const Request&, const endpoint::Call& call, Reply& reply) {
  return save_as_scheduled(*reply.mutable_status(), call.deadline().stop);
}

ScheduledSnapshots::Done ScheduledSnapshots::commit(std::vector<schema::ItemWrite> writes) {
  ItemBatch batch;
  for (schema::ItemWrite& write : writes) batch.add(std::move(write));
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return endpoint::Outcome<>();
}

Result<schema::SnapshotSchedule> ScheduledSnapshots::stored_schedule() {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto item = snapshot.item(tables::kBackupSchedule, kBackupRow);
  if (!item) return Error(Code::kNotFound, "no snapshots are scheduled");

  STEPPE_TRY(const Keyring::Opened opened, core_.keyring->open_item(tables::kBackupSchedule, *item));
  schema::SnapshotSchedule schedule;
  if (!schedule.ParseFromString(opened.secret.reveal()))
    return Error(Code::kCorrupt, "the schedule is damaged: set it again");
  return schedule;
}

Result<std::unique_ptr<SnapshotStore>> ScheduledSnapshots::open_store(const schema::SnapshotSchedule& schedule,
                                                                      std::stop_token stop) {
  const io::Deadline deadline = io::Deadline::in(core_.loop, kSaveLimit, std::move(stop));
  if (!schedule.target().starts_with('/'))
    return make_s3_store(core_.loop, network_, core_.rng, core_.find_service, schedule, deadline);

  io::HangGuard& guard = directories_.try_emplace(schedule.target(), core_.loop).first->second;
  return make_directory_store(guard, schedule.target(), server_dir_, deadline);
}

io::Task<Result<>> ScheduledSnapshots::save(schema::SnapshotSchedule schedule, Status& status, std::stop_token stop) {
  STEPPE_CO_TRY(const std::unique_ptr<SnapshotStore> store, open_store(schedule, std::move(stop)));
  const WallTime began = core_.loop.wall();
  const SnapshotContent content = capture_();
  STEPPE_CO_TRY(const SnapshotStore::File file, co_await save_verified(core_.loop, *store, content));

  status.set_last_success(began.unix_ns);
  status.set_last_file(file.name);
  status.set_last_bytes(file.size);
  status.set_last_server(core_.settings.name);
  STEPPE_CO_TRY(const bool on_server_disk, co_await store->is_on_server_disk());
  status.set_on_server_disk(on_server_disk);

  const std::string key_id = core_.keyring->recovery_key();
  const auto look_for_mark = [&] { return was_key_printed(server_dir_, key_id); };
  const bool is_printed = co_await io::run_blocking(core_.loop, look_for_mark);
  if (is_printed) status.set_printed_key_id(key_id);
  core_.log.info("snapshot saved", {{"target", schedule.target()}, {"file", file.name}});

  Result<> removed =
      co_await remove_old_snapshots(*store, content.cluster_id, file.name, static_cast<size_t>(schedule.retain()));
  co_return std::move(removed).wrap("remove old snapshots");
}

ScheduledSnapshots::Done ScheduledSnapshots::save_as_scheduled(Status& status, std::stop_token stop) {
  STEPPE_CO_TRY(const auto turn, co_await turn_.take({.stop = stop}));
  const uint64_t read_at = read_backup_status(core_.store.snapshot(), status);
  if (read_at == 0) co_return Error(Code::kNotFound, "no snapshots are scheduled");

  const Result<schema::SnapshotSchedule> schedule = stored_schedule();
  Result<> saved;
  if (schedule.ok()) saved = co_await save(*schedule, status, stop);
  else saved = schedule.error();
  if (!saved.ok() && stop.stop_requested()) co_return saved.error();

  status.set_error(saved.ok() ? "" : to_utf8(saved.error().message()));
  if (saved.ok()) status.clear_failing_since();
  else if (status.failing_since() == 0) status.set_failing_since(core_.loop.wall().unix_ns);

  std::vector writes{tables::kBackupStatus.put(kBackupRow, status)};
  writes[0].set_expected_index(read_at);  // the schedule may have been replaced or deleted meanwhile
  STEPPE_CO_TRY_VOID(co_await commit(std::move(writes)));
  if (!saved.ok()) co_return endpoint::rpc_error(status.error());
  co_return endpoint::Outcome<>();
}

ScheduledSnapshots::Done ScheduledSnapshots::save_if_due(DutyPass& pass) {
  const std::optional<BackupState> state = backup_state(core_.store.snapshot());
  if (!state) co_return endpoint::Outcome<>();

// A last snapshot far in the future means that a clock was wrong.
  const Duration age = core_.loop.wall() - state->last_success;
  if (std::chrono::abs(age) < state->interval) {
    pass.again_in(state->interval - age);
    co_return endpoint::Outcome<>();
  }

  Status status;
  const endpoint::Outcome<> saved = co_await save_as_scheduled(status, pass.stop);
  pass.again_in(state->interval);
  co_return saved;
}

io::Task<void> ScheduledSnapshots::run(std::stop_token stop) {
  return core_.duties.run(Duty::kSnapshots, std::bind_front(&ScheduledSnapshots::save_if_due, this), std::move(stop));
}

}  // namespace steppe::server
