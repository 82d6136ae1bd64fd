// Backups, scheduled snapshots and notifications.
#include <algorithm>
#include <format>

#include "agent/cli/declared_kinds/api_kind.h"
#include "agent/model/advice/command_line.h"
#include "init/base/text.h"

namespace steppe::cli::declared::kinds {
namespace {

constexpr const char* kBackupPath = "/v1/operator/backup";
constexpr std::string_view kRetention[] = {"KeepLast", "KeepDaily", "KeepWeekly", "KeepMonthly"};

bool is_s3(const Json& settings) { return at(settings, "Target").text().starts_with("s3://"); }

void refer_to_s3_keys(const std::string& path, Json& keys) {
  slot(keys, "AccessKeyID") = secret_at({path}, "access_key_id");
  slot(keys, "SecretAccessKey") = secret_at({path}, "secret_access_key");
}

Result<> check_s3_keys(const Json& settings, const Json& keys) {
  if (is_s3(settings)) {
    if (!is_absent(at(keys, "AccessKeyID")) && !is_absent(at(keys, "SecretAccessKey"))) return {};
    return {Code::kInvalid, "an s3:// target needs access_key_id and secret_access_key"};
  }

  for (const char* member : {"Endpoint", "Region", "CACertificate", "AccessKeyID", "SecretAccessKey", "SessionToken"}) {
    if (!is_absent(at(settings, member)) || !is_absent(at(keys, member)))
      return {Code::kInvalid, "an endpoint, region, key or certificate needs an s3:// target"};
  }
  return {};
}

Json backup_of(const Json& status) {
  if (is_absent(at(status, "Settings"))) return {};

  Json out = status;
  if (is_s3(at(out, "Settings"))) refer_to_s3_keys("backup", slot(out, "Keys"));
  return out;
}

Result<> validate_backup(Json& backup) {
  const Json& settings = at(backup, "Settings");
  if (std::ranges::all_of(kRetention, [&](std::string_view member) { return at(settings, member).integer() == 0; }))
    return {Code::kInvalid, "it keeps no backup: keep_last must be at least 1"};
  return check_s3_keys(settings, at(backup, "Keys"));
}

bool is_same_target(const Json& wanted, const Json& live) {
  return at(wanted, "Settings.Target").text() == at(live, "Settings.Target").text() &&
         at(wanted, "Settings.Endpoint").text() == at(live, "Settings.Endpoint").text();
}

std::string rebuild_advice(const Json& backup) {
  CommandLine rebuild("backup rebuild -old-cluster-is-gone");
  rebuild.option("-secret", "FILE");
  for (const auto& [flag, member] :
       {std::pair{"-s3-endpoint", "Settings.Endpoint"}, {"-s3-region", "Settings.Region"}}) {
    if (!at(backup, member).text().empty()) rebuild.option(flag, at(backup, member).text());
  }

  return std::format(
      "If the backup target has another cluster's backups, its jobs would start here without their data.\n"
      "To bring that cluster back, run this on a blank host:\n  {}\n"
      "On a blank machine, choose \"Restore a cluster\" on its set-up page instead.\n"
      "For a second cluster, name another target in cluster.hcl.",
      rebuild.operand(at(backup, "Settings.Target").text()).text());
}

// As after `backup setup -secret` on a blank cluster.
bool has_only_read_target(const Json& live) {
  const auto is_written = [](const Json& repository) { return !is_absent(at(repository, "AttemptedAt")); };
  return at(live, "Paused").boolean() && std::ranges::none_of(items_at(live, "Repositories"), is_written);
}

bool may_hold_data(const Key& key) { return !key.space.empty(); }

Step check_backup(Session& session, Change& change) {
  const Json& wanted = declaration(change.wanted);
  const Json& live = declaration(change.live);
  if (change.wanted == nullptr) co_return Result<>();

  if (is_same_target(wanted, live) && has_only_read_target(live) &&
      std::ranges::any_of(session.to_create, may_hold_data)) {
    co_return Error(Code::kInvalid,
                    "the target has backups that this cluster has not made. "
                    "If it was rebuilt from them, finish that first: see `steppe backup status`.\n" +
                        rebuild_advice(wanted));
  }

  // Only a setup can look into the target. An owner who has lost a cluster needs this before any other refusal.
  if (change.live == nullptr && std::ranges::any_of(session.to_create, may_hold_data))
    session.reminders.push_back(rebuild_advice(wanted));

  if (at(live, "Paused").boolean()) change.notes.emplace_back("backups are paused: see `steppe backup status`");
  if (!is_same_target(wanted, live))
    change.effects.emplace_back("opens the target first, and stops if that has another cluster's backups");

  const auto shrinks = [&](std::string_view member) {
    return at(at(wanted, "Settings"), member).integer() < at(at(live, "Settings"), member).integer();
  };
  if (std::ranges::any_of(kRetention, shrinks))
    change.effects.emplace_back("keeps fewer backups: the next pruning removes the others");
  co_return Result<>();
}

// The request has no secret, so the servers refuse a target whose backups another cluster has made. The reply has the
// secret, which must not get into the log of a pipeline.
Step send_backup(Session& session, const Change& change, Json body) {
  std::erase(session.reminders, rebuild_advice(body));

  // The servers keep what a request leaves out.
  for (const char* member : {"Settings.Endpoint", "Settings.Region", "Settings.CACertificate"})
    slot(body, member).mutable_text();

  const Result<Json> reply = co_await put_json(session, kBackupPath, body);
  if (!reply.ok()) {
    if (reply.error().code() != Code::kInvalid || is_same_target(body, declaration(change.live)))
      co_return reply.error();

    co_return Error(Code::kInvalid, std::format("the servers refuse it.\n{}\nTheir answer: {}", rebuild_advice(body),
                                                reply.error().message()));
  }

  Ui& ui = session.context.ui();
  for (const std::string& warning : texts_at(*reply, "Warnings")) ui.warn(printable("Warning: " + warning));
  if (!is_absent(at(*reply, "Removal"))) ui.warn(printable(at(*reply, "Removal").text()));
  if (change.live == nullptr)
    session.reminders.emplace_back(
        "No backup can be read without the new secret. Print it by `steppe backup setup -detach`, and keep it "
        "outside the cluster.");

  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, kBackupPath));
  if (at(status, "Paused").boolean()) session.reminders.emplace_back("Backups are paused: see `steppe backup status`.");
  co_return Result<>();
}

constexpr ApiKind kBackup{
    .name = "backup",
    .stage = Stage::kSettings,
    .block = "backup",
    .list = kBackupPath,
    .put = kBackupPath,
    .declaration_of = backup_of,
    .validate = validate_backup,
    .keeps_secrets = is_same_target,
    .check = check_backup,
    .send = send_backup,
};

Json schedule_of(const Json& status) {
  Json out = json_with("Schedule", status);
  if (is_s3(status)) refer_to_s3_keys("snapshots", slot(out, "Schedule"));
  return out;
}

std::string unshown_of_schedule(const Json& value) {
  if (!is_s3(at(value, "Schedule"))) return "";
  return "The s3_endpoint, s3_region and s3_ca of snapshot_schedule, which the API does not show: add those it has.";
}

constexpr ApiKind kSnapshotSchedule{
    .name = "snapshot schedule",
    .stage = Stage::kLast,
    .block = "snapshot_schedule",
    .list = "/v1/operator/snapshot/schedule",
    .put = "/v1/operator/snapshot/schedule",
    .declaration_of = schedule_of,
    .left_out = unshown_of_schedule,
    .validate = [](Json& value) { return check_s3_keys(at(value, "Schedule"), at(value, "Schedule")); },
};

bool is_heartbeat(const Json& target) { return at(target, "Target.Type").text() == "heartbeat"; }

// Each type has only one of the two defaults.
void drop_unused_default(Json& target) {
  slot(target, is_heartbeat(target) ? "Target.Severity" : "Target.Interval").Clear();
}

Json notification_of(const Json& row) {
  Json out = json_with("Target", row);
  slot(out, "Name") = at(row, "Name");
  slot(out, "Secrets.URL") = secret_at({"notify", at(row, "Name").text()}, "url");
  drop_unused_default(out);
  return out;
}

Result<> validate_notification(Json& value) {
  const Json& target = at(value, "Target");
  if ((at(target, "Type").text() == "telegram") == at(target, "ChatID").text().empty())
    return {Code::kInvalid, "a telegram target needs a chat_id, and no other type takes one"};

  const bool filters = at(target, "Severity").text() != "warning" || !is_absent(at(target, "Kinds")) ||
                       !is_absent(at(target, "Namespaces")) || !is_absent(at(target, "Jobs"));
  if (is_heartbeat(value) && filters) return {Code::kInvalid, "a heartbeat sends no conditions, so it takes no filter"};
  if (!is_heartbeat(value) && Duration(at(target, "Interval").integer()) != std::chrono::minutes(1))
    return {Code::kInvalid, "only a heartbeat has an interval"};

  drop_unused_default(value);
  return {};
}

std::string unshown_of_notification(const Json&) {
  return "The headers, template and target_ca of notifications, which the API does not show: add those they have.";
}

constexpr ApiKind kNotification{
    .name = "notification",
    .stage = Stage::kServices,
    .block = "notify",
    .named_by = "Name",
    .list = "/v1/notifications",
    .put = "/v1/notification/{Name}",
    .remove = "/v1/notification/{Name}",
    .declaration_of = notification_of,
    .left_out = unshown_of_notification,
    .validate = validate_notification,
};

}  // namespace

std::vector<Kind> safety_kinds() {
  return {kind_of<kBackup>(), kind_of<kSnapshotSchedule>(), kind_of<kNotification>()};
}

}  // namespace steppe::cli::declared::kinds
