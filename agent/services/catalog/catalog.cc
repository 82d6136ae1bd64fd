#include "agent/services/catalog/catalog.h"

#include <algorithm>

#include "agent/schema/rows_read.h"
#include "init/base/bytes.h"
#include "init/base/rng.h"
#include "init/base/text.h"

namespace steppe::catalog {

std::string_view Endpoint::status() const {
  std::string_view worst = kPassing;
  for (const schema::CheckState& check : service->checks()) {
    if (check.status() == kWarning) worst = kWarning;
    else if (check.status() != kPassing) return kCritical;
  }
  return worst;
}

schema::ServiceRegistration Endpoint::registration() const {
  schema::ServiceRegistration out;
  out.set_address(address());
  if (!from_outside()) out.set_alloc_id(set->id());
  out.set_create_index(set->create_index());
  out.set_datacenter(set->datacenter());
  out.set_id(service->id());
  out.set_job_id(set->job_id());
  out.set_modify_index(set->modify_index());
  out.set_namespace_(set->namespace_());
  out.set_node_id(set->node_id());
  out.set_port(service->port());
  out.set_service_name(service->name());
  *out.mutable_tags() = service->tags();
  return out;
}

bool Standpoint::reaches(const Endpoint& endpoint) const {
  if (node_id.empty() || endpoint.set->node_id() == node_id) return true;
  if (endpoint.service->node_local()) return false;
  if (endpoint.from_outside() || endpoint.address() == endpoint.set->node_address()) return true;

  const Result<kernel::IpAddress> address = kernel::IpAddress::parse(endpoint.address());
  return !address.ok() ||
         std::ranges::none_of(bridge_subnets, [&](const kernel::IpPrefix& own) { return own.contains(*address); });
}

void Catalog::count_offers(const schema::ServiceSet& set, int64_t sign) {
  for (const schema::ServiceInstance& service : set.services()) {
    const std::string name = lower(service.name());
    OffersByNamespace& all = names_.at(name).offers;
    const bool was_shared = all.size() > 1;

    Offer& offer = all[set.namespace_()];
    const bool is_of_job = !set.job_id().empty();
    const bool is_direct =
        is_of_job && (service.connect_service().empty() || service.connect_service() == service.name());
    (is_of_job ? offer.of_jobs : offer.from_outside) += sign;
    if (is_direct) offer.direct += sign;
    if (is_direct && service.provider() != "nomad") offer.of_consul += sign;
    if (offer.of_jobs + offer.from_outside == 0) all.erase(set.namespace_());

    if (was_shared || all.size() > 1) shared_index_ = index_;
    if (all.size() > 1) shared_names_.insert(name);
    else shared_names_.erase(name);
  }
}

const OffersByNamespace& Catalog::offers(std::string_view name) const {
  static const OffersByNamespace kNone;
  const auto found = names_.find(lower(name));
  return found == names_.end() ? kNone : found->second.offers;
}

void Catalog::put(schema::ServiceSet set, uint64_t index) {
  const uint64_t emptied = emptied_index_;
  const std::string id = set.id();
  const schema::ServiceSet* before = find(id);
  const auto stays = [&](const schema::ServiceInstance& old) {
    return std::ranges::contains(set.services(), old.name(), &schema::ServiceInstance::name);
  };
  const bool all_stay = before == nullptr || std::ranges::all_of(before->services(), stays);
  remove(id, index);
  if (all_stay) emptied_index_ = emptied;
  index_ = index;
  const schema::ServiceSet& stored = sets_[id] = std::move(set);
  if (stored.services().empty()) nodes_.emplace(lower(stored.node_name()), &stored);
  for (const schema::ServiceInstance& service : stored.services()) {
    Name& name = names_[lower(service.name())];
    name.sets.insert(&stored);
    name.index = index;

    if (service.connect_service().empty()) continue;
    ++mesh_services_[lower(service.connect_service())];
    mesh_index_ = index;
  }
  count_offers(stored, +1);
}

void Catalog::remove(std::string_view id, uint64_t index) {
  const auto found = sets_.find(id);
  if (found == sets_.end()) return;
  const schema::ServiceSet& set = found->second;
  index_ = index;
  count_offers(set, -1);
  for (auto [at, end] = nodes_.equal_range(lower(set.node_name())); at != end;) {
    at = at->second == &set ? nodes_.erase(at) : std::next(at);
  }
  for (const schema::ServiceInstance& service : set.services()) {
    if (const auto meshed = mesh_services_.find(lower(service.connect_service())); meshed != mesh_services_.end()) {
      if (--meshed->second == 0) mesh_services_.erase(meshed);
      mesh_index_ = index;
    }

    const auto name = names_.find(lower(service.name()));
    if (name == names_.end()) continue;
    name->second.sets.erase(&set);
    name->second.index = index;
    if (!name->second.sets.empty()) continue;
    names_.erase(name);
    emptied_index_ = index;
  }
  sets_.erase(found);
}

void Catalog::mark_all_changed(uint64_t index) {
  index_ = emptied_index_ = mesh_index_ = intentions_index_ = index;
  for (auto& [name, entry] : names_) entry.index = index;
}

void Catalog::set_intentions(schema::IntentionSet set, uint64_t index) {
  intentions = std::move(set);
  intentions_index_ = index;
  raise_index(index);
}

const schema::ServiceSet* Catalog::find(std::string_view id) const {
  const auto found = sets_.find(id);
  return found == sets_.end() ? nullptr : &found->second;
}

std::vector<Endpoint> Catalog::named(std::string_view name) const {
  std::vector<Endpoint> out;
  const auto found = names_.find(lower(name));
  if (found == names_.end()) return out;
  schema::rows_read += found->second.sets.size();
  out.reserve(found->second.sets.size());
  for (const schema::ServiceSet* set : found->second.sets) {
    for (const schema::ServiceInstance& service : set->services()) {
      if (equals_ignoring_case(service.name(), name)) out.push_back({set, &service});
    }
  }
  if (!std::ranges::all_of(out, &Endpoint::from_outside)) std::erase_if(out, std::mem_fn(&Endpoint::from_outside));
  return out;
}

std::vector<Endpoint> Catalog::named_for(std::string_view name, std::string_view asker) const {
  std::vector<Endpoint> found = named(name);
  const auto is_own = [&](const Endpoint& one) { return !one.from_outside() && one.set->namespace_() == asker; };

  bool owned = false;
  if (!asker.empty()) {
    const std::string wanted = lower(name);
    const auto shared = std::ranges::lower_bound(name_rules.shared(), wanted, {}, &schema::SharedName::name);
    owned = std::ranges::any_of(found, is_own) || (shared != name_rules.shared().end() && shared->name() == wanted &&
                                                   std::ranges::contains(shared->namespaces(), asker));
  }

  std::erase_if(found, [&](const Endpoint& one) { return (owned && !is_own(one)) || !here.reaches(one); });
  return found;
}

void Catalog::each_endpoint(const std::function<void(const Endpoint&)>& visit) const {
  for (const auto& [name, entry] : names_) std::ranges::for_each(named(name), visit);
}

std::vector<const schema::ServiceSet*> Catalog::nodes() const {
  std::vector<const schema::ServiceSet*> out;
  out.reserve(nodes_.size());
  for (const auto& [name, node] : nodes_) out.push_back(node);
  return out;
}

const schema::ServiceSet* Catalog::node_named(std::string_view name) const {
  const auto found = nodes_.find(lower(name));
  return found == nodes_.end() ? nullptr : found->second;
}

uint64_t Catalog::index_of(std::string_view name) const {
  const auto found = names_.find(lower(name));
  return found == names_.end() ? emptied_index_ : found->second.index;
}

void choose(std::vector<Endpoint>& endpoints, size_t count, std::string_view key) {
  const uint64_t high = uint64_t{crc32c(as_bytes(key))} << 32;
  std::ranges::sort(endpoints, {}, [&](const Endpoint& endpoint) {
    return SeededRng(high | crc32c(as_bytes(endpoint.service->id()))).next();
  });
  endpoints.resize(std::min(count, endpoints.size()));
}

bool is_of_provider(const Endpoint& endpoint, std::string_view provider) {
  return provider == "all" || endpoint.service->provider() == (provider.empty() ? "nomad" : provider);
}

std::map<std::string, schema::NamespaceServices> list_services(const Catalog& catalog, std::string_view provider,
                                                               const std::function<bool(std::string_view)>& in_space) {
  std::map<std::pair<std::string, std::string>, std::set<std::string>> tags;
  catalog.each_endpoint([&](const Endpoint& endpoint) {
    if (!is_of_provider(endpoint, provider) || !in_space(endpoint.set->namespace_())) return;
    tags[{endpoint.set->namespace_(), endpoint.service->name()}].insert(endpoint.service->tags().begin(),
                                                                        endpoint.service->tags().end());
  });
  std::map<std::string, schema::NamespaceServices> out;
  for (const auto& [service, its_tags] : tags) {
    schema::NamespaceServices& space = out[service.first];
    space.set_namespace_(service.first);
    schema::ServiceStub& stub = *space.add_services();
    stub.set_service_name(service.second);
    stub.mutable_tags()->Add(its_tags.begin(), its_tags.end());
  }
  return out;
}

}  // namespace steppe::catalog
