#pragma once

#include <functional>
#include <list>
#include <string>

#include "agent/lib/http_message/message.h"
#include "agent/schema/consul.pb.h"
#include "agent/services/catalog/catalog.h"

// The routes of Consul's API that only read the catalogue, as JSON. They show the services of the consul provider. Pure.
namespace steppe::consul {

// The version whose answers these are. Programs and jobs compare it.
inline constexpr std::string_view kVersion = "1.21.0";

struct View {
  const catalog::Catalog& catalog;
  const schema::ConsulNode& self;
  std::function<bool(std::string_view space)> may_read;
  const http::Query& query;  // filter, tag, passing, dc, node-meta
  std::string argument;  // the rest of the path
  bool reads_node_meta = true;
  std::string asker = {};  // the namespace of the task that asks; empty: unknown
  std::function<bool(std::string_view space)> may_read_hashes = {};  // empty: of all
  mutable std::list<schema::ServiceInstance> without_hashes = {};  // the copies that an answer refers to
};

struct ReadRoute {
  std::string_view path;  // one that ends in a slash has an argument
  bool by_service;  // which is a service's name: other services' changes do not concern it
  Result<std::string> (*show)(const View& view);
  int (*http_status)(const View& view) = nullptr;  // null: 200
};
// Null when there is none.
const ReadRoute* find_read_route(std::string_view path);

// The answers of the routes that templates use. `argument` is the name of the service or node.
Result<std::string> show_service_health(const View& view);
Result<std::string> show_services(const View& view);
Result<std::string> show_node(const View& view);
Result<std::string> show_nodes(const View& view);
Result<std::string> show_datacenters(const View& view);

}  // namespace steppe::consul
