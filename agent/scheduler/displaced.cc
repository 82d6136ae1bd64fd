#include "agent/scheduler/displaced.h"

#include <map>

#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {
namespace {

bool was_displaced(const schema::Allocation& alloc) {
  return alloc.client_status() == "lost" || alloc.desired_status() == "evict" ||
         alloc.stop_cause() == schema::STOP_LOST || alloc.stop_cause() == schema::STOP_MIGRATED;
}

}  // namespace

std::set<std::string> displaced_instances(std::span<const JobAlloc> allocs) {
  std::map<std::string, const schema::Allocation*> latest;
  for (const JobAlloc& item : allocs) {
    if (item.alloc->deployment_status().canary()) continue;

    const schema::Allocation*& known = latest[item.alloc->name()];
    if (known == nullptr || known->create_index() < item.alloc->create_index()) known = item.alloc;
  }

  std::set<std::string> names;
  for (const auto& [name, alloc] : latest) {
    if (was_displaced(*alloc)) names.insert(name);
  }
  return names;
}

}  // namespace steppe::scheduler
