#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "drivers/api/socket_grant.h"
#include "init/base/clock.h"
#include "init/base/result.h"

namespace steppe::client::docker {

// One task of one allocation. It keeps its id across restarts, as a container with a restart policy does.
struct Container {
  struct Port {
    std::string host_ip;
    uint16_t host = 0, inside = 0;
  };

  std::string id, name;
  std::string space, job_id, alloc_id, task;
  std::string image, image_id;
  std::map<std::string, std::string> labels;

  std::string network;  // "host", "none", "bridge", or the group's
  std::string ipv4, ipv6;
  std::vector<Port> ports;

  WallTime created, started, finished;
  bool running = false, oom_killed = false;
  int64_t exit_code = 0;
  uint64_t restarts = 0, memory_limit_bytes = 0;

  std::string_view state() const { return running ? "running" : "exited"; }
};
using ContainerRef = std::shared_ptr<const Container>;

struct Event {
  uint64_t serial = 0;
  std::string action;
  WallTime at;
  ContainerRef container;
};

// The task that a socket belongs to, and what the node's configuration lets it read.
class Reader {
 public:
  Reader(std::string space, std::string job_id, const std::vector<drivers::SocketGrant>& grants);

  bool sees(const Container& container) const;
  bool reads_logs(const Container& container) const;

 private:
  std::string space_, job_id_;
  std::vector<drivers::SocketGrant> grants_;  // those that name this job
};

// A node's containers and their recent events. All readers share the one list of events. Pure.
class ContainerList {
 public:
  static constexpr size_t kKeptEvents = 4096, kKeptExited = 256;
  static constexpr Duration kExitedLifetime = std::chrono::minutes(5);

  // Adds or replaces a container, and records the events that lead to its state.
  void put(Container container);
  // Drops exited containers that are too old or too many. Returns their ids.
  std::vector<std::string> expire(WallTime now);

  std::vector<ContainerRef> visible(const Reader& reader) const;  // newest first
  // By id, name or a unique start of the id. kNotFound also for one that the reader may not see.
  Result<ContainerRef> find(const Reader& reader, const std::string& wanted) const;
  ContainerRef by_id(const std::string& id) const;  // null: there is none

  uint64_t first_serial() const { return next_serial_ - events_.size(); }
  uint64_t next_serial() const { return next_serial_; }
  const Event& event(uint64_t serial) const { return events_.at(serial - first_serial()); }

 private:
  void record(std::string action, WallTime at, const ContainerRef& container);

  std::map<std::string, ContainerRef> containers_;
  std::deque<ContainerRef> exited_;  // oldest first
  std::deque<Event> events_;
  uint64_t next_serial_ = 0;
};

}  // namespace steppe::client::docker
