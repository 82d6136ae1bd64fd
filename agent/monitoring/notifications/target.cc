#include "agent/monitoring/notifications/target.h"

#include <algorithm>
#include <format>

#include "agent/fetch/artifact_plan.h"
#include "agent/monitoring/conditions/findings.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::notifications {
namespace {

constexpr size_t kLongestTargetName = 64;
constexpr Duration kDefaultInterval = std::chrono::minutes(1);

bool is_plain_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestTargetName &&
         lower(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
}

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; });
}

Result<> check_filters(schema::NotificationTarget& target) {
  if (target.interval() != 0) return {Code::kInvalid, "only a heartbeat has an interval"};
  if (target.severity().empty()) target.set_severity(std::string(conditions::kWarning));
  if (conditions::severity_rank(target.severity()) == 0)
    return {Code::kInvalid, "the severity must be info, warning or critical"};

  std::vector<std::string> known;
  for (const conditions::Kind& kind : conditions::kKinds) known.emplace_back(kind.name);
  for (const std::string& pattern : target.kinds()) {
    if (std::ranges::any_of(known, [&](const std::string& name) { return glob_match(pattern, name); })) continue;
    return {Code::kInvalid, std::format("\"{}\" is no kind of condition; there are {}", pattern, join(known, ", "))};
  }
  return {};
}

Result<> check_heartbeat(schema::NotificationTarget& target) {
  if (!target.severity().empty() || !target.kinds().empty() || !target.namespaces().empty() || !target.jobs().empty())
    return {Code::kInvalid, "a heartbeat sends no conditions, so it takes no filter"};

  if (target.interval() == 0) target.set_interval(kDefaultInterval.count());
  const Duration interval(target.interval());
  if (interval < std::chrono::seconds(1) || interval > std::chrono::days(1))
    return {Code::kInvalid, "the interval must be between 1s and 24h"};
  return {};
}

Result<> check_secrets(Target& target) {
  const schema::NotificationSecrets& secrets = target.secrets;
  const Result<Url> url = Url::parse(secrets.url());
  if (!url.ok())
    return {Code::kInvalid, "the URL must begin with http:// or https://, name a host, and have no spaces"};
  target.settings.set_host(url->host);

  for (const auto& [name, value] : secrets.headers()) {
    if (!is_plain_name(name) || has_control_character(value))
      return {Code::kInvalid, "a header needs a name of letters, digits and dashes, and a value of one line"};
  }
  if (!secrets.ca_cert().empty() && (url->scheme != "https" || !secrets.ca_cert().contains("BEGIN CERTIFICATE")))
    return {Code::kInvalid, "the CA certificate must be in PEM form, and needs an https URL"};
  return {};
}

bool is_same_receiver(const std::string& one, const std::string& other) {
  const Result<Url> first = Url::parse(one), second = Url::parse(other);
  return first.ok() && second.ok() && first->scheme == second->scheme && first->host == second->host &&
         first->port == second->port;
}

}  // namespace

void keep_secrets(const Target& before, schema::NotificationRequest& request) {
  schema::NotificationSecrets& secrets = *request.mutable_secrets();
  if (secrets.url().empty() && request.target().type() == before.settings.type()) secrets.set_url(before.secrets.url());
  if (!secrets.has_body_template() && request.target().type() == before.settings.type())
    secrets.set_body_template(before.secrets.body_template());
  if (!is_same_receiver(secrets.url(), before.secrets.url())) return;

  if (!secrets.has_ca_cert()) secrets.set_ca_cert(before.secrets.ca_cert());
  if (secrets.headers().empty() && !request.clears_headers()) *secrets.mutable_headers() = before.secrets.headers();
}

Result<Target> checked_target(const schema::NotificationRequest& request) {
  if (!is_plain_name(request.name()))
    return Error(Code::kInvalid, "a target's name has 1 to 64 letters, digits, dashes and underscores");

  Target out{request.target(), request.secrets()};
  schema::NotificationTarget& settings = out.settings;
  settings.set_name(request.name());
  settings.clear_last_success();
  settings.clear_last_error();
  settings.clear_create_index();
  settings.clear_modify_index();

  const std::vector<std::string> types{"ntfy", "slack", "discord", "telegram", "alertmanager", "webhook", "heartbeat"};
  if (!std::ranges::contains(types, settings.type()))
    return Error(Code::kInvalid, "the type must be one of " + join(types, ", "));
  if ((settings.type() == "telegram") == settings.chat_id().empty())
    return Error(Code::kInvalid, "a telegram target needs a chat ID, and no other type takes one");

  STEPPE_TRY_VOID(settings.type() == kHeartbeat ? check_heartbeat(settings) : check_filters(settings));
  STEPPE_TRY_VOID(check_secrets(out));
  return out;
}

bool wants(const schema::NotificationTarget& target, const schema::Condition& condition) {
  const auto passes = [](const auto& patterns, const std::string& value) {
    const auto matches = [&](const std::string& pattern) { return glob_match(pattern, value); };
    return patterns.empty() || (!value.empty() && std::ranges::any_of(patterns, matches));
  };
  const auto is_chosen_job = [&](const std::string& job) { return passes(target.jobs(), job); };
  return conditions::severity_rank(condition.severity()) >= conditions::severity_rank(target.severity()) &&
         passes(target.kinds(), condition.kind()) && passes(target.namespaces(), condition.namespace_()) &&
         (target.jobs().empty() || std::ranges::any_of(conditions::jobs_concerned(condition), is_chosen_job));
}

std::vector<schema::NotificationTarget> stored_targets(const state::Snapshot& snapshot) {
  return tables::kNotificationTargets.list(snapshot);
}

Result<Target> open_target(server::Core& core, std::string_view name) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(tables::kNotificationTargets, name);
  if (!item) return Error(Code::kNotFound, "notification target not found");

  STEPPE_TRY(const server::Keyring::Opened opened, core.keyring->open_item(tables::kNotificationTargets, *item));
  Target out;
  if (!out.settings.ParseFromString(opened.shown) || !out.secrets.ParseFromString(opened.secret.reveal()))
    return Error(Code::kCorrupt, "the stored target cannot be read: set it again");
  return out;
}

}  // namespace steppe::notifications
