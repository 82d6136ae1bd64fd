#include "agent/monitoring/causes/reported_causes.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/services.pb.h"

namespace steppe::conditions {
namespace {

schema::TaskCause cause_of_earlier_release(const std::string& type, const std::string& text) {
  using Cause = schema::TaskCause::Kind;
  if (type == "Template" || (type == "Task Setup" && (text.starts_with("Waiting") || text.ends_with("waiting for it"))))
    return {.kind = Cause::kWaiting, .reason = text};
  if (type == "Restart Signaled" && text.starts_with("healthcheck:")) return {Cause::kCheckRestart};
  if (type == "Alloc Unhealthy" && text.starts_with("check \""))
    return {.kind = Cause::kCheckFails, .reason = text.substr(0, text.find(": ", text.find("\" is ")))};
  return {};
}

CheckAnswer answer_of_earlier_release(const schema::CheckState& check) {
  if (check.type() != "http" && check.type() != "tcp") return {"", check.output()};

  const std::string result = check.output().substr(0, check.output().find(schema::kCheckBodyMark));
  return {result, check_body(check.output(), result.size()), result.ends_with("refused") ? -1 : 0};
}

}  // namespace

const std::string& event_text(const schema::TaskEvent& event) {
  return event.display_message().empty() ? event.message() : event.display_message();
}

schema::TaskCause cause_of(const schema::TaskEvent& event) {
  schema::TaskCause cause = schema::TaskCause::read_from(event.details());
  if (cause.kind != schema::TaskCause::Kind::kNone) return cause;
  return cause_of_earlier_release(event.type(), event_text(event));
}

CheckAnswer answer_of(const schema::CheckState& check) {
  if (!check.has_observed_bytes()) return answer_of_earlier_release(check);

  const auto observed = static_cast<size_t>(std::max<int64_t>(0, check.observed_bytes()));
  return {check.output().substr(0, observed), check_body(check.output(), observed), check.refused_port()};
}

std::string check_body(std::string_view text, size_t observed) {
  text.remove_prefix(std::min(observed, text.size()));
  for (const std::string_view separator : {schema::kCheckBodyMark, std::string_view(": ")}) {
    if (observed > 0 && text.starts_with(separator)) return std::string(text.substr(separator.size()));
  }
  return std::string(text);
}

}  // namespace steppe::conditions
