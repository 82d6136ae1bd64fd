#pragma once

#include <set>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "agent/server/names/declared_names.h"
#include "agent/server/services/connect_endpoint.h"
#include "agent/server/services/derived_catalog.h"
#include "agent/server/services/kv_endpoint.h"
#include "agent/server/services/service_writes.h"
#include "agent/server/services/session_endpoint.h"

namespace steppe::server {

// The methods of the catalogue, and the leader's duty to erase the rows whose owners are gone.
class Services {
 public:
  explicit Services(Core& core) : core_(core), connect_(core) {
    core.services = [this]() -> const catalog::Catalog& { return catalog_.at(core_.store.snapshot()); };
  }

  void add_methods(endpoint::Dispatcher& dispatcher);
  void applied(const state::Snapshot& before, const state::Snapshot& after, const state::Outcome& outcome);
  void lead();

 private:
  using Done = io::Task<endpoint::Outcome<>>;
  using Call = endpoint::Call;
  using Registrations = schema::ServiceRegistrationsReply;

  // service_reads.cc
  Done list(const schema::ServiceRequest& request, const Call& call, schema::ServiceListReply& reply);
  Done get(const schema::ServiceRequest& request, const Call& call, Registrations& reply);
  Done of_job(const schema::ServiceRequest& request, const Call& call, Registrations& reply);
  Done of_alloc(const schema::AllocSpecificRequest& request, const Call& call, Registrations& reply);
  Done watch(const schema::CatalogWatchRequest& request, const Call& call, schema::CatalogWatchReply& reply);
  // Answers an edge node. It leaves `keys` empty if the reply is due.
  void select_for(const state::Snapshot& snapshot, const NodeId& node, const schema::CatalogWatchRequest& request,
                  schema::CatalogWatchReply& reply, std::vector<state::WatchKey>& keys);
  // Returns whether the node lacks them.
  bool add_name_rules(const state::Snapshot& snapshot, const schema::CatalogWatchRequest& request,
                      schema::CatalogWatchReply& reply);

  Done allow_probe(const schema::CatalogAccess& request, const Call& call, schema::CatalogAccess& reply);
  Done report(const schema::CatalogReportRequest& request, const Call& call, schema::GenericReply& reply);
  Done remove(const schema::ServiceDeleteRequest& request, const Call& call, schema::GenericReply& reply);
  void find_garbage(const state::Snapshot& snapshot, std::string_view prefix);
  Done erase_garbage(DutyPass& pass);

  Core& core_;
  DerivedCatalog catalog_;
  DeclaredNames names_;
  ServiceWrites writes_{core_};
  KeyCommits key_commits_{core_};
  SessionClocks session_clocks_{core_, catalog_, key_commits_};
  SessionEndpoint sessions_{core_, catalog_, key_commits_, session_clocks_};
  KvEndpoint keys_{core_, key_commits_, session_clocks_};
  ConnectEndpoint connect_;
  std::set<std::string> garbage_;
};

// What blocking queries of the catalogue wait on: one name in lower case, or "" for all. No row has this kind.
inline state::WatchKey catalog_watch(std::string_view name) { return state::WatchKey::item("catalog", name); }
// No service has this name.
inline state::WatchKey name_rules_watch() { return catalog_watch("/rules"); }

}  // namespace steppe::server
