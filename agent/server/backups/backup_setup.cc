#include "agent/server/backups/backup_setup.h"

#include <algorithm>
#include <format>
#include <iterator>

#include "agent/model/advice/command_line.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/backups/retention.h"
#include "agent/server/backups/secret_change.h"
#include "agent/volumes/restic/keys.h"
#include "agent/volumes/restic/repository.h"

namespace steppe::server {
namespace {

using TargetContent = BackupSetup::Content;

std::string rebuild_command(const schema::BackupSettings& settings) {
  CommandLine rebuild("backup rebuild -old-cluster-is-gone");
  rebuild.option("-secret", "FILE");
  if (!settings.endpoint().empty()) rebuild.option("-s3-endpoint", settings.endpoint());
  if (!settings.region().empty()) rebuild.option("-s3-region", settings.region());
  return rebuild.operand(settings.target()).quoted();
}

void keep_s3_keys(const BackupTarget& before, BackupTarget& target) {
  if (!is_same_place(before.settings, target.settings)) return;

  schema::BackupKeys& keys = target.keys;
  if (keys.access_key_id().empty() && keys.secret_access_key().empty()) keys = before.keys;
  if (!keys.has_session_token() && keys.access_key_id() == before.keys.access_key_id())
    keys.set_session_token(before.keys.session_token());
}

// What the request leaves out stays as it is.
Result<BackupTarget> wanted_target(const schema::BackupSetupRequest& request, const Result<BackupTarget>& before,
                                   Rng& rng) {
  BackupTarget target{request.settings(), request.keys()};
  keep_backup_settings(before.ok() ? before->settings : first_backup_settings(), target.settings);
  STEPPE_TRY_VOID(complete_backup_settings(target.settings));
  if (before.ok()) keep_s3_keys(*before, target);
  target.keys.clear_next_secret();
  target.keys.clear_former_secret();

  const bool brings_secret = !request.keys().secret().empty();
  if (brings_secret) {
    STEPPE_TRY(const Secret given, restic::parse_secret(request.keys().secret()));
    const bool is_of_change =
        before.ok() && is_same_place(before->settings, target.settings) &&
        (given.reveal() == before->keys.next_secret() || given.reveal() == before->keys.former_secret());
    target.keys.set_secret(is_of_change ? before->keys.secret() : given.reveal());
  } else if (before.ok()) {
    target.keys.set_secret(before->keys.secret());
  } else if (before.error().code() == Code::kNotFound) {
    target.keys.set_secret(restic::new_secret(rng).reveal());
  } else {
    return before.error();
  }

  const bool had_secret = before.ok() && before->settings.owner_has_secret();
  target.settings.set_owner_has_secret(had_secret || brings_secret || !request.declared());
  return target;
}

io::Task<Result<TargetContent>> look_into_target(BackupContext& context, const Result<BackupTarget>& before,
                                                 const BackupTarget& target, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(co_await context.check_restic(stop));
  STEPPE_CO_TRY(const bool exists, co_await context.has_repository(target, restic::kClusterRepository, stop));
  if (!exists) co_return TargetContent::kNone;

  const auto listed = co_await context.list(target, restic::kClusterRepository, stop);
  if (!listed.ok()) {
    Error cause = listed.error();
    if (restic::is_wrong_password(cause)) cause = Error(cause.code(), "wrong password");
    co_return cause.wrap(
        "it has backups already. `steppe backup rebuild` on a blank host brings their cluster back. Otherwise choose "
        "another target, or give their secret");
  }

  const bool is_present =
      before.ok() && is_same_place(before->settings, target.settings) && before->keys.secret() == target.keys.secret();
  co_return is_present ? TargetContent::kOwn : TargetContent::kForeign;
}

// Only the cluster's own backups need a change of their keys. An empty target begins with the newest secret.
Result<> plan_secret_change(const state::Snapshot& snapshot, const schema::BackupKeys& asked,
                            const Result<BackupTarget>& before, BackupSetup& setup) {
  schema::BackupKeys& keys = setup.target.keys;
  if (setup.content == TargetContent::kOwn) {
    keys.set_next_secret(before->keys.next_secret());
    keys.set_former_secret(before->keys.former_secret());
  } else if (setup.content == TargetContent::kNone && asked.secret().empty() && before.ok() &&
             !before->keys.next_secret().empty()) {
    keys.set_secret(before->keys.next_secret());
  }
  if (asked.next_secret().empty()) return {};

  STEPPE_TRY(const Secret next, restic::parse_secret(asked.next_secret()));
  if (setup.content == TargetContent::kNone) keys.set_secret(next.reveal());
  if (next.reveal() == (keys.next_secret().empty() ? keys.secret() : keys.next_secret())) return {};

  if (setup.content == TargetContent::kForeign || backups_are_paused(snapshot))
    return {Code::kInvalid,
            "the secret can be changed only while this cluster writes to the target: resume backups first"};
  if (is_changing_secret(keys)) return {Code::kInvalid, "the secret is being changed: wait until that has ended"};
  keys.set_next_secret(next.reveal());
  return {};
}

}  // namespace

bool is_same_place(const schema::BackupSettings& one, const schema::BackupSettings& other) {
  return one.target() == other.target() && one.endpoint() == other.endpoint();
}

schema::Harm takeover_harm(const schema::BackupSettings& settings) {
  return schema::make_harm(
      schema::HarmKind::kTakeOverTarget, settings.target(),
      std::format("{} has backups that another cluster may have made. Once backups are resumed, this cluster's state "
                  "and data become the latest there, even if they are empty, and the earlier ones are pruned in time. "
                  "To bring a lost cluster back, run {} on a blank host instead.",
                  settings.target(), rebuild_command(settings)));
}

io::Task<Result<BackupSetup>> examine_setup(BackupContext& context, schema::BackupSetupRequest request,
                                            std::stop_token stop) {
  if (request.has_plan()) {
    *request.mutable_settings() = request.plan().settings();
    *request.mutable_keys() = request.plan().keys();
  }

  const Result<BackupTarget> before = context.stored_target();
  BackupSetup setup;
  STEPPE_CO_TRY(setup.target, wanted_target(request, before, context.core.rng));
  schema::BackupSettings& settings = setup.target.settings;

  const std::string place = "backups are unchanged: " + settings.target();
  const Result<TargetContent> content = co_await look_into_target(context, before, setup.target, stop);
  if (!content.ok()) co_return Error(Code::kInvalid, content.error().message()).wrap(place);
  setup.content = *content;
  STEPPE_CO_TRY_VOID(plan_secret_change(context.core.store.snapshot(), request.keys(), before, setup));
  STEPPE_CO_TRY(const bool on_server_disk, (co_await context.is_on_server_disk(setup.target, stop)).wrap(place));
  settings.set_on_server_disk(on_server_disk);

  const bool is_foreign = setup.content == TargetContent::kForeign;
  settings.set_taken_over_at(setup.content == TargetContent::kOwn ? before->settings.taken_over_at() : 0);
  if (is_foreign) settings.set_taken_over_at(context.core.loop.wall().unix_ns);
  if (is_foreign) setup.harms.push_back(takeover_harm(settings));
  if (is_foreign || (setup.content == TargetContent::kOwn && keeps_fewer_backups(before->settings, settings))) {
    schema::Harms removals = co_await retention_harms(context, setup.target, stop);
    std::ranges::move(removals, std::back_inserter(setup.harms));
  }

  const bool ends_trials = before.ok() && before->settings.verify_interval() != 0 && settings.verify_interval() == 0;
  if (request.declared() && ends_trials) {
    setup.harms.push_back(schema::make_harm(
        schema::HarmKind::kTurnOffProtection, "verify-interval",
        "Backups are no longer tried by regular restores. To keep those, delete verify_interval from the folder."));
  }
  co_return setup;
}

}  // namespace steppe::server
