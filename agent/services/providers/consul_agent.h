#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/schema/consul.pb.h"
#include "agent/services/providers/http_peer.h"
#include "init/base/log.h"

namespace steppe::providers {

// Keeps a real Consul agent's services equal to those that it is given, also after that agent has lost them. Loop thread only.
class ConsulAgent {
 public:
  // Services whose ids begin with `own_prefix` and that nobody has given are removed, once there was time to give them.
  // With an empty prefix, none are.
  ConsulAgent(io::Loop& loop, HttpPeer& peer, log::Logger logger, std::string own_prefix)
      : loop_(loop), peer_(peer), logger_(std::move(logger)), own_prefix_(std::move(own_prefix)) {}

  // Replaces the services of one owner.
  void set(const std::string& owner, const std::vector<schema::ConsulRegistration>& services);
  // The latest result of a check that Consul knows as a TTL check.
  void update_check(const std::string& check_id, std::string status, std::string output);

  io::Task<void> run(std::stop_token stop);

 private:
  io::Task<Result<std::string>> ask(std::string method, std::string path, std::string body, std::stop_token stop);
  io::Task<Result<>> compare(bool remove_strangers, std::stop_token stop);
  io::Task<Result<>> send_changes(std::stop_token stop);

  io::Loop& loop_;
  HttpPeer& peer_;
  log::Logger logger_;
  const std::string own_prefix_;
  std::map<std::string, std::set<std::string>> owned_;
  std::map<std::string, std::string> wanted_;  // a registration's JSON by service id
  std::set<std::string> unsent_;  // service ids
  std::map<std::string, std::string> results_;  // an update's JSON by check id
  io::Event changed_{loop_};
};

// What a Consul agent says of itself. kUnavailable when none answers, kNotFound when another Steppe agent does.
struct ConsulFacts {
  std::string version, datacenter, node_name;
};
io::Task<Result<ConsulFacts>> ask_consul_about_itself(HttpPeer& peer, io::Deadline deadline);

}  // namespace steppe::providers
