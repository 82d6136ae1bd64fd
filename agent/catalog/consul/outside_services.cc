#include "agent/catalog/consul/outside_services.h"

#include <algorithm>
#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/consul.pb.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

constexpr size_t kMostOutsideServices = 1000, kLargestRegistration = 64 << 10, kLongestOutput = 4096;
constexpr Duration kLongestTtl = std::chrono::years(1);

bool is_status(std::string_view text) {
  return text == catalog::kPassing || text == catalog::kWarning || text == catalog::kCritical;
}

Result<schema::CheckState> ttl_check(const schema::ConsulCheckDefinition& given, const std::string& default_id,
                                     const std::string& service) {
  if (given.ttl().empty() || !given.http().empty() || !given.tcp().empty() || !given.grpc().empty()) {
    return {Code::kUnsupported, "a service from outside can have TTL checks only: run it as a job for the other kinds"};
  }
  const Result<Duration> ttl = parse_duration(given.ttl());
  if (!ttl.ok() || ttl->count() <= 0 || *ttl > kLongestTtl)
    return {Code::kInvalid, "Invalid check: TTL must be a duration such as \"30s\""};
  if (!given.status().empty() && !is_status(given.status())) return {Code::kInvalid, "Invalid check: bad Status"};
  schema::CheckState out;
  out.set_id(given.check_id().empty() ? default_id : given.check_id());
  out.set_name(given.name().empty() ? std::format("Service '{}' check", service) : given.name());
  out.set_type("ttl");
  out.set_status(given.status().empty() ? std::string(catalog::kCritical) : given.status());
  out.set_notes(given.notes());
  out.set_ttl_ns(ttl->count());
  return out;
}

Result<schema::ServiceInstance> outside_instance(schema::ConsulRegistration given) {
  if (given.name().empty() || given.name().size() > 255)
    return {Code::kInvalid, "Missing service name, or one of more than 255 bytes"};
  if (given.port() < 0 || given.port() > 65535) return {Code::kInvalid, "Invalid service port"};
  if (!given.kind().empty()) return {Code::kUnsupported, "proxies and gateways cannot be registered"};
  schema::ServiceInstance out;
  out.set_id(given.id().empty() ? given.name() : given.id());
  out.set_name(given.name());
  out.set_provider("consul");
  out.set_address(given.address());
  out.set_port(given.port());
  *out.mutable_tags() = given.tags();
  *out.mutable_meta() = given.meta();
  for (const auto& [tag, at] : given.tagged_addresses()) (*out.mutable_tagged_addresses())[tag] = at.address();
  out.set_passing_weight(given.has_weights() ? given.weights().passing() : 1);
  out.set_warning_weight(given.has_weights() ? given.weights().warning() : 1);
  if (given.check().ByteSizeLong() != 0) *given.add_checks() = given.check();
  for (const schema::ConsulCheckDefinition& check : given.checks()) {
    const std::string number = given.checks_size() > 1 ? std::format(":{}", out.checks_size() + 1) : "";
    STEPPE_TRY(schema::CheckState state, ttl_check(check, std::format("service:{}{}", out.id(), number), out.name()));
    *out.add_checks() = std::move(state);
  }
  return out;
}

}  // namespace

OutsideServices::Entry OutsideServices::entry_of(schema::ServiceSet set, MonoTime now) {
  Entry entry{std::move(set)};
  for (const auto& check : entry.set.services(0).checks()) entry.deadlines.push_back(now + Duration(check.ttl_ns()));
  return entry;
}

void OutsideServices::take_over_checks(const Entry& old, OtherChecks others, Entry& entry) {
  auto& checks = *entry.set.mutable_services(0)->mutable_checks();
  for (size_t i = 0; i < old.deadlines.size(); ++i) {
    const schema::CheckState& before = old.set.services(0).checks(static_cast<int>(i));
    const auto same = std::ranges::find(checks, before.id(), &schema::CheckState::id);
    if (same != checks.end()) {
      same->set_status(before.status());
      same->set_output(before.output());
      if (same->ttl_ns() == before.ttl_ns())
        entry.deadlines[static_cast<size_t>(same - checks.begin())] = old.deadlines[i];
    } else if (others == OtherChecks::kKeep) {
      *checks.Add() = before;
      entry.deadlines.push_back(old.deadlines[i]);
    }
  }
}

void OutsideServices::keep(Entry entry) {
  publish_(entry.set);
  const std::string id = entry.set.services(0).id();
  entries_[id] = std::move(entry);
}

void OutsideServices::adopt(const catalog::Catalog& catalog, const std::string& node_id, MonoTime now) {
  const std::string own = std::format("{}{}", catalog::kNodePrefix, node_id), prefix = own + "/";
  // The catalogue shows nothing of a node that is down.
  if (adopted_ || catalog.find(own) == nullptr) return;
  adopted_ = true;
  for (auto at = catalog.sets().lower_bound(prefix); at != catalog.sets().end() && at->first.starts_with(prefix);
       ++at) {
    if (at->second.services_size() == 1 && !entries_.contains(at->second.services(0).id()))
      keep(entry_of(at->second, now));
  }
}

Result<> OutsideServices::add(std::string_view json, const catalog::Catalog& catalog, const std::string& node_id,
                              MonoTime now, OtherChecks others) {
  schema::ConsulRegistration given;
  STEPPE_TRY_VOID(schema::read_json(json, &given, {.max_bytes = kLargestRegistration}).wrap("Request decode failed"));
  schema::ServiceSet set;
  STEPPE_TRY(*set.add_services(), outside_instance(std::move(given)));
  const schema::ServiceInstance& service = set.services(0);
  if (!std::ranges::all_of(catalog.named(service.name()), &catalog::Endpoint::from_outside)) {
    return {Code::kDenied, std::format("a job has a service named \"{}\": choose another name", service.name())};
  }
  if (entries_.size() >= kMostOutsideServices && !entries_.contains(service.id())) {
    return {Code::kExhausted, "this node has 1000 services from outside already"};
  }
  set.set_id(std::format("{}{}/{}", catalog::kNodePrefix, node_id, service.id()));
  const auto old = entries_.find(service.id());
  Entry entry = entry_of(std::move(set), now);
  if (old != entries_.end()) take_over_checks(old->second, others, entry);
  if (entry.set.ByteSizeLong() > catalog::kLargestServiceSet)
    return {Code::kExhausted, "the service has too many checks: register it with ?replace-existing-checks"};

  keep(std::move(entry));
  return {};
}

Result<> OutsideServices::remove(const std::string& service_id) {
  auto entry = entries_.extract(service_id);
  if (!entry)
    return {Code::kNotFound,
            std::format("Unknown service ID \"{}\": a job's services end with its allocation", service_id)};
  entry.mapped().set.clear_services();
  publish_(std::move(entry.mapped().set));
  return {};
}

Result<> OutsideServices::update_check(const std::string& check_id, std::string_view status, std::string_view output,
                                       MonoTime now) {
  if (!is_status(status)) return {Code::kInvalid, "Invalid check status: it is passing, warning or critical"};
  for (auto& [id, entry] : entries_) {
    for (size_t i = 0; i < entry.deadlines.size(); ++i) {
      schema::CheckState& check = *entry.set.mutable_services(0)->mutable_checks(static_cast<int>(i));
      if (check.id() != check_id) continue;
      entry.deadlines[i] = now + Duration(check.ttl_ns());
      if (check.status() == status) return {};
      check.set_status(std::string(status));
      check.set_output(to_utf8(output.substr(0, kLongestOutput)));
      publish_(entry.set);
      return {};
    }
  }
  return {Code::kNotFound, std::format("Unknown check ID \"{}\"", check_id)};
}

std::optional<MonoTime> OutsideServices::expire(MonoTime now) {
  std::optional<MonoTime> next;
  if (!adopted_) next = now + std::chrono::seconds(1);
  for (auto& [id, entry] : entries_) {
    for (size_t i = 0; i < entry.deadlines.size(); ++i) {
      schema::CheckState& check = *entry.set.mutable_services(0)->mutable_checks(static_cast<int>(i));
      if (check.status() == catalog::kCritical) continue;
      if (entry.deadlines[i] > now) {
        next = std::min(entry.deadlines[i], next.value_or(entry.deadlines[i]));
        continue;
      }
      check.set_status(std::string(catalog::kCritical));
      check.set_output("TTL expired");
      publish_(entry.set);
    }
  }
  return next;
}

}  // namespace steppe::consul
