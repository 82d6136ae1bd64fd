#include "agent/client/api/reboot_locks.h"

#include <format>

#include "agent/client/hooks/update_lock.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

Result<std::vector<kernel::Fd>> take_reboot_locks(const Client& client) {
  std::vector<kernel::Fd> locks;
  if (client.left()) return locks;

  for (const auto& [id, runner] : client.allocs()) {
    if (runner->finished() || !runner->has_directory()) continue;
    if (!model::honours_update_lock(client.node(), runner->alloc().job())) continue;

    Result<kernel::Fd> lock = take_update_lock(runner->directory().root());
    if (!lock.ok()) return lock.error().wrap(std::format("{} ({:.8})", runner->alloc().name(), id));
    locks.push_back(*std::move(lock));
  }
  return locks;
}

}  // namespace steppe::client
