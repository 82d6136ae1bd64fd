#pragma once

#include <string>

#include "agent/client/context/task_env.h"
#include "agent/client/network/transparent_proxy.h"
#include "agent/schema/connect.pb.h"
#include "agent/services/catalog/catalog.h"

namespace steppe::schema {
class Service;
}

// What a Connect sidecar is told, and what it registers. Pure.
namespace steppe::client {

// Its ports, from the job. kInvalid names a port or an address that is none.
Result<schema::SidecarRoutes> sidecar_ports(const schema::Allocation& alloc, const schema::Service& service,
                                            const TaskEnv& env);
// For a service with `transparent_proxy`, whose sidecar has these `routes`.
Result<network::Interception> sidecar_interception(const schema::Allocation& alloc, const schema::Service& service,
                                                   const schema::SidecarRoutes& routes);
// Adds the healthy instances of its upstreams, and who may connect. `datacenter` is the node's.
void add_catalog(const catalog::Catalog& catalog, const std::string& datacenter, schema::SidecarRoutes& routes);
// Of the last change that may have concerned them.
uint64_t routes_index(const catalog::Catalog& catalog, const schema::SidecarRoutes& routes);

// The service that the sidecar of `service` is listed as.
schema::Service sidecar_service(const schema::Service& service);

}  // namespace steppe::client
