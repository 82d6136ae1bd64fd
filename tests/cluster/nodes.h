#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/client/link/endpoint_link.h"
#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/endpoint/router.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/membership/routes.h"
#include "init/io/scope.h"
#include "tests/cluster/mutants.h"
#include "tests/cluster/servers.h"

namespace steppe::client {
class Client;
}

namespace steppe::cluster {

// What runs on the machines in truth, whatever servers and clients believe.
class Ground {
 public:
  struct Process {
    std::string node;
    std::string job;
    std::vector<int64_t> ports;
  };
  void begins(const std::string& alloc, Process process);
  void ends(const std::string& alloc);
  // The client has written down, or told, that the alloc is over.
  void is_over(const std::string& alloc) { over_.insert(alloc); }
  // The client ends what no server lists any more.
  void forgotten(const std::string& alloc);

  const std::map<std::string, Process>& running() const { return running_; }
  const std::string& violation() const { return violation_; }
  uint64_t begun() const { return begun_; }
  // Whether the servers have given the alloc up as lost: its ports are others' then, though its tasks may still run.
  std::function<bool(const std::string& alloc)> given_up;
  // Whether the servers want it to run.
  std::function<bool(const std::string& alloc)> wanted;

 private:
  std::map<std::string, Process> running_;  // by alloc; a sidecar by "ALLOC/sidecar"
  std::set<std::string> over_;
  std::string violation_;
  uint64_t begun_ = 0;
};

class Ledger;
class SimDevice;
class WholeClient;

// A machine with the product's client on it (whole_client.h). For bugs that are planted inside a client, a model of one
// runs instead. Both reach the servers by Pool, Router and EndpointLink. Tasks outlive the program, not the machine's power.
class SimNode {
 public:
  SimNode(sim::SimLoop& loop, Rng& rng, sim::SimNetwork& network, Ground& ground, std::string ip, Mutant mutant);
  ~SimNode();

  struct Program;
  void boot(const std::vector<std::string>& servers, bool trace);
  void end(End how);
  bool up() const { return program_ != nullptr; }
  std::shared_ptr<Program> program() const { return program_; }
  const std::string& ip() const { return ip_; }
  const std::string& node_id() const { return id_; }
  const std::string& node_secret() const { return secret_; }
  client::Client* client();  // null: the model, or no program runs
  sim::MachineLoop& loop() { return own_loop_; }
  MonoTime last_beat() const;  // the last heartbeat that a server answered was sent then
  WholeClient* whole_client() { return whole_.get(); }
  Mutant mutant() const { return mutant_; }
  // Gives the machine volumes and containers, and lets its tasks write. It comes before the first boot.
  void keep_records_in(Ledger& ledger);
  bool tasks_fail = true;
  bool edge = false;  // counts from the next boot
  bool is_machine = false;  // It registers as a machine does.
  bool has_services = false;  // and Connect
  SimDevice* device = nullptr;  // outlives the machine

 private:
  using Held = std::shared_ptr<Program>;
  // On disk.
  struct Kept {
    std::shared_ptr<const schema::Allocation> alloc;  // as the servers last had it
    std::string status = "pending";
    bool healthy = false;
    int64_t started = 0, finished = 0;
    bool wanted() const { return alloc->desired_status() == "run"; }
    bool over() const { return status == "complete" || status == "failed"; }
  };

  io::Task<void> serve_registration(Held held);
  io::Task<Result<>> register_and_report(Held held);
  io::Task<void> watch_allocs(Held held);
  io::Task<Result<>> fetch(Held held, std::map<std::string, uint64_t> changed);
  io::Task<void> send_updates(Held held);
  io::Task<Result<>> flush(Held held);
  io::Task<void> run_alloc(Held held, std::string id);
  io::Task<void> watch_health(Held held, std::string id);
  io::Task<void> stop_alloc(Held held, std::string id);
  io::Task<void> bury(Held held);
  void restore(const Held& held);
  void add(const Held& held, std::shared_ptr<const schema::Allocation> alloc);
  void begin_process(const std::string& id);
  void process_ended(const std::string& id, uint64_t run, bool failed);
  void mark(const std::string& id);
  std::unique_ptr<schema::Allocation> report(const std::string& id) const;
  std::shared_ptr<const schema::Node> node() const;
  Duration backoff(int failures);

  sim::SimLoop& loop_;
  sim::MachineLoop own_loop_;
  Rng& rng_;
  sim::SimNetwork& network_;
  Ground& ground_;
  std::string ip_;
  Mutant mutant_;
  std::string id_, secret_;
  std::map<std::string, Kept> kept_;
  std::map<std::string, uint64_t> processes_;  // alloc to the run of it
  std::map<std::string, bool> exits_;  // that no client has seen yet: whether it failed
  uint64_t runs_ = 0;
  const std::shared_ptr<int> here_ = std::make_shared<int>();  // for timers that may outlive the machine
  MonoTime last_beat_{};
  std::shared_ptr<Program> program_;
  std::unique_ptr<WholeClient> whole_;  // null: the model
  size_t dying_ = 0;
};

struct SimNode::Program {
  explicit Program(io::Loop& loop) : loop(loop), scope(loop), dirty_event(loop), registered(loop) {}

  io::Loop& loop;
  std::unique_ptr<io::Network> network;
  std::unique_ptr<endpoint::Resolver> resolver;
  std::unique_ptr<endpoint::Dispatcher> dispatcher;
  server::Routes ways{[] { return std::string(); }};
  std::unique_ptr<endpoint::Reach> reach;  // before the ways, when a test put something there
  std::unique_ptr<endpoint::Router> router;
  std::unique_ptr<connections::Pool> conn_pool;
  std::unique_ptr<endpoint::Caller> asks;  // before the router, when a test put something there
  std::unique_ptr<client::EndpointLink> link;
  io::Scope scope;
  io::Event dirty_event, registered;
  std::set<std::string> dirty;
  std::map<std::string, uint64_t> seen;  // allocs as they were fetched
  Duration ttl{};
  bool over = false;
  std::shared_ptr<void> client_parts;  // that the dispatcher calls
};

}  // namespace steppe::cluster
