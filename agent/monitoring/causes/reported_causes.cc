#include "agent/monitoring/causes/reported_causes.h"

#include "agent/schema/alloc.pb.h"
#include "agent/schema/services.pb.h"

namespace steppe::conditions {

const std::string& event_text(const schema::TaskEvent& event) {
  return event.display_message().empty() ? event.message() : event.display_message();
}

schema::TaskCause cause_of(const schema::TaskEvent& event) {
  schema::TaskCause cause = schema::TaskCause::read_from(event.details());
  if (cause.kind != schema::TaskCause::Kind::kNone) return cause;

  const std::string& text = event_text(event);
  // A stored event may lack its cause, and what a check's script wrote must still not leave the cluster.
  if (event.type() == "Alloc Unhealthy" && text.starts_with("check \""))
    return {.kind = schema::TaskCause::Kind::kCheckFails,
            .reason = text.substr(0, text.find(": ", text.find("\" is ")))};

  const bool waits = event.type() == "Template" || (event.type() == "Task Setup" && text.starts_with("Waiting"));
  return waits ? schema::TaskCause{.kind = schema::TaskCause::Kind::kWaiting, .reason = text} : schema::TaskCause();
}

CheckAnswer answer_of(const schema::CheckState& check) {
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
