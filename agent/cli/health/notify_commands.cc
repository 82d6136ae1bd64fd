#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/health/commands.h"
#include "agent/schema/codec.h"
#include "agent/schema/conditions.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr Bytes kLongestTargetFile = Bytes::kib(24);
constexpr std::string_view kOneTarget = "This command takes one argument: <name>";

std::string target_path(const Flags& flags) { return "/v1/notification/" + http::percent_encode(flags.words()[0]); }

// "@FILE" keeps a secret out of the shell's history and the process list.
Result<std::string> text_or_file(const std::string& word) {
  if (!word.starts_with('@')) return word;
  STEPPE_TRY(const std::string text, read_input_file(word.substr(1), kLongestTargetFile, Input::kText));
  return std::string(trim(text));
}

Result<> read_target_secrets(const Flags& flags, schema::NotificationRequest& request) {
  schema::NotificationSecrets& secrets = *request.mutable_secrets();
  STEPPE_TRY(*secrets.mutable_url(), text_or_file(flags.words()[1]));
  if (flags.given("template")) {
    STEPPE_TRY(*secrets.mutable_body_template(), text_or_file(flags.text("template")));
  }
  if (flags.given("target-ca")) secrets.set_ca_cert("");
  if (!flags.text("target-ca").empty()) {
    STEPPE_TRY(*secrets.mutable_ca_cert(), read_unchecked_text(flags.text("target-ca"), kLongestTargetFile));
  }

  request.set_clears_headers(flags.given("header"));
  for (const std::string& word : flags.list("header")) {
    if (word.empty()) continue;
    STEPPE_TRY(const std::string header, text_or_file(word));
    const size_t colon = header.find(':');
    if (colon == std::string::npos) return {Code::kInvalid, "-header takes \"Name: value\""};
    (*secrets.mutable_headers())[header.substr(0, colon)] = trim(header.substr(colon + 1));
  }
  return {};
}

Result<schema::NotificationRequest> read_target(const Flags& flags) {
  schema::NotificationRequest request;
  request.set_name(flags.words()[0]);

  schema::NotificationTarget& target = *request.mutable_target();
  target.set_type(flags.text("type"));
  target.set_chat_id(flags.text("chat-id"));
  target.set_severity(flags.text("severity"));
  for (const std::string& kind : flags.list("kind")) target.add_kinds(kind);
  for (const std::string& space : flags.list("in-namespace")) target.add_namespaces(space);
  for (const std::string& job : flags.list("job")) target.add_jobs(job);
  STEPPE_TRY(const Duration interval, parse_duration(flags.text("interval", "0")).wrap("-interval"));
  target.set_interval(interval.count());

  STEPPE_TRY_VOID(read_target_secrets(flags, request));
  return request;
}

io::Task<int> notify_set(Context& context, const Flags& flags) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes two arguments: <name> and <url>");
  if (flags.given("namespace"))
    co_return misused(context, "A target belongs to no namespace: -in-namespace filters what it is sent");
  const Result<schema::NotificationRequest> request = read_target(flags);
  if (!request.ok()) co_return fail(context, "reading the target", request.error());

  const auto done =
      co_await context.request("PUT", target_path(flags), {}, schema::write_json(*request, {.redact = false}));
  if (!done.ok()) co_return fail(context, "saving the target", done.error());
  context.ui().line(
      std::format("Target \"{0}\" saved. Try it with `{1} notify test {0}`", request->name(), context.program()));
  co_return 0;
}

std::string what_is_sent(const schema::NotificationTarget& target) {
  if (target.interval() != 0) return "every " + format_duration(Duration(target.interval()));

  std::string out = target.severity() + (target.severity() == "critical" ? "" : " and worse");
  for (const std::string& kind : target.kinds()) out += ", kind " + kind;
  for (const std::string& space : target.namespaces()) out += ", namespace " + space;
  for (const std::string& job : target.jobs()) out += ", job " + job;
  return out;
}

io::Task<int> notify_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::NotificationListReply reply;
  const Result<> got = co_await context.get_into("/v1/notifications", {}, &reply, "Targets");
  if (!got.ok()) co_return fail(context, "listing targets", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "targets");

  std::vector<Row> rows{{"Name", "Type", "Host", "Sends", "Last Delivery", "Error"}};
  for (const schema::NotificationTarget& one : reply.targets())
    rows.push_back({one.name(), one.type(), one.host(), what_is_sent(one),
                    age(one.last_success(), context.now_ns(), false), one.last_error()});
  context.ui().line(reply.targets().empty() ? "No notification targets" : table(rows));
  co_return 0;
}

io::Task<int> notify_delete(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneTarget);
  const auto done = co_await context.request("DELETE", target_path(flags), {});
  if (!done.ok()) co_return fail(context, "deleting the target", done.error());
  context.ui().line("Target deleted");
  co_return 0;
}

io::Task<int> notify_test(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneTarget);
  const auto done = co_await context.request("PUT", target_path(flags) + "/test", {});
  if (!done.ok()) co_return fail(context, "testing the target", done.error());
  context.ui().line("The test message was delivered");
  co_return 0;
}

}  // namespace

void add_notify_commands(std::vector<Command>& all) {
  const std::vector<Spec> settings{
      {"type", kText, "ntfy, slack, discord, telegram, alertmanager, webhook or heartbeat"},
      {"severity", kText, "the lowest that is sent: info, warning (the default) or critical"},
      {"kind", kList, "only conditions of this kind; takes *, may be repeated"},
      {"in-namespace", kList, "only jobs and volumes in this namespace; takes *, may be repeated"},
      {"job", kList, "only this job; takes *, may be repeated"},
      {"header", kList, "\"Name: value\" or @FILE; may be repeated; an empty one clears them"},
      {"template", kText, "Go template of the body, or @FILE"},
      {"target-ca", kText, "file with the authority of the receiver's certificate"},
      {"chat-id", kText, "for telegram: the chat"},
      {"interval", kText, "for heartbeat: the time between requests (default 1m)"}};

  add_rows(all,
           {{"notify", "", "send a message when a problem begins or ends"},
            {"notify delete", "<name>", "delete a target", {}, notify_delete},
            {"notify list", "", "list targets and their last delivery", {kJson, kTemplate}, notify_list},
            {"notify set", "<name> <url>", "create or change a target; the URL may be @FILE", settings, notify_set},
            {"notify test", "<name>", "send a test message", {}, notify_test}});
}

}  // namespace steppe::cli
