// Backups, scheduled snapshots and notifications.
#include <algorithm>

#include "agent/cli/declared_blocks/variable_call.h"
#include "agent/cli/declared_kinds/api_kind.h"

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
  const auto is_zero = [&](std::string_view member) {
    return at(settings, member).has_integer() && at(settings, member).integer() == 0;
  };
  if (std::ranges::all_of(kRetention, is_zero))
    return {Code::kInvalid, "it keeps no backup: keep_last must be at least 1"};
  return check_s3_keys(settings, at(backup, "Keys"));
}

bool is_same_target(const Json& wanted, const Json& live) {
  return at(wanted, "Settings.Target").text() == at(live, "Settings.Target").text() &&
         at(wanted, "Settings.Endpoint").text() == at(live, "Settings.Endpoint").text();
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

  // A secret that the servers made would exist only in the cluster that it is to rebuild.
  if (change.live == nullptr && !VariableCall::from_json(at(wanted, "Keys.Secret"))) {
    co_return Error(Code::kInvalid,
                    "the cluster has no backups yet, so the block must name their secret, of which you keep a copy "
                    "elsewhere: add secret = variable(\"backup\", \"secret\"). `echo steppe-backup-$(openssl rand -hex "
                    "32)` makes a new one. To bring back a lost cluster, begin with `steppe backup rebuild` instead");
  }

  if (is_same_target(wanted, live) && has_only_read_target(live) &&
      std::ranges::any_of(session.to_create, may_hold_data)) {
    co_return Error(Code::kInvalid,
                    "the target has backups that this cluster has not made, so the folder's jobs would start without "
                    "their data: see `steppe backup status`");
  }

  if (at(live, "Paused").boolean()) change.notes.emplace_back("backups are paused: see `steppe backup status`");
  co_return Result<>();
}

void prepare_backup(Json& body) {
  slot(body, "Declared").set_boolean(true);

  // The servers keep what a request leaves out.
  for (const char* member : {"Settings.Endpoint", "Settings.Region", "Settings.CACertificate"})
    slot(body, member).mutable_text();
}

Json backup_plan_request(const Change&, Json body) {
  Json request = json_with("Declared", at(body, "Declared"));
  slot(request, "Plan") = std::move(body);
  // UPGRADE-FROM(0.3.0): its leader knows no Plan, and would repeat its setup. It refuses this target.
  slot(request, "Settings.Target").set_text("-");
  return request;
}

Step send_backup(Session& session, const Change&, Json body) {
  STEPPE_CO_TRY(const Json reply, co_await put_json(session, kBackupPath, std::move(body)));
  for (const std::string& warning : texts_at(reply, "Warnings"))
    session.context.ui().warn(printable("Warning: " + warning));

  STEPPE_CO_TRY(const Json status, co_await fetch_json(session, kBackupPath));
  if (at(status, "Paused").boolean()) session.reminders.emplace_back("Backups are paused: see `steppe backup status`.");
  co_return Result<>();
}

std::string unshown_of_backup(const Json&) {
  return R"(The backups' secret. Another cluster needs secret = variable("backup", "secret") in their block.)";
}

constexpr ApiKind kBackup{
    .name = "backup",
    .stage = Stage::kSettings,
    .block = "backup",
    .list = kBackupPath,
    .put = kBackupPath,
    .declaration_of = backup_of,
    .left_out = unshown_of_backup,
    .validate = validate_backup,
    .keeps_secrets = is_same_target,
    .check = check_backup,
    .prepare = prepare_backup,
    .plan_request = backup_plan_request,
    .send = send_backup,
};

Json schedule_of(const Json& status) {
  Json out = json_with("Schedule", status);
  if (is_s3(status)) refer_to_s3_keys("snapshots", slot(out, "Schedule"));
  return out;
}

void drop_s3_settings_of_directory(Json& wanted, const Json&) {
  if (is_s3(at(wanted, "Schedule"))) return;
  for (const char* member : {"Schedule.Endpoint", "Schedule.Region", "Schedule.CACertificate"})
    slot(wanted, member).Clear();
}

constexpr ApiKind kSnapshotSchedule{
    .name = "snapshot schedule",
    .stage = Stage::kLast,
    .block = "snapshot_schedule",
    .list = "/v1/operator/snapshot/schedule",
    .put = "/v1/operator/snapshot/schedule",
    .declaration_of = schedule_of,
    .validate = [](Json& value) { return check_s3_keys(at(value, "Schedule"), at(value, "Schedule")); },
    .align = drop_s3_settings_of_directory,
    .plan_request = [](const Change&, Json body) { return json_with("Plan", std::move(slot(body, "Schedule"))); },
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

  // An empty map cannot be told from an omitted one.
  const Json& headers = at(value, "Secrets.Headers");
  if (headers.has_object() && headers.object().fields().empty()) slot(value, "ClearHeaders").set_boolean(true);

  drop_unused_default(value);
  return {};
}

std::string unshown_of_notification(const Json&) {
  return "The headers, template and target_ca of notifications, which the API does not show. Another cluster needs "
         "them added.";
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
