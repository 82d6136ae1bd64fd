#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/services.pb.h"
#include "agent/services/catalog/dns/topics.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::catalog {

inline constexpr std::string_view kPassing = "passing", kWarning = "warning", kCritical = "critical";
inline constexpr std::string_view kNodePrefix = "node/";
inline constexpr size_t kLargestServiceSet = 512 << 10;

// One instance of a service. Valid until the catalogue next changes.
struct Endpoint {
  const schema::ServiceSet* set = nullptr;
  const schema::ServiceInstance* service = nullptr;

  std::string_view status() const;  // the worst of its checks
  const std::string& address() const { return service->address().empty() ? set->node_address() : service->address(); }
  bool from_outside() const { return set->job_id().empty(); }
  schema::ServiceRegistration registration() const;
};

// The node that holds a copy of the catalogue. Nodes have the same subnets on their bridges, so another node's address
// there would lead to one of this node's tasks.
struct Standpoint {
  std::string node_id = {};  // empty on a server, which hides nothing
  std::vector<kernel::IpPrefix> bridge_subnets = {};

  bool reaches(const Endpoint& endpoint) const;
};

// How many instances one namespace has under one name.
struct Offer {
  int64_t from_outside = 0;
  int64_t of_jobs = 0;
  int64_t direct = 0;  // those of jobs, without sidecars
  int64_t of_consul = 0;  // the direct ones whose provider is not "nomad"
};
using OffersByNamespace = std::map<std::string, Offer>;

// Sets of services, indexed by the services' names. A change costs what it touches. Pure.
class Catalog {
 public:
  using Sets = std::map<std::string, schema::ServiceSet, std::less<>>;

  // `index` is that of the change, and never falls.
  void put(schema::ServiceSet set, uint64_t index);
  void remove(std::string_view id, uint64_t index);

  const Sets& sets() const { return sets_; }
  const schema::ServiceSet* find(std::string_view id) const;
  // Whatever the case of `name`. Services from outside are hidden while a job has one of that name.
  std::vector<Endpoint> named(std::string_view name) const;
  // Those that a task of the namespace `asker` gets on this node. If a job of that namespace declares the name, they
  // are only that namespace's. `asker` is empty if it is unknown.
  std::vector<Endpoint> named_for(std::string_view name, std::string_view asker) const;
  void each_endpoint(const std::function<void(const Endpoint&)>& visit) const;
  // Visits no instance. Is valid until the catalogue next changes.
  const OffersByNamespace& offers(std::string_view name) const;
  // The names that several namespaces offer, in lower case, and the index of the last change to any of them.
  const std::set<std::string>& shared_names() const { return shared_names_; }
  uint64_t shared_index() const { return shared_index_; }
  std::vector<const schema::ServiceSet*> nodes() const;
  const schema::ServiceSet* node_named(std::string_view name) const;

  // Of the last change; of the last one that may have concerned that name.
  uint64_t index() const { return index_; }
  uint64_t index_of(std::string_view name) const;
  void raise_index(uint64_t index) { index_ = emptied_index_ = std::max(index_, index); }
  void mark_all_changed(uint64_t index);

  // Connect: the services that have a sidecar or a native instance, in lower case, with the number of those.
  const std::map<std::string, size_t>& mesh_services() const { return mesh_services_; }
  uint64_t mesh_index() const { return mesh_index_; }  // of the last change to any of them
  void set_intentions(schema::IntentionSet set, uint64_t index);
  uint64_t intentions_index() const { return std::max(intentions_index_, intentions.index()); }

  std::vector<schema::CatalogServer> servers;
  schema::IntentionSet intentions;  // in a node's copy
  schema::NameRules name_rules;  // the same
  Standpoint here;
  topic::Set topics{topic::kEverything};  // An edge node's copy is complete only for these.

 private:
  struct Name {
    std::set<const schema::ServiceSet*, bool (*)(const schema::ServiceSet*, const schema::ServiceSet*)> sets{by_id};
    uint64_t index = 0;
    OffersByNamespace offers;
  };
  void count_offers(const schema::ServiceSet& set, int64_t sign);
  static bool by_id(const schema::ServiceSet* a, const schema::ServiceSet* b) { return a->id() < b->id(); }

  Sets sets_;
  std::map<std::string, Name, std::less<>> names_;  // in lower case
  std::multimap<std::string, const schema::ServiceSet*, std::less<>> nodes_;  // by name, in lower case
  std::map<std::string, size_t> mesh_services_;
  std::set<std::string> shared_names_;
  uint64_t shared_index_ = 0;
  uint64_t index_ = 0, emptied_index_ = 0, mesh_index_ = 0, intentions_index_ = 0;
};

// Nomad's `choose`: the `count` instances that `key` ranks first. A key keeps its choice when others come and go.
void choose(std::vector<Endpoint>& endpoints, size_t count, std::string_view key);
// `provider` is "nomad" if it is empty, and may be "all".
bool is_of_provider(const Endpoint& endpoint, std::string_view provider);
// By namespace, each name once with the tags of all its instances.
std::map<std::string, schema::NamespaceServices> list_services(const Catalog& catalog, std::string_view provider,
                                                               const std::function<bool(std::string_view)>& in_space);

}  // namespace steppe::catalog
