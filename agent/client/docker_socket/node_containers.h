#pragma once

#include <functional>
#include <memory>

#include "agent/client/docker_socket/container_list.h"
#include "agent/client/docker_socket/documents.h"
#include "drivers/api/container_options.h"
#include "init/io/wait.h"

namespace steppe::client {
class TaskRunner;
}

namespace steppe::client::docker {

// What all Docker sockets of a node read from. The containers' hooks keep it up to date. Loop thread only.
class NodeContainers {
 public:
  struct Settings {
    drivers::ContainerOptions docker, podman;
    std::string alloc_dir;
    std::function<TaskRunner*(const std::string& alloc_id, const std::string& task)> find_task;  // null: it is gone
    std::function<bool()> recovering;  // whether the agent is still taking over tasks from the one before it
  };

  NodeContainers(io::Loop& loop, Settings settings) : loop_(loop), settings_(std::move(settings)), changed_(loop) {}

  const Settings& settings() const { return settings_; }
  const ContainerList& list();
  void put(Container container);
  io::Task<Result<>> await_change(io::Deadline deadline) { return changed_.wait(std::move(deadline)); }

  // Counts the containers that run and are about to be put().
  void expect() { ++expected_; }
  void arrived() { --expected_; }
  // After an agent's start, a partial list would make a proxy drop routes. Waits at most 10 s for the whole one.
  io::Task<void> await_recovery(std::stop_token stop);

  io::Task<Sample> sample(ContainerRef container);  // all zero for one that does not run

 private:
  void expire();

  io::Loop& loop_;
  const Settings settings_;
  ContainerList list_;
  io::Event changed_;  // pulsed
  size_t expected_ = 0;
};

}  // namespace steppe::client::docker
