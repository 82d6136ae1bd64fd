#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/services/catalog/dns/control.h"
#include "agent/services/catalog/node_copy.h"
#include "init/sys/kernel/process.h"

namespace steppe::client {

// Makes the DNS process that listens in `directory` end, by removing its socket. Blocks.
Result<> end_dns_process(const std::string& directory);
// Returns that process, if it runs and this one may look at its descriptors. Blocks.
std::optional<kernel::Process> find_dns_process(const std::string& directory);

// Keeps the node's DNS process running and up to date. Both hold the sockets, so either can end without closing them.
//
//   none runs           one is started at the first query, or when an allocation runs
//   an earlier agent's  keeps its table, which may be newer than the copy on disk, and gets this node's changes. Once
//                       the servers have answered, a process of this release takes over
//   it ends or hangs    another is started; queries wait in the sockets meanwhile
//
// Loop thread only.
class DnsProcess {
 public:
  // `loop`, `rng` and `copy` outlive it. The process listens for agents in `directory`.
  DnsProcess(io::Loop& loop, Rng& rng, log::Logger logger, catalog::NodeCopy& copy, std::string directory)
      : loop_(loop), rng_(rng), logger_(std::move(logger)), copy_(copy), directory_(std::move(directory)) {}

  // One of these comes first: takes over the process and the ports that an earlier agent has left, or has it end.
  io::Task<void> adopt();
  io::Task<void> dismiss();
  bool adopted() const { return link_ && !link_->process.valid(); }

  // run() passes these changes on.
  Result<> open(const dns::Place& place);
  // Returns a listening TCP socket for the caller to serve, which stays open when the agent ends.
  Result<kernel::Fd> hold(const dns::Place& place);
  void close(const dns::Place& place);
  void configure(dns::Settings settings);
  void catalog_changed(const catalog::NodeCopy::Change& change);
  void set_own_tasks(std::vector<dns::Record> records);  // see kOwnTasksSet
  const std::map<dns::Place, dns::Port>& ports() const { return ports_; }

  // Returns when run() has tried to pass on all changes so far.
  io::Task<void> flush();
  bool failing() const { return failing_; }  // no process could be started
  // Why no process starts, or why they keep ending; otherwise empty. `fault_changed` hears of each change.
  const std::string& fault() const { return fault_; }
  std::function<void()> fault_changed;

  // When it is stopped, it passes on the last changes and leaves the process to itself.
  io::Task<void> run(std::stop_token stop);

 private:
  // A process, and what it has been told.
  struct Link {
    dns::Control control;
    kernel::Process process = {};  // invalid for an earlier agent's
    std::set<dns::Place> ports = {};
    std::optional<dns::Settings> settings = {};
    bool has_table = false;
    bool has_own_tasks = false;
    std::set<std::string> changed_sets = {};
  };

  io::Task<Result<>> update();
  io::Task<Result<>> start_process();
  io::Task<Result<>> send_changes();
  io::Task<std::string> drop_link();
  void note_failure(const std::string& reason);
  void note_success();
  io::Task<void> await_change(std::stop_token stop);
  std::string take_table_changes();
  void note_change();

  io::Loop& loop_;
  Rng& rng_;
  log::Logger logger_;
  catalog::NodeCopy& copy_;
  const std::string directory_;
  std::map<dns::Place, dns::Port> ports_;
  std::vector<dns::Port> closed_;  // the loop may still watch them
  dns::Settings settings_;
  std::vector<dns::Record> own_tasks_;
  std::unique_ptr<Link> link_;
  bool queried_ = false, failing_ = false, upgrade_tried_ = false;
  std::string fault_;
  int failures_ = 0;  // in a row, without a calm minute between them
  MonoTime last_failure_;
  uint64_t changes_ = 0, passed_on_ = 0;
  io::Event changed_{loop_}, updated_{loop_};
};

}  // namespace steppe::client
