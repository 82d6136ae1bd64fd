#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
class TaskGroup;
}  // namespace steppe::schema

// Groups that stay together can have networks and ports as Docker's containers have (decision 0463). Pure.
namespace steppe::model {

bool has_docker_networking(const schema::Job& job);

// The entries of steppe_shared_networks, in lower case: each network's name in the namespace, by the group's word for it.
std::map<std::string, std::string> shared_networks_of(const schema::TaskGroup& group);
// A network's name in the namespace: the one from steppe_shared_networks, or JOB_NETWORK.
std::string network_name(const schema::Job& job, const schema::TaskGroup& group, const std::string& network);
// Those names of all its groups. Empty without Docker's networking.
std::set<std::string> network_names(const schema::Job& job);

// One entry of steppe_ports. A port with entries is forwarded only as they say.
struct PortForward {
  std::string address;  // in 127.0.0.0/8; empty: the port's usual one
  std::string label;
  uint16_t to = 0;
  bool is_udp = false;
};

// kInvalid names the entry, and what an entry looks like.
Result<std::vector<PortForward>> parse_port_forwards(const schema::TaskGroup& group);
// For a stored job, in which a wrong value counts as none.
std::vector<PortForward> port_forwards_of(const schema::TaskGroup& group);

bool has_port(const schema::TaskGroup& group, const std::string& label);

// The scheduler reserves a number for TCP and UDP together. So a group borrows it, if another uses the other protocol.
struct BorrowedPort {
  std::string lender;  // the group that has it as a static port
  uint16_t number = 0;
};
// Absent if the group has that label itself, or none has.
std::optional<BorrowedPort> borrowed_port(const schema::Job& job, const schema::TaskGroup& group,
                                          const std::string& label);

}  // namespace steppe::model
