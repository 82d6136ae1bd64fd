#pragma once

#include <functional>
#include <set>
#include <span>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/services/catalog/consul/outside_services.h"
#include "agent/services/catalog/consul/views.h"
#include "agent/services/catalog/node_copy.h"

namespace steppe::consul {

// Answers requests of Consul's HTTP API: the catalogue from the node's copy, keys from the servers. Loop thread only.
class Api {
 public:
  struct Settings {
    std::string region;
    bool acls = false;
    bool certificates = false;  // the agent's own API lets in only those who show one
    std::function<schema::ConsulNode()> self;
    OutsideServices::Publish publish;
    std::function<io::Task<Result<>>(io::Deadline)> published;  // returns when the servers have all of it
    std::function<io::Task<CheckResult>(const CheckDefinition&, io::Deadline)> probe;
    // The namespace of the task with that Request::remote, or "". May be empty.
    std::function<std::string(const std::string&)> asker_at = {};
  };

  Api(io::Loop& loop, endpoint::Caller& caller, catalog::NodeCopy& copy, Settings settings);
  // Catalog.Read, Catalog.Register and Catalog.Maintain, by which it asks for rights.
  void add_methods(endpoint::Dispatcher& dispatcher);

  enum class Wait : uint8_t { kAsAsked, kNever };  // for a change past the request's index
  io::Task<http::Response> answer(const http::Request& request, std::stop_token stop, Wait wait = Wait::kAsAsked);
  // The names by which tasks reach it, for the check of the Host header.
  std::vector<std::string> host_names() const;
  // Runs the checks that were registered through it.
  io::Task<void> run(std::stop_token stop);
  void catalog_read_whole() { clocks_changed_.set(); }

 private:
  static constexpr Duration kUsualWait = std::chrono::minutes(5), kCallLimit = std::chrono::seconds(10);
  struct Exchange {
    const http::Request& request;
    std::stop_token stop;
    std::string path;  // decoded
    uint64_t index = 0;
    Duration wait = kUsualWait;
    bool may_wait = true;

    // The rest of the path, unless it is empty or of another route.
    std::optional<std::string> behind(std::string_view route) const;
  };
  // A certificate that was given out, as its answer.
  struct Leaf {
    std::string authority, json;
    uint64_t index = 0;
    WallTime renewal;
  };
  static http::Response with_index(http::Response response, uint64_t index, bool known_leader);
  using Answer = io::Task<endpoint::Outcome<http::Response>>;
  Answer route(Exchange& exchange);
  Answer read_catalog(Exchange& exchange, const ReadRoute& route);
  io::Task<endpoint::Outcome<schema::CatalogAccess>> read_rights(Exchange& exchange);
  io::Task<endpoint::Outcome<>> check_datacenter(const Exchange& exchange);
  schema::QueryOptions query_of(const Exchange& exchange) const;
  static endpoint::Outcome<uint64_t> number_in(const http::Query& query, std::string_view name);
  static endpoint::Failure not_served(const Exchange& exchange);

  // key_routes.cc
  Answer read_keys(Exchange& exchange, std::string key);
  Answer write_key(Exchange& exchange, std::string key);
  Answer lock_key(Exchange& exchange, std::string key, uint64_t flags);
  Answer transact(Exchange& exchange);

  // session_routes.cc
  Answer read_sessions(Exchange& exchange);
  Answer change_session(Exchange& exchange);

  // agent_routes.cc
  using Changed = io::Task<endpoint::Outcome<std::string>>;  // the id of the service, or "" for the node
  Answer change_services(Exchange& exchange);
  Changed apply_change(const Exchange& exchange);
  Changed register_service(const Exchange& exchange);
  Changed deregister_service(const Exchange& exchange, std::string id);
  Changed register_check(const Exchange& exchange);
  // Without a result, the check is deregistered.
  Changed change_check(const Exchange& exchange, std::string id, std::optional<CheckResult> result);
  Changed set_maintenance(const Exchange& exchange, std::string service_id);
  io::Task<endpoint::Outcome<>> require_submit_job(const Exchange& exchange, std::string space);
  io::Task<endpoint::Outcome<>> require_owner(const Exchange& exchange, std::string service_id);
  io::Task<endpoint::Outcome<>> require_reach(const Exchange& exchange, std::span<CheckDefinition> checks);
  bool follow_catalog();
  io::Task<void> run_probe(OutsideServices::Probe probe, std::stop_token stop);

  // connect_routes.cc
  Answer route_connect(Exchange& exchange);
  Answer show_roots(Exchange& exchange);
  Answer show_leaf(Exchange& exchange, std::string service);
  Answer authorize(Exchange& exchange);
  io::Task<endpoint::Outcome<std::unique_ptr<schema::ConnectSignReply>>> sign(const Exchange& exchange,
                                                                              std::string service,
                                                                              std::string public_key);
  endpoint::CallContext context(const Exchange& exchange, Duration limit) const;

  io::Loop& loop_;
  endpoint::Caller& caller_;
  catalog::NodeCopy& copy_;
  const Settings settings_;
  OutsideServices outside_;
  bool follows_ = false;  // `outside_` has what an earlier agent has left
  std::map<std::string, Leaf> leaves_;  // by service
  io::Event clocks_changed_{loop_};
};

}  // namespace steppe::consul
