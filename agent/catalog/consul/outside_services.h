#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "agent/catalog/catalog.h"
#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::consul {

// The services that were registered at this node through Consul's API, and the clocks of their TTL checks. The servers
// store them. Pure.
class OutsideServices {
 public:
  using Publish = std::function<void(schema::ServiceSet)>;  // a set without services is withdrawn
  explicit OutsideServices(Publish publish) : publish_(std::move(publish)) {}

  // Takes over this node's services from an earlier agent. Their TTLs begin anew.
  void adopt(const catalog::Catalog& catalog, const std::string& node_id, MonoTime now);

  // `json` is the body of /v1/agent/service/register. kDenied: a job has a service of that name. A check that
  // the service has already keeps its status and its clock.
  enum class OtherChecks : uint8_t { kKeep, kRemove };
  Result<> add(std::string_view json, const catalog::Catalog& catalog, const std::string& node_id, MonoTime now,
               OtherChecks others = OtherChecks::kKeep);
  Result<> remove(const std::string& service_id);
  Result<> update_check(const std::string& check_id, std::string_view status, std::string_view output, MonoTime now);

  // Turns the checks critical whose time is over. Returns when to call it again.
  std::optional<MonoTime> expire(MonoTime now);

 private:
  struct Entry {
    schema::ServiceSet set;           // with one service
    std::vector<MonoTime> deadlines;  // by check
  };
  static Entry entry_of(schema::ServiceSet set, MonoTime now);
  static void take_over_checks(const Entry& old, OtherChecks others, Entry& entry);
  void keep(Entry entry);

  Publish publish_;
  std::map<std::string, Entry> entries_;  // by the service's id
  bool adopted_ = false;
};

}  // namespace steppe::consul
