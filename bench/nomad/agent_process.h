#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

namespace steppe::bench {

enum class Make : uint8_t { kSteppe, kNomad };

// One agent as a process of its own, on free ports of 127.0.0.1. It asks nobody else: no cloud, Consul or Docker.
class AgentProcess {
 public:
  // A client of `server`, or a server where that is null. Its state is in `directory`, its configuration and log are
  // beside that.
  AgentProcess(Make make, const std::string& program, const std::string& directory, const AgentProcess* server);
  AgentProcess(const AgentProcess&) = delete;
  ~AgentProcess();  // SIGKILL, and reaped

  uint16_t port() const { return port_; }  // HTTP; RPC and gossip follow it
  double worked_ms() const;                // processor time
  // A line of /proc/PID/smaps_rollup: "Pss:", "Anonymous:".
  double memory_kib(const std::string& line) const;
  // Returns once it has all but stopped working.
  void wait_until_quiet() const;

 private:
  uint16_t port_;
  pid_t pid_ = 0;
};

}  // namespace steppe::bench
