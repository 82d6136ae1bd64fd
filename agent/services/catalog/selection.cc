#include "agent/services/catalog/selection.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>

#include "agent/services/catalog/connect.h"
#include "agent/services/catalog/node_checks.h"

namespace steppe::catalog {
namespace {

constexpr Duration kUnusedListing = std::chrono::hours(1), kUnusedName = std::chrono::days(30);

// Only servers compute it. If two releases disagree, a node that moves between them gets its sets once more.
uint64_t digest_of_set(const schema::ServiceSet& set) {
  std::string bytes;
  {
    google::protobuf::io::StringOutputStream sink(&bytes);
    google::protobuf::io::CodedOutputStream coded(&sink);
    coded.SetSerializationDeterministic(true);
    set.SerializeToCodedStream(&coded);
  }
  return std::hash<std::string>()(bytes);
}

std::vector<Endpoint> instances_of_topic(const Catalog& catalog, std::string_view name) {
  std::vector<Endpoint> found;
  if (name.starts_with(topic::kServicePrefix)) {
    name.remove_prefix(topic::kServicePrefix.size());
    found = catalog.named(name);
    std::ranges::copy(connect_endpoints(catalog, name), std::back_inserter(found));
  } else if (name.starts_with(topic::kNamespacePrefix)) {
    name.remove_prefix(topic::kNamespacePrefix.size());
    catalog.each_endpoint([&](const Endpoint& one) {
      if (one.set->namespace_() == name && is_of_provider(one, "nomad")) found.push_back(one);
    });
  } else if (name == topic::kMesh) {
    for (const auto& [service, count] : catalog.mesh_services())
      std::ranges::copy(connect_endpoints(catalog, service), std::back_inserter(found));
  }
  return found;
}

}  // namespace

Catalog::Sets select_sets(const Catalog& catalog, const topic::Set& topics, const std::vector<std::string>& own_ids) {
  Catalog::Sets selected;
  const auto add_whole = [&](const schema::ServiceSet* set) {
    if (set != nullptr) selected.try_emplace(set->id(), *set);
  };
  for (const std::string& id : own_ids) add_whole(catalog.find(id));

  std::map<const schema::ServiceSet*, std::set<const schema::ServiceInstance*>> instances;
  for (const std::string& name : topics) {
    if (name == topic::kNodes) std::ranges::for_each(catalog.nodes(), add_whole);
    if (name.starts_with(topic::kNodePrefix)) add_whole(catalog.node_named(name.substr(topic::kNodePrefix.size())));

    for (const Endpoint& one : instances_of_topic(catalog, name)) {
      instances[one.set].insert(one.service);
      // Consul's API shows an instance with its node.
      if (is_of_provider(one, "consul")) add_whole(catalog.find(node_set_id(one.set->node_id())));
    }
  }

  for (const auto& [set, wanted] : instances) {
    const auto [entry, is_new] = selected.try_emplace(set->id(), *set);
    if (!is_new) continue;

    entry->second.clear_services();
    for (const schema::ServiceInstance& service : set->services()) {
      if (wanted.contains(&service)) *entry->second.add_services() = service;
    }
  }
  return selected;
}

bool add_differences(Catalog::Sets selected, std::set<uint64_t> held, size_t most_bytes,
                     schema::CatalogWatchReply& reply) {
  schema::SelectedSets& summary = *reply.mutable_selected();
  size_t bytes = 0;
  for (auto& [id, set] : selected) {
    const uint64_t digest = digest_of_set(set);
    if (held.erase(digest) != 0) continue;

    // Nothing is dropped yet, because its newer form may be still to come.
    if (bytes >= most_bytes) {
      summary.set_cut_short(true);
      return true;
    }
    bytes += set.ByteSizeLong();
    summary.add_digests(digest);
    *reply.add_sets() = std::move(set);
  }

  summary.mutable_dropped()->Add(held.begin(), held.end());
  return !held.empty() || !reply.sets().empty();
}

void HeldSets::describe(schema::CatalogSelection& selection) const {
  selection.set_continues(continues_);
  for (const auto& [digest, id] : ids_) selection.add_held(digest);
}

void HeldSets::take(schema::CatalogWatchReply& reply) {
  continues_ = reply.has_selected();
  if (reply.whole() || !continues_) ids_.clear();
  if (!continues_) return;

  std::set<std::string_view> replaced;
  for (const schema::ServiceSet& set : reply.sets()) replaced.insert(set.id());
  std::erase_if(ids_, [&](const auto& entry) { return replaced.contains(entry.second); });

  for (const uint64_t digest : reply.selected().dropped()) {
    if (const auto gone = ids_.extract(digest)) reply.add_removed(gone.mapped());
  }
  for (int at = 0; at < std::min(reply.sets_size(), reply.selected().digests_size()); ++at)
    ids_[reply.selected().digests(at)] = reply.sets(at).id();
}

bool WantedTopics::use(const std::string& name, MonoTime now) {
  if (!topic::is_valid(name)) return false;

  if (used_.size() >= topic::kMostTopics && !used_.contains(name))
    used_.erase(std::ranges::min_element(used_, {}, [](const auto& entry) { return entry.second.ns; }));
  return used_.insert_or_assign(name, now).second;
}

void WantedTopics::expire(MonoTime now) {
  std::erase_if(used_, [now](const auto& entry) {
    const std::string& name = entry.first;
    const bool lists = name == topic::kEverything || name == topic::kNodes || name.starts_with(topic::kNamespacePrefix);
    return now - entry.second > (lists ? kUnusedListing : kUnusedName);
  });
}

topic::Set WantedTopics::topics() const {
  topic::Set names;
  for (const auto& [name, at] : used_) names.insert(name);
  return names;
}

}  // namespace steppe::catalog
