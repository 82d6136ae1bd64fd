#include "agent/server/ingress/asking_jobs.h"

#include <algorithm>
#include <ranges>

#include "agent/ingress/ingress_job.h"
#include "agent/ingress/port_scopes.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "init/base/text.h"

namespace steppe::ingress {
namespace {

// Leaves out those that take no TCP connection from another host.
std::vector<NodePort> node_ports_of(const schema::Allocation& alloc, const schema::Job& job) {
  const auto group = std::ranges::find(job.task_groups(), alloc.task_group(), &schema::TaskGroup::name);
  if (group == job.task_groups().end() || group->networks().empty()) return {};

  const schema::NetworkResource& network = group->networks(0);
  const std::map<std::string, model::PortScope> scopes = port_scopes_of(job, *group);
  std::map<std::string, bool> takes_tcp;
  for (const model::PortForward& forward : model::port_forwards_of(*group))
    takes_tcp[forward.label] |= forward.address.empty() && !forward.is_udp;

  std::vector<NodePort> ports;
  for (const schema::AllocatedPortMapping& given : alloc.allocated_resources().shared().ports()) {
    if (takes_tcp.contains(given.label()) && !takes_tcp.at(given.label())) continue;

    NodePort& port = ports.emplace_back(given.host_ip(), static_cast<uint16_t>(given.value()));
    port.is_dynamic = std::ranges::contains(network.dynamic_ports(), given.label(), &schema::Port::label);
    if (scopes.contains(given.label())) port.scope = scopes.at(given.label());
  }
  return ports;
}

// `jobs` keeps the versions that were decoded.
void add_node_ports(const state::Snapshot& snapshot, const state::AllocView& alloc, bool has_device_patterns,
                    std::map<uint64_t, schema::Job>& jobs, Instance& instance) {
  const auto [job, is_new] = jobs.try_emplace(alloc.job().job_modify_index());
  if (is_new) job->second = alloc.job().decode();
  instance.node_ports = node_ports_of(alloc.decode(state::WithJob::kNo), job->second);

  const auto has_login = [](const Route& route) { return !route.treatment.logins.empty(); };
  const auto node = snapshot.node(alloc.node_id());
  if (!node) return;

  instance.node_is_edge = state::is_edge(*node);
  instance.node_relays = relays(*node);
  if (!has_device_patterns && std::ranges::none_of(instance.routes, has_login)) return;

  // UPGRADE-FROM(0.3.0): its nodes close only the ports that a job lists, or that Compose has made.
  const auto own = std::ranges::find(instance.node_ports, instance.port, &NodePort::number);
  const bool is_listed = own != instance.node_ports.end() && own->scope == model::PortScope::kIngress;
  const bool is_closed_by_all = is_listed || job_settings::kCompose.of(job->second).is_on();
  instance.node_guards =
      model::guards_ports(node->decode(), is_closed_by_all ? model::kPrivatePortsFeature : model::kRoutedPortsFeature);
}

// They are ordered by name and allocation, so that every leader derives the same rows.
std::vector<Instance> routed_instances(const state::Snapshot& snapshot, const catalog::Catalog& catalog,
                                       const state::JobName& job, const Declared& declared) {
  std::vector<catalog::Endpoint> routed;
  std::map<std::string, state::AllocView> allocs;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.space, job.id, state::Incarnation::kAny)) {
    const schema::ServiceSet* set = alloc.terminal() ? nullptr : catalog.find(alloc.id().text());
    if (set == nullptr) continue;

    allocs.emplace(set->id(), alloc);
    for (const schema::ServiceInstance& service : set->services()) {
      if (std::ranges::any_of(service.tags(), is_route_tag)) routed.push_back({set, &service});
    }
  }
  std::ranges::stable_sort(routed, {}, [](const catalog::Endpoint& one) {
    return std::pair(lower(one.service->name()), std::string_view(one.set->id()));
  });

  std::vector<Instance> instances;
  instances.reserve(routed.size());
  std::map<uint64_t, schema::Job> versions;
  for (const catalog::Endpoint& one : routed) {
    instances.push_back({one.service->name(), routes_of({one.service->tags().begin(), one.service->tags().end()}),
                         one.address(), static_cast<uint16_t>(one.service->port()), one.status() != catalog::kCritical,
                         one.set->node_name()});
    instances.back().alloc_id = one.set->id();
    instances.back().node_id = one.set->node_id();
    add_node_ports(snapshot, allocs.at(one.set->id()), declared.has_device_patterns(), versions, instances.back());
  }
  return instances;
}

}  // namespace

bool relays(const state::NodeView& node) {
  return std::ranges::contains(split(state::node_attribute(node, model::kJobFeaturesAttribute), ','), kRelayFeature);
}

void AskingJobs::update(const state::Snapshot& snapshot, const catalog::Catalog& catalog, const state::JobName& name) {
  version_ += jobs_.erase(name);
  const auto job = snapshot.job(name.space, name.id);
  if (!job) {
    declared_.erase(name);
    return;
  }

  auto& [read_at, declared] = declared_[name];
  if (read_at != job->job_modify_index()) declared = Declared::of(job->decode());
  read_at = job->job_modify_index();

  std::vector<Instance> instances = routed_instances(snapshot, catalog, name, declared);
  if (declared.services.empty() && instances.empty()) return;

  const bool is_stopped = job->stop() || job->status() == state::JobStatus::kDead;
  jobs_[name] = {name.space, name.id, job->create_index(), read_at, is_stopped, declared, std::move(instances)};
  ++version_;
}

void AskingJobs::count_instances(const catalog::Catalog& catalog) {
  if (counted_version_ == version_ && counted_index_ == catalog.index()) return;
  if (counted_version_ != version_) {
    routed_names_.clear();
    for (const auto& [name, job] : jobs_) {
      for (const Declared::Service& service : job.declared.services) routed_names_.insert(lower(service.name));
      for (const Instance& instance : job.instances) routed_names_.insert(lower(instance.service));
    }
  }

  InstanceCounts counts;
  for (const std::string& name : routed_names_) {
    // Services from outside are hidden while a job has one of that name.
    const catalog::OffersByNamespace& offers = catalog.offers(name);
    const bool has_job = std::ranges::any_of(offers, [](const auto& entry) { return entry.second.of_jobs > 0; });
    for (const auto& [space, offer] : offers)
      counts[lookup_name(space, name)] += static_cast<size_t>(has_job ? offer.of_jobs : offer.from_outside);
  }

  if (counts != counts_) ++version_;
  counts_ = std::move(counts);
  counted_version_ = version_;
  counted_index_ = catalog.index();
}

std::vector<AskingJob> AskingJobs::jobs(const catalog::Catalog& catalog) const {
  std::map<std::string_view, int> nodes_at;
  for (const schema::ServiceSet* node : catalog.nodes()) ++nodes_at[node->node_address()];

  std::vector<AskingJob> all = jobs_ | std::views::values | std::ranges::to<std::vector>();
  for (AskingJob& job : all) {
    for (Instance& instance : job.instances) {
      const auto found = nodes_at.find(instance.address);
      instance.address_is_shared = found != nodes_at.end() && found->second > 1;
    }
  }
  return all;
}

bool AskingJobs::has_device_patterns() const {
  return std::ranges::any_of(jobs_ | std::views::values, &Declared::has_device_patterns, &AskingJob::declared);
}

}  // namespace steppe::ingress
