#include "agent/server/backups/secret_change.h"

#include <algorithm>
#include <format>

#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/repository_work.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/restic/keys.h"
#include "agent/volumes/restic/repository.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kSecretChangeLook = std::chrono::milliseconds(250), kSecretChangeRetry = std::chrono::seconds(15);

BackupTarget with_secret(BackupTarget target, const std::string& secret) {
  target.keys.set_secret(secret);
  return target;
}

// Returns the first digits of the key file that the target's secret opens, or nothing if there is none.
io::Task<Result<std::optional<std::string>>> find_key(BackupContext& context, const BackupTarget& target,
                                                      std::string path, std::stop_token stop) {
  // restic 0.14 writes a lock in spite of the flag.
  restic::Run run{.arguments = {"key", "list", "--json", "--no-lock"}};
  const Result<std::string> json =
      co_await context.run_here(target, std::move(path), BackupContext::Rights::kAppend, std::move(run), stop);
  if (!json.ok() && restic::is_wrong_password(json.error())) co_return std::optional<std::string>();
  if (!json.ok()) co_return json.error();

  STEPPE_CO_TRY(std::string id, restic::parse_current_key(*json));
  co_return std::optional(std::move(id));
}

io::Task<Result<>> remove_other_keys(std::shared_ptr<RepositoryAccess> access, std::string kept,
                                     io::Deadline deadline) {
  schema::BackupObjectRequest step;
  step.set_verb(schema::BackupObjectRequest::LIST);
  step.set_type("keys");
  STEPPE_CO_TRY(const auto keys, co_await access->handle(step, deadline));
  const auto is_kept = [&](const schema::BackupObject& key) { return key.name().starts_with(kept); };
  if (std::ranges::none_of(keys.objects(), is_kept)) co_return Error(Code::kUnavailable, "its new key is not listed");

  step.set_verb(schema::BackupObjectRequest::REMOVE);
  for (const schema::BackupObject& key : keys.objects()) {
    step.set_name(key.name());
    if (!is_kept(key)) STEPPE_CO_TRY_VOID(co_await access->handle(step, deadline));
  }
  co_return Result<>();
}

// A share that is not mounted looks like a target without repositories.
io::Task<Result<>> check_target_is_there(BackupContext& context, const BackupTarget& target, std::stop_token stop) {
  STEPPE_CO_TRY(const bool is_there, co_await context.has_repository(target, restic::kClusterRepository, stop));
  if (is_there) co_return Result<>();
  co_return Error(Code::kNotFound, std::format("server {} finds no backups in {}", context.core.settings.name,
                                               target.settings.target()));
}

bool is_state_saved_since_setup(const state::Snapshot& snapshot, const schema::BackupSettings& settings) {
  const auto row = tables::kBackupRepositories.find(snapshot, restic::kClusterRepository);
  return row && row->latest().time() >= settings.configured_at();
}

bool has_running_restore(const state::Snapshot& snapshot) {
  return std::ranges::any_of(tables::kBackupRepositories.list(snapshot),
                             [](const auto& row) { return row.restore().status() == kRestoreRunning; });
}

}  // namespace

bool is_changing_secret(const schema::BackupKeys& keys) {
  return !keys.next_secret().empty() || !keys.former_secret().empty();
}

std::optional<BackupTarget> SecretChange::target_to_change() const {
  Result<BackupTarget> target = context_.stored_target();
  if (!target.ok() || !is_changing_secret(target->keys) || backups_are_paused(context_.core.store.snapshot()))
    return std::nullopt;
  return *std::move(target);
}

SecretChange::Done SecretChange::change_repository(const BackupTarget& target, std::string path, std::stop_token stop) {
  STEPPE_CO_TRY(const bool exists, co_await context_.has_repository(target, path, stop));
  if (!exists) co_return Result<>();

  const bool only_adds = !target.keys.next_secret().empty();
  const BackupTarget newer = only_adds ? with_secret(target, target.keys.next_secret()) : target;
  const BackupTarget older = only_adds ? target : with_secret(target, target.keys.former_secret());
  STEPPE_CO_TRY(std::optional<std::string> key, co_await find_key(context_, newer, path, stop));

  // A repository may also have been made just before the secrets changed places.
  if (!key) {
    STEPPE_CO_TRY(const Secret password, restic::password_of(Secret(newer.keys.secret()), path));
    STEPPE_CO_TRY(restic::Run run, restic::run_to_add_key(password));
    const auto added = co_await context_.run_here(older, path, BackupContext::Rights::kAddKey, std::move(run), stop);
    if (!added.ok() && restic::is_wrong_password(added.error()) && path != restic::kClusterRepository) {
      context_.core.log.warn("neither secret opens a repository, so it keeps its keys", {{"repository", path}});
      co_return Result<>();
    }
    STEPPE_CO_TRY_VOID(added);

    STEPPE_CO_TRY(key, co_await find_key(context_, newer, path, stop));
    if (!key) co_return Error(Code::kCorrupt, "the key that restic has added does not open it");
  }
  if (only_adds) co_return Result<>();

  const auto access = context_.open(target, path, BackupContext::Rights::kOwn);
  co_return co_await remove_other_keys(access, *key, io::Deadline::in(context_.core.loop, kTargetStepLimit, stop));
}

SecretChange::Done SecretChange::change_repositories(const BackupTarget& target, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await check_target_is_there(context_, target, stop));
  STEPPE_CO_TRY(const std::vector<std::string> paths, co_await context_.repository_paths(target, stop));

  // One repository that fails does not keep the old key in the others.
  Result<> all;
  for (const std::string& path : paths) {
    if (changed_.contains(path)) continue;
    step_ = std::format("{} key: {} of {} repositories are done",
                        target.keys.next_secret().empty() ? "removing the old" : "adding the new", changed_.size(),
                        paths.size());
    while (!turns_.try_take(path))
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.core.loop, kSecretChangeLook, stop));

    Result<> done = Error(Code::kCancelled, "the settings of backups have changed");
    if (const auto present = target_to_change(); present && present->index == target.index)
      done = co_await change_repository(target, path, stop);
    turns_.give_back(path);

    if (done.ok()) changed_.insert(path);
    else if (done.error().code() == Code::kCancelled) co_return done;
    else all = std::move(done).wrap(path);
  }
  STEPPE_CO_TRY_VOID(all);

  // If the target has gone meanwhile, some repositories were taken for absent.
  const Result<> is_there = co_await check_target_is_there(context_, target, stop);
  if (!is_there.ok()) changed_.clear();
  co_return is_there;
}

SecretChange::Done SecretChange::store_next_state(BackupTarget target) {
  Core& core = context_.core;
  ItemBatch batch;
  schema::BackupKeys& keys = target.keys;
  keys.clear_former_secret();
  if (!keys.next_secret().empty()) {
    keys.set_former_secret(keys.secret());
    keys.set_secret(keys.next_secret());
    keys.clear_next_secret();

    // This also stops the work that has the old secret.
    target.settings.set_configured_at(core.loop.wall().unix_ns);
    auto own = tables::kBackupRepositories.find_or_new(core.store.snapshot(), restic::kClusterRepository);
    own.row.set_requested_at(target.settings.configured_at());
    if (own.index != 0) batch.update(own);
  }

  STEPPE_CO_TRY(schema::ItemWrite sealed,
                core.keyring->seal_item(tables::kBackupSettings, kBackupSettingsRow,
                                        target.settings.SerializeAsString(), keys.SerializeAsString()));
  batch.add(std::move(sealed)).if_index(target.index);
  const endpoint::Outcome<uint64_t> stored = co_await batch.commit(core);
  if (!stored.ok() && stored.error().code() == Code::kExists) co_return Error(Code::kCancelled, "a row has changed");
  if (!stored.ok()) co_return Error(stored.error());

  if (!is_changing_secret(keys)) core.log.info("the secret of the backups is changed");
  co_return Result<>();
}

// kCancelled: it waits, or has to look at the state again.
SecretChange::Done SecretChange::advance(BackupTarget target, std::stop_token stop) {
  if (std::exchange(index_, target.index) != target.index) changed_.clear();

  const bool only_adds = !target.keys.next_secret().empty();
  if (only_adds ? has_running_restore(context_.core.store.snapshot())
                : !is_state_saved_since_setup(context_.core.store.snapshot(), target.settings)) {
    step_ = only_adds ? "waiting for a restore to end" : "waiting for a backup of the cluster's state";
    co_return Error(Code::kCancelled, step_);
  }

  STEPPE_CO_TRY_VOID(co_await change_repositories(target, stop));
  if (only_adds && has_running_restore(context_.core.store.snapshot()))
    co_return Error(Code::kCancelled, "a restore has begun");
  co_return co_await store_next_state(std::move(target));
}

io::Task<void> SecretChange::run(std::stop_token stop) {
  if (std::exchange(is_running_, true)) co_return;

  for (auto target = target_to_change(); target && !stop.stop_requested(); target = target_to_change()) {
    const Result<> done = co_await advance(*std::move(target), stop);
    const bool has_failed = !done.ok() && done.error().code() != Code::kCancelled;
    error_ = has_failed ? to_utf8(done.error().message()) : "";
    if (has_failed) context_.core.log.warn("the secret of the backups is not changed yet", {{"error", done.error()}});
    (void)co_await io::sleep_for(context_.core.loop, has_failed ? kSecretChangeRetry : kSecretChangeLook, stop);
  }

  step_.clear();
  error_.clear();
  changed_.clear();
  is_running_ = false;
}

void SecretChange::describe(schema::BackupStatusReply& reply) const {
  const Result<BackupTarget> target = context_.stored_target();
  if (!target.ok() || !is_changing_secret(target->keys)) return;

  if (backups_are_paused(context_.core.store.snapshot())) reply.set_secret_change("waiting until backups are resumed");
  else reply.set_secret_change(step_.empty() ? "beginning" : step_);
  reply.set_secret_change_error(error_);
}

}  // namespace steppe::server
