#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/context/task_env.h"
#include "agent/schema/consul.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/services.pb.h"
#include "init/base/result.h"

// A job's `service` blocks with their variables replaced, and the addresses that their modes mean. Pure.
namespace steppe::client {

struct CheckSpec {
  std::string id;
  schema::ServiceCheck check;  // its task is the one that a script runs in
  std::string host;
  uint16_t port = 0;
  bool passes_on_3xx = false;  // with the nomad provider
  bool follows_redirects = true;
  std::string private_alloc_id = {};  // its allocation, if that has private ports
};

struct ServiceSpec {
  schema::ServiceInstance instance;  // without checks
  std::vector<std::shared_ptr<const CheckSpec>> checks;
  bool is_sidecar = false;  // of the service before it, whose health it shares
};

struct ServicePlace {
  const schema::Allocation& alloc;
  const TaskEnv& env;
  std::string task;              // empty: the group
  std::string ipv4, ipv6;        // of its network namespace; empty on the host's network
  std::string node_address;
  bool node_local = false;       // other nodes cannot reach `ipv4`
};

// kInvalid names the service and the port or address that it lacks.
Result<ServiceSpec> service_spec(const schema::Service& service, const ServicePlace& place);

// For a real Consul agent, which runs the checks itself. It knows a script as a TTL check.
schema::ConsulRegistration consul_registration(const ServiceSpec& spec);

// The ports that a task may bind on the host's own network.
std::vector<uint16_t> ports_bound_on_host(const schema::Allocation& alloc);

}  // namespace steppe::client
