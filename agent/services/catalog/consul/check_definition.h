#pragma once

#include <string>

#include "agent/schema/consul.pb.h"
#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::consul {

// A check that was registered through Consul's API, validated. Pure.
struct CheckDefinition {
  schema::ConsulCheckDefinition given;  // with one spelling for each key
  std::string type;  // ttl, http, tcp or grpc
  Duration ttl{}, interval{}, timeout{}, deregister_after{};

  // What the node connects to, unless it is a TTL check.
  std::string host;
  uint16_t port = 0;
  bool tls = false;
  std::string path;  // HTTP's path and query, or the name of the gRPC service

  // kUnsupported for scripts, which would run as the agent.
  static Result<CheckDefinition> parse(schema::ConsulCheckDefinition given);
  bool connects() const { return !host.empty(); }
};

bool is_check_status(std::string_view text);

// For a caller who may not be able to run jobs: lets the check reach only that caller's own address, or read from the
// node's public one, and turns redirects off. kDenied for any other target.
Result<> confine_check(const std::string& caller_ip, const std::string& node_ip, CheckDefinition& check);
bool is_loopback(std::string_view ip);

}  // namespace steppe::consul
