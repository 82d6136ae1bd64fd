#pragma once

#include <memory>
#include <string>

#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/server/membership/replica.h"

namespace steppe::client {
class ArtifactFetcher;
}

namespace steppe::rollout {

class Conductor;

// Starts rollouts by itself, from another room.
class Driver {
 public:
  virtual ~Driver() = default;
  virtual void add_methods(endpoint::Dispatcher& dispatcher) = 0;
  virtual io::Task<void> run(std::stop_token stop) = 0;
};
using MakeDriver = std::unique_ptr<Driver> (*)(server::Core& core, Conductor& conductor);

// All that a server does for images and rollouts. Loop thread only.
//
//   construct -> add_methods() -> the replica starts -> start() -> request_stop() -> the replica stops -> join()
class Service {
 public:
  // `directory`: for the images' files; made when the first one comes. What is handed in outlives the service.
  Service(server::Replica& replica, endpoint::Reach& reach, std::string directory, MakeDriver make_driver);
  ~Service();

  void add_methods(endpoint::Dispatcher& dispatcher);
  // Without it, a channel can only be imported. `scratch`: a directory, made when it is needed.
  void download_with(std::unique_ptr<client::ArtifactFetcher> fetcher, std::string scratch);
  Conductor& conductor();
  void start();
  void request_stop();
  // What it has proposed ends with the replica at the latest.
  io::Task<void> join();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace steppe::rollout
