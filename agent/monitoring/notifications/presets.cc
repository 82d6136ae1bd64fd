#include "agent/monitoring/notifications/presets.h"

#include <algorithm>
#include <format>

#include "agent/jobspec/template_library/library.h"
#include "agent/jobspec/template_library/typed.h"
#include "agent/lib/gotemplate/render.h"
#include "agent/monitoring/conditions/end_reason.h"
#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"
#include "init/json/writer.h"

namespace steppe::notifications {
namespace {

constexpr size_t kLongestChatText = 1800;  // Discord takes 2,000 characters, the others more
constexpr uint64_t kMostTemplateSteps = 100'000;
constexpr const char* kTestKind = "test";
// Alertmanager ends an alert that is not sent again in this time.
constexpr Duration kAlertLifetime = std::chrono::hours(1), kTestAlertLifetime = std::chrono::minutes(2);

// Is empty for one that has recovered.
std::string_view why_ended(const schema::Condition& ended) {
  for (const conditions::EndReason& reason : conditions::kEndReasons) {
    if (ended.end_reason() == reason.name) return reason.sentence;
  }
  return {};
}

// A command that is cut must not be pasted, so the next step is given whole or not at all.
std::string begun_line(const schema::Condition& begun) {
  const std::string head = std::format("[{}] {}: {} ", begun.severity(), begun.subject(), begun.cause());
  const bool fits = head.size() + begun.next_step().size() <= kLongestChatText / 2;
  return head + (fits ? begun.next_step() : "See `steppe health` for the next step.");
}

std::string ended_line(const schema::Condition& ended) {
  if (why_ended(ended).empty()) return std::format("[resolved] {}: {}", ended.subject(), ended.cause());
  return std::format("[ended] {}: {} {}", ended.subject(), ended.cause(), why_ended(ended));
}

std::string title_of(const schema::Notification& message) {
  std::vector<std::string> parts;
  if (!message.begun().empty()) parts.push_back(conditions::counted(message.begun_size(), "new problem"));
  const auto resolved = std::ranges::count(message.ended(), std::string_view(), why_ended);
  if (resolved > 0) parts.push_back(std::format("{} resolved", resolved));
  if (resolved < message.ended_size()) parts.push_back(std::format("{} ended", message.ended_size() - resolved));
  return conditions::one_line(
      std::format("Steppe ({}): {}", message.region(), parts.empty() ? "alive" : join(parts, ", ")), 120);
}

std::string text_of(const schema::Notification& message) {
  std::vector<std::string> lines;
  for (const schema::Condition& one : message.begun()) lines.push_back(begun_line(one));
  for (const schema::Condition& one : message.ended()) lines.push_back(ended_line(one));

  std::string out;
  for (size_t at = 0; at < lines.size(); ++at) {
    const std::string line = conditions::one_line(lines[at], kLongestChatText / 2);
    if (out.size() + line.size() > kLongestChatText)
      return out + std::format("\n... and {} more: see steppe health", lines.size() - at);
    out += (at == 0 ? "" : "\n") + line;
  }
  return out;
}

std::string json_text(std::string_view text) {
  std::string out;
  json::append_quoted(&out, text);
  return out;
}

// Slack reads <...> as a link or a mention.
std::string slack_body(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '&') escaped += "&amp;";
    else if (c == '<') escaped += "&lt;";
    else if (c == '>') escaped += "&gt;";
    else escaped += c;
  }
  return std::format(R"({{"text":{},"mrkdwn":false,"unfurl_links":false}})", json_text(escaped));
}

// Discord has no plain text but a code block, which a run of backticks would end. Single ones stay, since quotes
// around a command would turn its own quoting inside out.
std::string discord_body(std::string text) {
  for (size_t at = text.find("``"); at != std::string::npos; at = text.find("``", at)) {
    while (at < text.size() && text[at] == '`') text[at++] = '\'';
  }
  return std::format(R"({{"content":{},"allowed_mentions":{{"parse":[]}}}})", json_text("```\n" + text + "\n```"));
}

void write_alert(json::Writer& out, const std::string& region, const schema::Condition& condition, int64_t end_ns) {
  const auto field = [&](std::string_view key, std::string_view value) {
    if (value.empty()) return;
    out.key(key);
    out.text(value);
  };
  out.begin_object();

  out.key("labels");
  out.begin_object();
  field("alertname", condition.kind());
  field("condition", condition.id());
  field("severity", condition.severity());
  field("region", region);
  field("namespace", condition.namespace_());
  field("job", condition.job_id());
  field("node_id", condition.node_id());
  out.end_object();

  out.key("annotations");
  out.begin_object();
  field("summary", std::format("{}: {}", condition.subject(), condition.cause()));
  field("description", condition.next_step());
  field("end_reason", condition.end_reason());
  out.end_object();

  // The last leader's clock may have been ahead, and an alert that ends before it starts is refused.
  field("startsAt", format_rfc3339({std::min(condition.since(), end_ns)}));
  field("endsAt", format_rfc3339({end_ns}));
  out.end_object();
}

std::string alertmanager_body(const schema::Notification& message, WallTime now) {
  std::string body;
  json::Writer out(&body);
  out.begin_array();
  for (const schema::Condition& one : message.begun())
    write_alert(out, message.region(), one,
                now.unix_ns + (one.kind() == kTestKind ? kTestAlertLifetime : kAlertLifetime).count());
  for (const schema::Condition& one : message.ended()) write_alert(out, message.region(), one, now.unix_ns);
  out.end_array();
  return body;
}

Result<std::string> body_for(const Target& target, const schema::Notification& message, WallTime now) {
  if (const std::string& own = target.secrets.body_template(); !own.empty()) {
    STEPPE_TRY(const gotemplate::Value data, gotemplate::parse_json(schema::write_json(message)));
    const gotemplate::Options options{.missing_key = gotemplate::Options::MissingKey::kError,
                                      .max_steps = kMostTemplateSteps};
    return gotemplate::render(own, data, gotemplate::consul_template_functions(now), options).wrap("the template");
  }

  const std::string& type = target.settings.type();
  const std::string text = message.title() + "\n" + message.text();
  if (type == "ntfy") return message.text();
  if (type == "slack") return slack_body(text);
  if (type == "discord") return discord_body(text);
  if (type == "telegram")
    return std::format(R"({{"chat_id":{},"text":{},"link_preview_options":{{"is_disabled":true}}}})",
                       json_text(target.settings.chat_id()), json_text(text));
  return type == kAlertmanager ? alertmanager_body(message, now) : schema::write_json(message);
}

std::string url_for(const Target& target) {
  std::string url = target.secrets.url();
  // Without this, Discord reports success for a message that it has not saved.
  if (target.settings.type() == "discord" && !url.contains("wait="))
    return url + (url.contains('?') ? "&" : "?") + "wait=true";

  std::string_view path;
  if (target.settings.type() == kAlertmanager) path = "/api/v2/alerts";
  if (target.settings.type() == "telegram") path = "/sendMessage";
  if (url.contains(path) || url.contains('?')) return url;

  if (url.ends_with('/')) url.pop_back();
  return url.append(path);
}

}  // namespace

Result<Post> compose(const Target& target, schema::Notification message, WallTime now) {
  std::stable_sort(message.mutable_begun()->pointer_begin(), message.mutable_begun()->pointer_end(),
                   [](const auto* a, const auto* b) {
                     return conditions::severity_rank(a->severity()) > conditions::severity_rank(b->severity());
                   });
  message.set_title(title_of(message));
  message.set_text(text_of(message));

  Post post{.url = url_for(target), .authority = target.secrets.ca_cert()};
  STEPPE_TRY(post.body, body_for(target, message, now));

  for (const auto& [name, value] : target.secrets.headers()) post.headers.emplace_back(name, value);
  const auto by_default = [&](const char* name, const std::string& value) {
    if (http::find_header(post.headers, name) == nullptr) post.headers.emplace_back(name, value);
  };
  if (target.settings.type() == "ntfy") {
    const bool urgent = std::ranges::contains(message.begun(), conditions::kCritical, &schema::Condition::severity);
    by_default("Content-Type", "text/plain; charset=utf-8");
    by_default("Title", message.title());
    by_default("Priority", urgent ? "high" : "default");
  }
  by_default("Content-Type", "application/json");
  by_default("User-Agent", "Steppe");
  return post;
}

schema::Notification test_message(const std::string& region, WallTime now) {
  conditions::Findings findings{{}, "cluster"};
  schema::Notification message;
  message.set_region(region);
  *message.add_begun() =
      findings.add({kTestKind, conditions::kInfo}, "", {"this is a test message", "nothing needs to be done"})
          .condition;
  message.mutable_begun(0)->set_since(now.unix_ns);
  return message;
}

}  // namespace steppe::notifications
