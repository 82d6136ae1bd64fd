#include "agent/monitoring/overview/job_addresses.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/ingress/port_scopes.h"
#include "agent/ingress/route_table.h"
#include "agent/ingress/route_text.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/group_index.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/schedule/pause.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::overview {
namespace {

using Addresses = std::vector<schema::OverviewAddress>;

constexpr int kMaxAddresses = 8;

schema::OverviewAddress& add_address(Addresses& all, const char* kind, const std::string& address) {
  schema::OverviewAddress& one = all.emplace_back();
  one.set_kind(kind);
  one.set_address(address);
  return one;
}

void add_names(const schema::Job& job, const schema::IngressStatusReply& routes, Addresses& all) {
  if (routes.enabled() && !routes.jobs().empty()) {
    for (const schema::IngressRoute& route : routes.jobs(0).routes()) {
      const std::string url = route.host().empty() ? "a route of " + route.service() : ingress::url_of(routes, route);
      schema::OverviewAddress& one = add_address(all, "https", url);
      one.set_problem(ingress::problem_of(route));
      if (route.state() == ingress::route_state::kServed) one.set_host(route.host());
      else if (one.problem().empty()) one.set_problem("it is " + route.state());
    }
    return;
  }

  // The tags of Traefik and Fabio may be for a proxy of the owner's.
  const auto add_asked = [&](const auto& services) {
    for (const schema::Service& service : services) {
      std::vector<std::string> tags(service.tags().begin(), service.tags().end());
      std::erase_if(tags, [](const std::string& tag) { return !tag.starts_with(ingress::kHttpsTag); });
      for (const ingress::Route& route : ingress::routes_of(tags)) {
        if (route.host.empty()) continue;
        const std::string host = route.is_pattern() ? ingress::route_of_device(route, "each-node").host : route.host;
        add_address(all, "https", "https://" + host + route.path)
            .set_problem(routes.enabled() ? "not served yet"
                                          : "not served until " + CommandLine("ingress enable").quoted());
      }
    }
  };
  for (const schema::TaskGroup& group : job.task_groups()) {
    add_asked(group.services());
    for (const schema::Task& task : group.tasks()) add_asked(task.services());
  }
}

void add_floating(const state::Snapshot& snapshot, const schema::Job& job, Addresses& all) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    const auto declared = tables::kFloatingAddresses.find(snapshot, model::floating_address_of(group));
    if (!declared || declared->namespace_() != job.namespace_() || group.count() == 0) continue;

    const schema::AddressStatus status = addresses::status_of(snapshot, *declared, job.id());
    const bool is_unexplained = status.state() != addresses::kHeld && status.problem().empty();
    add_address(all, "floating", declared->address())
        .set_problem(is_unexplained ? "no node holds it" : status.problem());
  }
}

void add_ports(const schema::Job& job, const schema::TaskGroup& group, const schema::Allocation& alloc,
               const schema::IngressStatusReply& routes, Addresses& all) {
  const auto scopes = routes.enabled() ? ingress::port_scopes_of(job, group) : model::private_ports_of(group);
  const std::vector<model::PortForward> forwards = model::port_forwards_of(group);

  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const auto scope = scopes.find(port.label());
    const bool is_private = scope != scopes.end() && scope->second != model::PortScope::kOpen;
    if ((is_private && scope->second != model::PortScope::kMembers) || port.label().starts_with("connect-proxy-"))
      continue;

    const auto forward = std::ranges::find(forwards, port.label(), &model::PortForward::label);
    const bool is_local = forward != forwards.end() && !forward->address.empty();
    const uint16_t own = model::own_number_of(group, port);
    const std::string host = own != 0   ? model::floating_address_of(group)
                             : is_local ? forward->address
                                        : port.host_ip();
    const int64_t number = own != 0 ? own : port.value();

    schema::OverviewAddress& one =
        add_address(all, "port", std::format("{}:{}", host.contains(':') ? "[" + host + "]" : host, number));
    one.set_label(job.task_groups_size() > 1 ? group.name() + " " + port.label() : port.label());
    one.set_host(host);
    one.set_port(number);
    if (is_local) one.set_problem("only on node " + alloc.node_name());
    else if (is_private) one.set_problem("only inside the cluster");
  }
}

}  // namespace

void describe_addresses(const state::Snapshot& snapshot, const schema::Job& job,
                        const schema::IngressStatusReply& routes, schema::JobOverviewReply& out) {
  if (job.stop()) return;

  Addresses all;
  add_names(job, routes, all);
  add_floating(snapshot, job, all);

  const model::GroupIndex groups(job);
  for (const state::AllocView& view :
       snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (view.terminal() || view.client_status() != state::ClientStatus::kRunning) continue;
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    const schema::TaskGroup* group = groups.find(alloc.task_group());
    if (group != nullptr && !model::rests_completed(alloc)) add_ports(job, *group, alloc, routes, all);
  }

  std::set<std::string> seen;
  for (schema::OverviewAddress& one : all) {
    if (!seen.insert(one.address()).second) continue;
    if (out.addresses_size() < kMaxAddresses) *out.add_addresses() = std::move(one);
    else out.set_more_addresses(out.more_addresses() + 1);
  }
}

}  // namespace steppe::overview
