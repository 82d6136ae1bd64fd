// Networks::move_ports() and retarget_port().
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

io::Task<Result<>> Networks::retarget_port(std::string id, PortMap port) {
  while (busy_.contains(id)) STEPPE_CO_TRY_VOID(co_await changed_.wait());
  const auto found = attached_.find(id);
  if (found == attached_.end() || bridge_of(found->second->spec.mode) == nullptr) co_return Result<>();

  Attachment& attachment = *found->second;
  for (PortMap& map : attachment.spec.ports) {
    if (map.port == port.port) map.to = port.to;
  }

  busy_.insert(id);
  const Result<> done = co_await alone([&]() -> Result<> {
    STEPPE_TRY_VOID(write_record(attachment));
    STEPPE_TRY_VOID(guard_link(attachment));
    if (attachment.spec.member.closed()) STEPPE_TRY_VOID(closed_.add(attachment));
    return firewall_ ? firewall_->map_ports(attachment) : Result<>();
  });
  busy_.erase(id);
  changed_.pulse();
  co_return done;
}

}  // namespace steppe::network
