#pragma once

#include <filesystem>
#include <memory>

#include "agent/client/client.h"
#include "tests/cluster/sim_tasks.h"

namespace steppe::cluster {

// The product's client on a simulated machine. Its store and its allocs' directories are real files in a temporary folder,
// which the simulated pool works on in the order of the seed; it mounts nothing and starts no process. A program that ends
// leaves the next one its files as they were in that instant. That a power cut may take the last of them is not simulated.
class WholeClient {
 public:
  // All outlive it.
  WholeClient(SimNode& machine, Rng& rng, Ground& ground, const client::NodeIdentity& identity);
  ~WholeClient();

  void keep_records_in(Ledger& ledger);
  // One program, until `stop`.
  io::Task<void> run(client::ServerLink& servers, endpoint::Caller& caller, const schema::Node& node,
                     log::Logger logger, std::stop_token stop);
  // What is left of that program reaches no file of the next one's, and no task.
  void end(End how);
  client::Client* client() { return client_; }  // null: no program runs
  client::ServiceHost* services() { return services_; }  // null also on a machine without services
  std::string alloc_file(const std::string& path) const;  // empty: there is none
  MonoTime last_beat() const;  // the last heartbeat that a server answered was sent then

 private:
  struct Program;
  void add_services(Program& program, endpoint::Caller& caller, const log::Logger& logger, schema::Node& node);
  void add_volumes(Program& program, endpoint::Caller& caller, const log::Logger& logger, client::ClientConfig& config,
                   schema::Node& node);
  io::Task<void> live(std::shared_ptr<Program> program, std::stop_token stop);
  std::filesystem::path folder() const { return base_ / std::to_string(life_); }

  SimNode& machine_;
  Rng& rng_;
  SimTasks tasks_;
  std::filesystem::path base_;
  uint64_t life_ = 0;
  uint64_t boots_ = 0;
  // Data keeps its paths, so such a machine starts a program only when the last one is gone.
  bool has_data_ = false;
  io::Permits data_turn_{machine_.loop(), 1};
  client::Client* client_ = nullptr;
  client::ServiceHost* services_ = nullptr;
  MonoTime last_beat_{};  // of the programs before
};

}  // namespace steppe::cluster
