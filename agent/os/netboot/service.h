#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"
#include "init/io/links.h"

namespace steppe::netboot {

// All that a server does for machines that start over the network. It follows the cluster's settings: without any it
// has no port open. Loop thread only.
//
//   construct -> add_methods() -> the replica starts -> start() -> request_stop() -> the replica stops -> join()
class Service {
 public:
  struct Options {
    std::string images;  // the directory of rollout::Service
    std::string bind = "0.0.0.0";  // of HTTP
    std::vector<std::string> host_names;
    size_t server_target = 3;
    bool certificates = false;  // agents know each other by them
    std::function<bool()> serves = [] { return true; };  // false: it works for others, and its state is not theirs
  };
  // What is handed in by reference outlives the service. `cluster` brings calls to the leader.
  Service(server::Core& core, endpoint::Caller& cluster, io::Network& network, std::unique_ptr<io::Links> links,
          Options options);
  ~Service();

  void add_methods(endpoint::Dispatcher& dispatcher);
  void start();
  void request_stop();
  io::Task<void> join();

 private:
  class Ports;
  std::unique_ptr<Ports> ports_;
};

}  // namespace steppe::netboot
