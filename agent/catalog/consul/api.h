#pragma once

#include <functional>
#include <set>
#include <string>

#include "agent/catalog/consul/outside_services.h"
#include "agent/catalog/consul/views.h"
#include "agent/catalog/node_copy.h"
#include "agent/endpoint/dispatcher.h"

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
  };

  Api(io::Loop& loop, endpoint::Caller& caller, catalog::NodeCopy& copy, Settings settings);
  // Catalog.Read and Catalog.Register, by which it asks for rights.
  void add_methods(endpoint::Dispatcher& dispatcher);

  io::Task<http::Response> answer(const http::Request& request, std::stop_token stop);
  // Keeps the clocks of TTL checks.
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
  };
  // A certificate that was given out, as its answer.
  struct Leaf {
    std::string authority, json;
    uint64_t index = 0;
    MonoTime renewal;
  };
  static http::Response with_index(http::Response response, uint64_t index, bool known_leader);
  using Answer = io::Task<endpoint::Outcome<http::Response>>;
  Answer route(Exchange& exchange);
  Answer read_catalog(Exchange& exchange, const ReadRoute& route);
  io::Task<endpoint::Outcome<std::set<std::string, std::less<>>>> readable_namespaces(Exchange& exchange);
  Answer read_keys(Exchange& exchange, std::string key);
  Answer write_key(Exchange& exchange, std::string key);
  Answer change_services(Exchange& exchange);
  Result<> apply_change(const Exchange& exchange);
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
  std::map<std::string, Leaf> leaves_;  // by service
  io::Event clocks_changed_{loop_};
};

}  // namespace steppe::consul
