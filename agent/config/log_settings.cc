#include "agent/config/log_settings.h"

#include <algorithm>
#include <format>

#include "init/base/byte_size.h"
#include "init/base/text.h"

namespace steppe::config {
namespace {

// Nothing for a key that is not set.
Result<std::optional<Duration>> log_interval(std::string_view key, const std::string& text) {
  if (text.empty()) return std::optional<Duration>();

  const Result<Duration> interval = parse_duration(text);
  if (interval.ok() && *interval >= Duration::zero() && *interval <= hours(1)) return std::optional(*interval);
  return Error(Code::kInvalid, std::format(R"({} is "{}": expected "0s" to "1h")", key, text));
}

Result<logs::Receiver> receiver_of(const std::string& name, const LogForward& given) {
  logs::Receiver out{.name = name, .ca_file = given.ca_file, .tenant = given.tenant};
  STEPPE_TRY(out.address, logs::Address::parse(given.address.reveal()));
  STEPPE_TRY(out.facility, logs::parse_facility(given.facility));
  STEPPE_TRY(out.batch_interval, log_interval("batch_interval", given.batch_interval));
  out.labels.insert(given.labels.begin(), given.labels.end());
  STEPPE_TRY_VOID(logs::check_labels(out.labels));

  if (out.address.is_loki() && !given.facility.empty()) return Error(Code::kInvalid, "facility is only for syslog");
  if (!out.address.is_loki() && !given.tenant.empty()) return Error(Code::kInvalid, "tenant is only for Loki");
  if (!given.ca_file.empty() && out.address.scheme != "https" && out.address.scheme != "tcp+tls")
    return Error(Code::kInvalid, "ca_file needs an address with https:// or tcp+tls://");

  for (const std::string& source : given.sources) {
    if (source != "tasks" && source != "agent" && source != "kernel" && source != "changes")
      return Error(Code::kInvalid, std::format("sources has \"{}\": expected tasks, agent, kernel or changes", source));
  }
  out.tasks = std::ranges::contains(given.sources, "tasks");
  out.agent = std::ranges::contains(given.sources, "agent");
  out.kernel = std::ranges::contains(given.sources, "kernel");
  out.changes = std::ranges::contains(given.sources, "changes");
  return out;
}

}  // namespace

void describe_logs_block(Fields& fields, Logs& logs) {
  fields.text("retention_size", logs.retention_size);
  fields.duration("retention_age", logs.retention_age);
  fields.text("write_interval", logs.write_interval);
  fields.texts("allowed_receivers", logs.allowed_receivers);

  fields.named_blocks("forward", names_of(logs.forward), [&](Fields& in, const std::string& label) {
    LogForward& forward = logs.forward[label];
    in.secret("address", forward.address);
    in.texts("sources", forward.sources);
    in.map("labels", forward.labels);
    in.text("facility", forward.facility);
    in.text("tenant", forward.tenant);
    in.text("ca_file", forward.ca_file);
    in.text("batch_interval", forward.batch_interval);
  });
}

Result<logs::Settings> log_settings(const Logs& given) {
  logs::Settings out{.retention_age = given.retention_age};
  STEPPE_TRY(out.retention_size, parse_byte_size(given.retention_size).wrap("logs.retention_size"));
  STEPPE_TRY(out.write_interval, log_interval("logs.write_interval", given.write_interval));

  for (const std::string& allowed : given.allowed_receivers) {
    if (allowed.find_first_of("*?") == std::string::npos)
      STEPPE_TRY_VOID(logs::Address::parse(allowed).wrap("logs.allowed_receivers"));
    out.allowed_receivers.push_back(allowed);
  }

  for (const auto& [name, forward] : given.forward) {
    STEPPE_TRY(logs::Receiver receiver, receiver_of(name, forward).wrap(std::format("logs.forward \"{}\"", name)));
    out.receivers.push_back(std::move(receiver));
  }
  return out;
}

}  // namespace steppe::config
