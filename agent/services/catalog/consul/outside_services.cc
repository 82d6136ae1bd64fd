#include "agent/services/catalog/consul/outside_services.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>
#include <format>

#include "agent/services/catalog/node_checks.h"
#include "init/base/text.h"

namespace steppe::consul {
namespace {

constexpr size_t kMostOutsideServices = 1000, kMostOutsideChecks = 4000, kMostChecksOfOne = 64;
constexpr size_t kLongestCheckId = 1024, kLongestReason = 1024;
// Leaves room for the output of each check.
constexpr size_t kLargestDefinitions = 192 << 10;

Error unknown_check(const std::string& id) {
  return {Code::kNotFound, std::format("Unknown check ID \"{}\": a job's checks follow its job file", id)};
}

template <class List>
bool same_messages(const List& a, const List& b) {
  return std::ranges::equal(
      a, b, [](const auto& x, const auto& y) { return google::protobuf::util::MessageDifferencer::Equals(x, y); });
}

}  // namespace

schema::ServiceSet OutsideServices::set_of(const Entry& entry) const {
  schema::ServiceSet set;
  set.set_id(catalog::node_checks_id(node_id_) + entry.service.id());
  if (entry.service.id().empty() && entry.checks.empty()) return set;

  schema::ServiceInstance& service = *set.add_services() = entry.service;
  for (const OutsideCheck& check : entry.checks) *service.add_checks() = check.state();

  // The servers drop a larger set, and an output triples if it is not UTF-8.
  if (set.ByteSizeLong() > catalog::kLargestServiceSet) {
    for (schema::CheckState& check : *service.mutable_checks()) check.clear_output();
  }
  return set;
}

void OutsideServices::adopt(schema::ServiceInstance service, MonoTime now) {
  Entry& entry = entries_[service.id()];
  for (schema::CheckState& check : *service.mutable_checks()) {
    if (!check.inherited()) entry.checks.emplace_back(std::move(check), now);
  }
  service.clear_checks();
  entry.service = std::move(service);
  publish_(set_of(entry));
}

bool OutsideServices::follow(const catalog::Catalog& catalog, const std::string& node_id, MonoTime now) {
  // The catalogue shows nothing of a node that is down.
  const schema::ServiceSet* node = catalog.find(catalog::node_set_id(node_id));
  if (node == nullptr) return !node_id_.empty();

  if (std::exchange(node_id_, node_id).empty()) {
    const std::string prefix = catalog::node_checks_id(node_id);
    const catalog::Catalog::Sets& sets = catalog.sets();
    std::vector<schema::ServiceInstance> left;
    if (!node->node_checks().empty()) *left.emplace_back().mutable_checks() = node->node_checks();
    for (auto at = sets.upper_bound(prefix); at != sets.end() && at->first.starts_with(prefix); ++at) {
      if (at->second.services_size() == 1) left.push_back(at->second.services(0));
    }
    for (schema::ServiceInstance& service : left) adopt(std::move(service), now);
  }

  if (std::exchange(followed_index_, catalog.index()) == catalog.index()) return true;
  const auto is_orphan = [&](const OutsideCheck& check) {
    return !check.state().service_id().empty() && !namespace_of_service(check.state().service_id(), catalog).ok();
  };
  if (std::erase_if(entries_.at("").checks, is_orphan) != 0) publish_(set_of(entries_.at("")));
  return true;
}

Result<std::string> OutsideServices::service_of_check(const std::string& check_id) const {
  for (const auto& [id, entry] : entries_) {
    const auto found = std::ranges::find(entry.checks, check_id, &OutsideCheck::id);
    if (found != entry.checks.end()) return id.empty() ? found->state().service_id() : id;
  }
  return unknown_check(check_id);
}

Result<std::string> OutsideServices::namespace_of_service(const std::string& service_id,
                                                          const catalog::Catalog& catalog) const {
  if (entries_.contains(service_id)) return std::string("default");

  const auto is_it = [&](const schema::ServiceInstance& one) {
    return one.id() == service_id && one.provider() == "consul";
  };
  for (const auto& [id, set] : catalog.sets()) {
    if (set.node_id() == node_id_ && !set.job_id().empty() && std::ranges::any_of(set.services(), is_it))
      return set.namespace_();
  }
  return {Code::kNotFound, std::format("Unknown service ID \"{}\": this node does not have it", service_id)};
}

bool OutsideServices::is_current(const std::string& service_id, const catalog::Catalog& catalog) const {
  const schema::ServiceSet own = set_of(entries_.at(holder_of(service_id)));
  const schema::ServiceSet* listed = catalog.find(catalog::node_checks_id(node_id_) + service_id);
  if (!holder_of(service_id).empty()) {
    if (listed == nullptr) return false;
    schema::ServiceSet reported = *listed;
    catalog::drop_inherited_checks(reported);
    return same_messages(reported.services(), own.services());
  }

  const schema::ServiceSet* node = catalog.find(catalog::node_set_id(node_id_));
  if (node == nullptr || (listed != nullptr && !service_id.empty())) return false;
  if (own.services().empty()) return node->node_checks().empty();
  return same_messages(node->node_checks(), own.services(0).checks());
}

Result<> OutsideServices::put_check(OutsideCheck check, Entry& entry) const {
  if (check.id().size() > kLongestCheckId) return {Code::kInvalid, "a check's ID has at most 1024 bytes"};
  const Result<std::string> owner = service_of_check(check.id());
  const bool reserved = check.id() == catalog::kNodeHealthCheck ||
                        (check.state().type() != "maintenance" &&
                         (check.id() == "_node_maintenance" || check.id().starts_with("_service_maintenance:")));
  if (reserved || (owner.ok() && *owner != check.state().service_id()))
    return {Code::kInvalid, std::format("the check ID \"{}\" belongs to another service or to the node", check.id())};

  if (const auto old = std::ranges::find(entry.checks, check.id(), &OutsideCheck::id); old != entry.checks.end()) {
    check.continue_from(*old);
    *old = std::move(check);
    return {};
  }
  if (entry.checks.size() >= kMostChecksOfOne)
    return {Code::kExhausted, "a service or a node has at most 64 checks: deregister some"};
  entry.checks.push_back(std::move(check));
  return {};
}

Result<> OutsideServices::keep(Entry entry) {
  const std::string id = entry.service.id();
  size_t checks = entry.checks.size(), bytes = entry.service.ByteSizeLong();
  for (const auto& [other_id, other] : entries_) checks += other_id == id ? 0 : other.checks.size();
  for (const OutsideCheck& check : entry.checks) bytes += check.state().ByteSizeLong() - check.state().output().size();

  if (entries_.size() > kMostOutsideServices && !entries_.contains(id))
    return {Code::kExhausted, "this node has 1000 services from outside already"};
  if (checks > kMostOutsideChecks) return {Code::kExhausted, "this node has 4000 checks from outside already"};
  if (bytes > kLargestDefinitions)
    return {Code::kExhausted,
            "a service or a node takes at most 192 KiB with its checks, whose names and notes count twice: "
            "deregister some"};

  publish_(set_of(entry));
  entries_[id] = std::move(entry);
  return {};
}

Result<> OutsideServices::add(Registration registration, const catalog::Catalog& catalog, MonoTime now,
                              OtherChecks others) {
  Entry entry{std::move(registration.service)};
  if (!std::ranges::all_of(catalog.named(entry.service.name()), &catalog::Endpoint::from_outside))
    return {Code::kDenied, std::format("a job has a service named \"{}\": choose another name", entry.service.name())};

  const auto old = entries_.find(entry.service.id());
  if (old == entries_.end() && namespace_of_service(entry.service.id(), catalog).ok())
    return {Code::kDenied, std::format("a job's service has the ID \"{}\": choose another", entry.service.id())};
  if (old != entries_.end()) entry.checks = old->second.checks;

  std::erase_if(entry.checks, [&](const OutsideCheck& check) {
    const auto names_it = [&](const CheckDefinition& one) { return one.given.check_id() == check.id(); };
    return others == OtherChecks::kRemove && check.state().type() != "maintenance" &&
           std::ranges::none_of(registration.checks, names_it);
  });
  for (CheckDefinition& check : registration.checks) STEPPE_TRY_VOID(put_check({std::move(check), now}, entry));
  return keep(std::move(entry));
}

Result<> OutsideServices::remove(const std::string& service_id) {
  if (holder_of(service_id).empty()) {
    return {Code::kNotFound,
            std::format("Unknown service ID \"{}\": a job's services end with its allocation", service_id)};
  }

  schema::ServiceSet set = set_of(entries_.extract(service_id).mapped());
  set.clear_services();
  publish_(std::move(set));
  return {};
}

Result<> OutsideServices::attach(OutsideCheck check) {
  Entry entry = entries_.at(holder_of(check.state().service_id()));
  STEPPE_TRY_VOID(put_check(std::move(check), entry));
  return keep(std::move(entry));
}

Result<> OutsideServices::add_check(CheckDefinition definition, MonoTime now) {
  return attach({std::move(definition), now});
}

Result<> OutsideServices::remove_check(const std::string& check_id) {
  for (auto& [id, entry] : entries_) {
    if (std::erase_if(entry.checks, [&](const OutsideCheck& check) { return check.id() == check_id; }) == 0) continue;
    publish_(set_of(entry));
    return {};
  }
  return unknown_check(check_id);
}

Result<> OutsideServices::update_check(const std::string& check_id, const CheckResult& result, MonoTime now) {
  if (!is_check_status(result.status))
    return {Code::kInvalid, "Invalid check status: it is passing, warning or critical"};

  for (auto& [id, entry] : entries_) {
    const auto check = std::ranges::find(entry.checks, check_id, &OutsideCheck::id);
    if (check == entry.checks.end()) continue;
    if (check->state().ttl_ns() == 0)
      return {Code::kInvalid, std::format("CheckID \"{}\" does not have associated TTL", check_id)};

    if (check->update_ttl(result, now)) publish_(set_of(entry));
    return {};
  }
  return unknown_check(check_id);
}

// Programs know a maintenance mode by the id of its check.
Result<> OutsideServices::set_maintenance(const std::string& service_id, const std::optional<std::string>& reason,
                                          MonoTime now) {
  const std::string id = service_id.empty() ? "_node_maintenance" : "_service_maintenance:" + service_id;
  if (!reason) return service_of_check(id).ok() ? remove_check(id) : Result<>();

  schema::CheckState state;
  state.set_id(id);
  state.set_name(service_id.empty() ? "Node Maintenance Mode" : "Service Maintenance Mode");
  state.set_type("maintenance");
  state.set_status(std::string(catalog::kCritical));
  state.set_notes(reason->empty() ? "No reason was given" : to_utf8(reason->substr(0, kLongestReason)));
  state.set_service_id(service_id);
  return attach({std::move(state), now});
}

OutsideServices::Work OutsideServices::advance(MonoTime now) {
  Work work;
  const auto wake_at = [&work](std::optional<MonoTime> time) {
    if (time) work.next = std::min(*time, work.next.value_or(*time));
  };

  std::vector<std::string> dead;
  for (auto& [id, entry] : entries_) {
    for (OutsideCheck& check : entry.checks) {
      if (check.expire_ttl(now)) publish_(set_of(entry));
      if (check.begin_probe(++tickets_, now)) work.probes.push_back({check.definition(), tickets_});
      wake_at(check.due());

      const std::optional<MonoTime> end = id.empty() ? std::nullopt : check.deregistration();
      if (end && *end <= now) dead.push_back(id);
      else wake_at(end);
    }
  }

  for (const std::string& id : dead) (void)remove(id);  // two checks may have named it
  return work;
}

void OutsideServices::record(const Probe& probe, const CheckResult& result, MonoTime now) {
  Entry& entry = entries_.at(holder_of(probe.definition.given.service_id()));
  for (OutsideCheck& check : entry.checks) {
    if (check.record_probe(probe.ticket, result, now)) publish_(set_of(entry));
  }
}

}  // namespace steppe::consul
