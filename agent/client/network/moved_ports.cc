// Networks::move_ports().
#include <algorithm>

#include "agent/client/network/networks.h"

namespace steppe::network {

io::Task<Result<>> Networks::move_ports(std::string id, std::map<uint16_t, kernel::IpAddress> addresses) {
  while (busy_.contains(id)) STEPPE_CO_TRY_VOID(co_await changed_.wait());
  const auto found = attached_.find(id);
  if (found == attached_.end() || bridge_of(found->second->spec.mode) == nullptr) co_return Result<>();

  Attachment& attachment = *found->second;
  const Attachment before{.spec = attachment.spec, .ipv4 = attachment.ipv4, .ipv6 = attachment.ipv6};
  bool has_moved = false;
  for (PortMap& port : attachment.spec.ports) {
    const auto now = addresses.find(port.port);
    if (port.host.size == 0 || port.is_local || now == addresses.end() || now->second.text() == port.host.text())
      continue;
    port.host = now->second;
    has_moved = true;
  }
  if (!has_moved) co_return Result<>();

  busy_.insert(id);
  const Result<> done = co_await alone([&, is_mapped = !suspended_.contains(id)]() -> Result<> {
    STEPPE_TRY_VOID(write_record(attachment));
    if (!firewall_ || !is_mapped) return {};
    STEPPE_TRY_VOID(firewall_->unmap_ports(before));
    return firewall_->map_ports(attachment);
  });
  busy_.erase(id);
  changed_.pulse();
  work_.set();
  co_return done;
}

}  // namespace steppe::network
