// The methods of ContainerHost for private ports, and for the port that an image exposes.
#include <algorithm>
#include <format>
#include <utility>

#include "agent/client/containers/container_host.h"
#include "agent/client/context/task_group.h"
#include "agent/client/network/networks.h"
#include "agent/client/network/port_guard.h"
#include "agent/ingress/ingress_job.h"
#include "agent/ingress/port_scopes.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/groups/task_check.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

// No rule tells such a program from the others on the host's network.
bool may_call_own_ports(const schema::TaskGroup& group) {
  const auto has_script = [](const schema::Service& service) {
    return std::ranges::any_of(service.checks(),
                               [](const schema::ServiceCheck& check) { return lower(check.type()) == "script"; });
  };
  const auto runs_check = [&](const schema::Task& task) {
    return model::asks_for_check(task) || std::ranges::any_of(task.services(), has_script);
  };
  return group.tasks_size() > 1 || std::ranges::any_of(group.services(), has_script) ||
         std::ranges::any_of(group.tasks(), runs_check);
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

std::optional<schema::GuardedPorts> ContainerHost::guarded_ports_of(const schema::Allocation& alloc) const {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return std::nullopt;

  // An agent that is not root has no filter, and still runs jobs with routes.
  const auto is_served = [&](const schema::Service& service) {
    return !modes_.empty() && (!has_real_consul || service.provider() == "nomad");
  };
  const std::map<std::string, model::PortScope> scopes = ingress::port_scopes_of(alloc.job(), *group, is_served);

  schema::GuardedPorts guarded;
  guarded.set_is_ingress(alloc.namespace_() == ingress::kNamespace && alloc.job_id() == ingress::kJob);
  if (scopes.empty() && !guarded.is_ingress()) return std::nullopt;

  guarded.set_calls_own_ports(may_call_own_ports(*group));
  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const auto scope = scopes.find(port.label());
    if (scope == scopes.end()) continue;

    const auto number = static_cast<uint32_t>(port.value());
    switch (scope->second) {
      case model::PortScope::kOpen: break;
      case model::PortScope::kMembers: guarded.add_for_members(number); break;
      case model::PortScope::kIngress: guarded.add_for_ingress(number); break;
      case model::PortScope::kRouted:
      case model::PortScope::kLogin: guarded.add_for_labels(number); break;
    }
  }
  return guarded;
}

void ContainerHost::follow_private_ports(const schema::Allocation& alloc) {
  const uint64_t version = alloc.job().job_modify_index();
  const auto [known, is_new] = guarded_versions_.try_emplace(alloc.id(), version);
  if (!is_new && std::exchange(known->second, version) == version) return;

  if (const auto guarded = guarded_ports_of(alloc)) networks_->guard().set_ports(alloc.id(), *guarded);
  else networks_->guard().remove_ports(alloc.id());
  if (!networks_->guard().is_idle()) networks_->wake();
}

void ContainerHost::drop_private_ports(const std::string& alloc_id) {
  if (guarded_versions_.erase(alloc_id) == 0) return;

  networks_->guard().remove_ports(alloc_id);
  if (!networks_->guard().is_idle()) networks_->wake();
}

io::Task<Result<>> ContainerHost::guard_ports(const schema::Allocation& alloc) {
  if (await_port_rules && !modes_.empty() && !networks_->guard().has_rules()) co_await await_port_rules();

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
