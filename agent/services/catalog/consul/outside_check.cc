#include "agent/services/catalog/consul/outside_check.h"

#include "agent/schema/codec.h"
#include "agent/services/catalog/catalog.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

constexpr size_t kLongestOutput = 4096;

}  // namespace

OutsideCheck::OutsideCheck(CheckDefinition definition, MonoTime now) : definition_(std::move(definition)) {
  const schema::ConsulCheckDefinition& given = definition_.given;
  state_.set_id(given.check_id());
  state_.set_name(given.name());
  state_.set_type(definition_.type);
  state_.set_status(given.status().empty() ? std::string(catalog::kCritical) : given.status());
  state_.set_notes(given.notes());
  state_.set_ttl_ns(definition_.ttl.count());
  state_.set_service_id(given.service_id());
  state_.set_definition(schema::write_json(given));
  start_clocks(now);
}

OutsideCheck::OutsideCheck(schema::CheckState state, MonoTime now) : state_(std::move(state)) {
  // Earlier versions stored only the TTL.
  schema::ConsulCheckDefinition given;
  if (schema::read_json(state_.definition(), &given).ok())
    definition_ = CheckDefinition::parse(std::move(given)).value_or(CheckDefinition());
  definition_.ttl = Duration(state_.ttl_ns());
  start_clocks(now);
}

void OutsideCheck::start_clocks(MonoTime now) {
  status_since_ = now;
  if (definition_.connects() || definition_.ttl.count() > 0) due_ = now + definition_.ttl;
}

void OutsideCheck::continue_from(const OutsideCheck& old) {
  if (!state_.definition().empty() && state_.definition() == old.state_.definition()) {
    *this = old;
    return;
  }

  state_.set_status(old.state_.status());
  state_.set_output(old.state_.output());
  status_since_ = old.status_since_;
  if (state_.ttl_ns() > 0 && state_.ttl_ns() == old.state_.ttl_ns()) due_ = old.due_;
}

// An output that changes alone is not worth a log entry, unless it is the first.
bool OutsideCheck::set_status(std::string_view status, std::string_view output, MonoTime now) {
  if (state_.status() == status && (output.empty() || !state_.output().empty())) return false;

  if (state_.status() != status) status_since_ = now;
  state_.set_status(std::string(status));
  state_.set_output(to_utf8(output.substr(0, kLongestOutput)));
  return true;
}

bool OutsideCheck::update_ttl(const CheckResult& result, MonoTime now) {
  due_ = now + definition_.ttl;
  return set_status(result.status, result.output, now);
}

bool OutsideCheck::expire_ttl(MonoTime now) {
  if (definition_.connects() || !due_ || *due_ > now) return false;

  due_.reset();
  return set_status(catalog::kCritical, "TTL expired", now);
}

bool OutsideCheck::begin_probe(uint64_t ticket, MonoTime now) {
  if (!definition_.connects() || !due_ || *due_ > now) return false;

  due_.reset();
  ticket_ = ticket;
  return true;
}

bool OutsideCheck::record_probe(uint64_t ticket, const CheckResult& result, MonoTime now) {
  if (ticket != ticket_) return false;

  due_ = now + definition_.interval;
  const bool failed = result.status == catalog::kCritical;
  successes_ = failed ? 0 : successes_ + 1;
  failures_ = failed ? failures_ + 1 : 0;

  const schema::ConsulCheckDefinition& given = definition_.given;
  if (failed ? failures_ >= given.failures_before_critical() : successes_ >= given.success_before_passing())
    return set_status(result.status, result.output, now);
  const bool warns = given.failures_before_warning() > 0 && failures_ >= given.failures_before_warning();
  return warns && state_.status() == catalog::kPassing && set_status(catalog::kWarning, result.output, now);
}

std::optional<MonoTime> OutsideCheck::deregistration() const {
  if (definition_.deregister_after.count() == 0 || state_.status() != catalog::kCritical) return std::nullopt;
  return status_since_ + definition_.deregister_after;
}

}  // namespace steppe::consul
