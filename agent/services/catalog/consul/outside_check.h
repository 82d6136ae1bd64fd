#pragma once

#include <optional>
#include <string>

#include "agent/schema/services.pb.h"
#include "agent/services/catalog/consul/check_definition.h"

namespace steppe::consul {

struct CheckResult {
  std::string status, output;
};

// The status and the clocks of one check that was registered through Consul's API. The methods that return a bool say
// whether state() has changed. Pure.
class OutsideCheck {
 public:
  // Requires an id in the definition.
  OutsideCheck(CheckDefinition definition, MonoTime now);
  // As an earlier agent has reported it, or a maintenance mode. Its clocks begin anew.
  OutsideCheck(schema::CheckState state, MonoTime now);

  const std::string& id() const { return state_.id(); }
  const schema::CheckState& state() const { return state_; }
  const CheckDefinition& definition() const { return definition_; }
  // Keeps the status of a check that is registered again, and its clocks unless it has changed.
  void continue_from(const OutsideCheck& old);

  bool update_ttl(const CheckResult& result, MonoTime now);
  bool expire_ttl(MonoTime now);

  // True if a probe is due. No other is until its result is recorded.
  bool begin_probe(uint64_t ticket, MonoTime now);
  bool record_probe(uint64_t ticket, const CheckResult& result, MonoTime now);

  // When its TTL ends or its next probe is due; when its service is to be deregistered.
  std::optional<MonoTime> due() const { return due_; }
  std::optional<MonoTime> deregistration() const;

 private:
  void start_clocks(MonoTime now);
  bool set_status(std::string_view status, std::string_view output, MonoTime now);

  CheckDefinition definition_;
  schema::CheckState state_;
  std::optional<MonoTime> due_;
  MonoTime status_since_;
  uint64_t ticket_ = 0;  // of the probe that runs
  int64_t successes_ = 0, failures_ = 0;  // in a row
};

}  // namespace steppe::consul
