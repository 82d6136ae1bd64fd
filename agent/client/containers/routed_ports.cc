// The methods of ContainerHost for private ports, and for the port that an image exposes.
#include <algorithm>
#include <format>

#include "agent/client/containers/container_host.h"
#include "agent/client/context/task_group.h"
#include "agent/client/network/networks.h"
#include "agent/client/network/port_guard.h"
#include "agent/ingress/ingress_job.h"
#include "agent/model/groups/private_ports.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

std::optional<schema::GuardedPorts> guarded_ports_of(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return std::nullopt;

  schema::GuardedPorts guarded;
  guarded.set_is_ingress(alloc.namespace_() == ingress::kNamespace && alloc.job_id() == ingress::kJob);
  const std::map<std::string, model::PortScope> scopes = model::private_ports_of(alloc.job(), *group);
  if (scopes.empty() && !guarded.is_ingress()) return std::nullopt;

  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const auto scope = scopes.find(port.label());
    if (scope == scopes.end()) continue;

    const auto number = static_cast<uint32_t>(port.value());
    switch (scope->second) {
      case model::PortScope::kMembers: guarded.add_for_members(number); break;
      case model::PortScope::kIngress: guarded.add_for_ingress(number); break;
      case model::PortScope::kLabel: guarded.add_for_labels(number); break;
    }
  }
  return guarded;
}

std::string why_no_image_port(const std::vector<uint16_t>& exposed) {
  std::vector<std::string> numbers(exposed.size());
  std::ranges::transform(exposed, numbers.begin(), [](uint16_t port) { return std::to_string(port); });
  return std::format("the route names no port, and the image exposes {}: write the container's port in its label",
                     exposed.empty() ? "none" : join(numbers, ", "));
}

}  // namespace

void ContainerHost::set_port_rules(const schema::PortRules& rules, const std::string& node_id, RulesAre age) {
  if (modes_.empty() || (age == RulesAre::kRecalled && networks_->guard().has_rules())) return;

  networks_->guard().set_rules(rules, node_id);
  networks_->wake();
}

void ContainerHost::adopt_private_ports(const schema::Allocation& alloc) {
  const std::optional<schema::GuardedPorts> guarded = guarded_ports_of(alloc);
  if (!guarded || !networks_->owners().contains(alloc.id())) return;

  networks_->guard().set_ports(alloc.id(), *guarded);
  networks_->wake();
}

io::Task<Result<>> ContainerHost::guard_ports(const schema::Allocation& alloc) {
  const std::optional<schema::GuardedPorts> guarded = guarded_ports_of(alloc);
  if (guarded) networks_->guard().set_ports(alloc.id(), *guarded);
  else if (networks_->guard().is_idle()) co_return Result<>();

  // Any other task waits too, so that it cannot send the ingress's mark.
  const Result<> updated = co_await networks_->update_guard();
  co_return guarded ? updated : Result<>();
}

io::Task<Result<>> ContainerHost::map_image_port(const NodeNetworks::Request& request, std::vector<uint16_t> exposed) {
  const auto& tasks = group_of(*request.alloc)->tasks();
  const auto task = std::ranges::find(tasks, request.task, &schema::Task::name);
  const std::optional<model::ImagePort> wanted = task == tasks.end() ? std::nullopt : model::image_port_of(*task);
  if (!wanted) co_return Result<>();

  if (exposed.size() != 1) {
    if (!wanted->is_optional) co_return Error(Code::kInvalid, why_no_image_port(exposed));
    request.emit_event("A route is not served: " + why_no_image_port(exposed));
    co_return Result<>();
  }

  const auto& ports = request.alloc->allocated_resources().shared().ports();
  const auto port = std::ranges::find(ports, wanted->label, &schema::AllocatedPortMapping::label);
  if (port == ports.end()) co_return Result<>();

  const network::PortMap map{.port = static_cast<uint16_t>(port->value()), .to = exposed[0]};
  co_return co_await networks_->retarget_port(request.alloc->id(), map);
}

}  // namespace steppe::client
