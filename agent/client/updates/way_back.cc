#include "agent/client/updates/way_back.h"

#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

std::map<std::string, WayBack> ways_back(const AllocRunners& allocs) {
  std::map<std::string, WayBack> ways;
  std::map<std::string, const schema::Allocation*> newest;
  for (const auto& [id, runner] : allocs) {
    const schema::Allocation& alloc = runner->alloc();
    const std::string instance = instance_key(alloc);
    if (runner->desired_to_run() && (!runner->finished() || !has_worked(*runner))) ways.try_emplace(instance);
    if (!has_worked(*runner)) continue;

    const schema::Allocation*& known = newest[instance];
    if (known == nullptr || alloc.create_index() > known->create_index()) known = &alloc;
  }

  for (auto& [instance, way] : ways) {
    if (const schema::Allocation* alloc = newest[instance]) way = {alloc->id(), alloc->job().version()};
  }
  return ways;
}

std::map<std::string, std::string> allocs_to_go_back_to(const AllocRunners& allocs) {
  std::map<std::string, std::string> ids;
  for (const auto& [instance, way] : ways_back(allocs)) ids[instance] = way.alloc_id;
  return ids;
}

}  // namespace steppe::client
