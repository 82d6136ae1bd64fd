#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace steppe::schema {

// Says why a task event happened, so that conditions need not read its sentence. It travels in the event's details.
struct TaskCause {
  enum class Kind : uint8_t {
    kNone,  // also a kind that only a newer agent knows
    kWaiting,  // for `subject`, if it is known; `reason` says what is in the way
    kVariableMissing,  // `subject` is its path in the namespace `space`
    kKeyMissing,
    kDependencyMissing,  // anything else that a template reads
    kNodeForbids,  // the node's configuration could allow it
    kCheckRestart,
    kCheckFails,  // `reason` is the start of the event's message. The task wrote the rest
    kDenied,  // the task may not read `subject`
    kCallRefused,  // intentions do not let the service `reason` call the service `subject`
    kOtherProvider,  // `nomadService` asks for `subject`, which only the consul provider has
    kDriverWarning,
    kHostNotice,  // what the host cannot do for any task
    kJobFault,  // only a change of the job can cure it
    kPortSilent,  // nothing listens behind the port with the label `subject`; `reason` is the likely `to`, if any
    kPortListens,  // ends kPortSilent
    kVariableWithheld,  // `subject` lists variables of the agent's environment that the task uses and does not get
    kDigestGone,  // the registry no longer has the digest that the job's version has pinned for the tag `subject`
  };

  Kind kind = Kind::kNone;
  std::string subject = {}, reason = {}, space = {};

  template <class Map>
  void write_to(Map& details) const {
    const auto put = [&](const std::string& key, std::string_view value) {
      if (!value.empty()) details[key] = std::string(value);
    };
    put("cause", kNames[static_cast<size_t>(kind)]);
    put("cause_subject", subject);
    put("cause_reason", reason);
    put("cause_namespace", space);
  }

  template <class Map>
  static TaskCause read_from(const Map& details) {
    const auto get = [&](const std::string& key) { return details.contains(key) ? details.at(key) : std::string(); };
    const auto* name = std::ranges::find(kNames, get("cause"));
    if (name == std::end(kNames)) return {};
    return {static_cast<Kind>(name - kNames), get("cause_subject"), get("cause_reason"), get("cause_namespace")};
  }

  // These are stored, in the order of Kind.
  static constexpr std::string_view kNames[] = {"",
                                                "waiting",
                                                "variable_missing",
                                                "key_missing",
                                                "dependency_missing",
                                                "node_forbids",
                                                "check_restart",
                                                "check_fails",
                                                "denied",
                                                "call_refused",
                                                "other_provider",
                                                "driver_warning",
                                                "host_notice",
                                                "job_fault",
                                                "port_silent",
                                                "port_listens",
                                                "variable_withheld",
                                                "digest_gone"};
};

// Separates what the agent observed from the body in an HTTP check's output.
inline constexpr std::string_view kCheckBodyMark = " Output: ";

}  // namespace steppe::schema
