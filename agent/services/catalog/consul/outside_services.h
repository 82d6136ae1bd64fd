#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/services/catalog/catalog.h"
#include "agent/services/catalog/consul/outside_check.h"
#include "agent/services/catalog/consul/request_bodies.h"

namespace steppe::consul {

// The services and checks that were registered at this node through Consul's API. The servers store them. A check
// belongs to such a service, to a job's service, or with the service id "" to the node. Pure.
class OutsideServices {
 public:
  using Publish = std::function<void(schema::ServiceSet)>;  // a set without services is withdrawn
  explicit OutsideServices(Publish publish) : publish_(std::move(publish)) {}

  // Takes over, once, what an earlier agent has left in the catalogue, and drops the checks of jobs' services that have
  // ended. Required before any change. False while the catalogue lacks the node.
  bool follow(const catalog::Catalog& catalog, const std::string& node_id, MonoTime now);

  // kDenied: a job has a service of that name. A check that exists already keeps its status and its clock.
  enum class OtherChecks : uint8_t { kKeep, kRemove };
  Result<> add(Registration registration, const catalog::Catalog& catalog, MonoTime now,
               OtherChecks others = OtherChecks::kKeep);
  Result<> remove(const std::string& service_id);

  Result<> add_check(CheckDefinition definition, MonoTime now);
  Result<> remove_check(const std::string& check_id);
  Result<> update_check(const std::string& check_id, const CheckResult& result, MonoTime now);
  // Without a reason, it ends.
  Result<> set_maintenance(const std::string& service_id, const std::optional<std::string>& reason, MonoTime now);

  // Both are kNotFound when this node has no such thing.
  Result<std::string> service_of_check(const std::string& check_id) const;
  Result<std::string> namespace_of_service(const std::string& service_id, const catalog::Catalog& catalog) const;
  // Whether the catalogue has the last change of that service and its checks.
  bool is_current(const std::string& service_id, const catalog::Catalog& catalog) const;

  struct Probe {
    CheckDefinition definition;
    uint64_t ticket = 0;
  };
  struct Work {
    std::vector<Probe> probes;  // run each, and record() it
    std::optional<MonoTime> next;  // when to advance() again
  };
  // Ends TTLs, and deregisters the services that have been critical for too long.
  Work advance(MonoTime now);
  void record(const Probe& probe, const CheckResult& result, MonoTime now);

 private:
  struct Entry {
    schema::ServiceInstance service;  // without checks
    std::vector<OutsideCheck> checks;
  };

  void adopt(schema::ServiceInstance service, MonoTime now);
  // The key of the entry that holds a service's checks.
  std::string holder_of(const std::string& service_id) const { return entries_.contains(service_id) ? service_id : ""; }
  Result<> put_check(OutsideCheck check, Entry& entry) const;
  Result<> attach(OutsideCheck check);
  Result<> keep(Entry entry);
  schema::ServiceSet set_of(const Entry& entry) const;

  Publish publish_;
  std::string node_id_;  // empty until the first successful follow()
  // By the service's id. "" holds the checks of the node and of jobs' services (agent/services/catalog/node_checks.h).
  std::map<std::string, Entry> entries_ = {{"", {}}};
  uint64_t followed_index_ = 0, tickets_ = 0;
};

}  // namespace steppe::consul
