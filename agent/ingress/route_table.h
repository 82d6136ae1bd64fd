#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/ingress/tags/route_tags.h"
#include "agent/model/groups/private_ports.h"
#include "agent/schema/ingress.pb.h"

namespace steppe::schema {
class Job;
}

// Decides which namespace has which name, and what the ingress serves under it. Pure.
//
// A namespace holds a name from the first time that one of its jobs asks for it, for as long as one of them does. A job
// that is stopped keeps its names and gains none.
namespace steppe::ingress {

namespace route_state {
inline constexpr std::string_view kServed = "served", kStopped = "stopped", kTaken = "taken", kRefused = "refused";
// Caddy has been told of the route, and has not loaded it yet, or has refused the file.
inline constexpr std::string_view kPending = "pending", kFailed = "failed";
// Only shown. The row of such a route says "served", and has the cause in `reach`.
inline constexpr std::string_view kUnreachable = "unreachable", kOffline = "offline";
}  // namespace route_state

inline constexpr size_t kMaxUpstreams = 64;

namespace certificate_state {
inline constexpr std::string_view kValid = "valid", kMissing = "missing", kExpiring = "expiring";
}

// What a job's text says. Tags with variables are known only from instances, unless that is the node's name in a host.
struct Declared {
  struct Service {
    std::string name;
    std::vector<Route> routes;
    bool has_canary_tags = false;
    bool has_count_zero = false;
    std::string group = {};
    std::vector<Route> device_patterns = {};  // are not among `routes`
  };
  std::vector<Service> services;  // those with route tags
  bool has_variables = false;

  bool has_device_patterns() const;
  static Declared of(const schema::Job& job);
};

// A port of an instance's allocation.
struct NodePort {
  std::string address;
  uint16_t number = 0;
  bool is_dynamic = false;
  std::optional<model::PortScope> scope = {};  // absent: it is open
};

// How Caddy's requests get to an instance (decision 0586).
enum class Way : uint8_t {
  kCaddy,  // Caddy connects
  kAgent,  // the agent of the ingress's node connects, and relays if that fails
  kRelay,  // through the servers
};

struct Instance {
  std::string service;
  std::vector<Route> routes;
  std::string address;
  uint16_t port = 0;
  bool is_healthy = false;
  std::string node_name = {};
  bool node_guards = false;  // is looked up only for an instance with a login
  std::vector<NodePort> node_ports = {};
  std::string alloc_id = {}, node_id = {};
  bool node_is_edge = false, node_relays = false;
  bool address_is_shared = false;  // with another node, which must then be on another network
  Way way = Way::kCaddy;

  uint16_t port_of(const Route& route) const { return route.port != 0 ? route.port : port; }
  std::string address_of(const Route& route) const;  // "HOST:PORT"
};

// One device's route. It exists also while the device has no instance.
struct DeviceRoute {
  std::string service;
  Route route;
  bool is_online = true;
  bool keeps_socket = false;  // Its instances are always reached by one.
};

struct AskingJob {
  std::string space, id;
  uint64_t create_index = 0, job_modify_index = 0;
  bool is_stopped = false;
  Declared declared;
  std::vector<Instance> instances;  // those with routes
  std::vector<DeviceRoute> device_routes = {};
};

using Rows = std::map<std::string, schema::IngressRoutes>;  // by "NAMESPACE/JOB"
// How many instances DNS knows under each lookup_name(), with or without routes.
using InstanceCounts = std::map<std::string, size_t>;

struct RouteTable {
  Rows rows;  // without probes, and as if Caddy had loaded `sites`
  std::string sites;  // JSON, for the job's template
  bool has_private_names = false;
};

// Names a port of an instance between the leader and the ingress's node.
std::string target_key(std::string_view alloc_id, int64_t port);
// The name of the socket by which Caddy reaches an instance, unless its way is kCaddy. A device keeps its socket through
// updates and absences, so those cause no reload, and `instance` may be null for its route.
std::string socket_name(const AskingJob& job, std::string_view service, const Route& route, const Instance* instance);

std::string lookup_name(std::string_view space, std::string_view service);
// The hosts in `withheld` have their rows, and no site.
RouteTable make_route_table(std::vector<AskingJob> jobs, const InstanceCounts& counts, const Rows& before,
                            const std::set<std::string>& withheld = {});

}  // namespace steppe::ingress
