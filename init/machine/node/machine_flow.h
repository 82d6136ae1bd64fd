#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "init/base/log.h"
#include "init/io/child.h"
#include "init/io/epoll_loop.h"
#include "init/io/scope.h"
#include "init/machine/host/host_service.h"
#include "init/machine/network/network_service.h"
#include "init/machine/node/config_judge.h"
#include "init/machine/node/configure.h"
#include "init/machine/node/console_line.h"
#include "init/machine/node/given_up.h"
#include "init/machine/node/machine_console.h"
#include "init/machine/node/parent_lines.h"
#include "init/machine/node/remote_documents.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::node {

// Where a machine's programs and files are.
struct MachinePaths {
  std::string run = "/run/steppe", root = "/", agent = "/usr/bin/steppe", dhcp = "/usr/sbin/dhcpcd";
  std::string device_kind;         // network::Settings::device_kind
  std::string port = "4646";       // of maintenance mode
};

// What `steppe-node machine` does, from the first look at the machine's sources to SIGTERM:
//
//   state        what happens                                   -> state
//   looking      the sources at hand say enough, and what they link to was asked for (kLookLimit at most)   -> configured
//   looking      they do not, or the agent refuses its block and nothing else says enough                  -> waiting
//   looking      they do, but the agent never got ready with the very same before the last reboot          -> waiting
//   waiting      a document came over the API, from a link or from a boot server, and that is enough       -> configured
//   waiting      its own disk has come late (late_disk.h), and that has enough                             -> configured
//   waiting      the agent is tried again with what it had (given_up.h)                                    -> configured
//   waiting      for a quarter of an hour, and the disk that was booted from has not come (kMissingDisk)     -> a reboot
//   configured   the agent's files are there, and PID 1 may start it                                       -> (until SIGTERM)
//
// The network is kept from the start, by what is known of it so far, and the consoles take an address in every state: a configuration may
// have cut the machine off, and whoever stands there has it in hands anyway. While it waits, /usr/bin/steppe maintenance answers on the
// network, links are asked again every minute, and PID 1 starts no agent (X_STEPPE_HOLD=1). A broken source is said, with its place, and
// left out. Loop thread only.
class MachineFlow {
 public:
  MachineFlow(const MachinePaths& paths, io::EpollLoop& loop, io::Processes& processes, const kernel::Beneath& run, log::Logger logger);

  // Until `asked` to stop. An error when the network cannot be served at all.
  io::Task<Result<>> run(std::stop_token asked);
  // A document was applied (SIGHUP). What use() puts in place counts at once, the agent's part from the next start on; a machine that
  // waits for its configuration looks whether this is it.
  void look_again();

 private:
  io::Task<Result<>> keep_network(std::stop_token stop);
  io::Task<void> network_root(std::stop_token stop);
  io::Task<void> be_ready_anyway();
  io::Task<void> tell_lines();
  io::Task<void> serve_maintenance(std::stop_token stop);
  io::Task<void> read_maintenance(int fd, std::stop_token stop);
  io::Task<void> keep_asking(std::stop_token stop);
  io::Task<void> seek_admission(std::stop_token stop);
  io::Task<void> watch_for_disk(std::stop_token stop);
  io::Task<bool> look();
  io::Task<bool> take_arguments(bool complete, std::stop_token stop);
  io::Task<void> ask_links(MonoTime until, std::stop_token stop);
  io::Task<void> ask_link(size_t number, io::Deadline deadline);
  io::Task<bool> agent_takes_it();
  io::Task<void> wait_for_configuration(std::stop_token stop);
  void heed_last_end();
  Result<> renew_agent(const machine::MachineConfig& config);

  Configuration read_all(bool agent_ok);
  void use(const Configuration& found);
  void keep_time_servers();
  void want_network(network::Settings settings);
  void network_changed(const network::Status& status);
  std::string take_typed_address(ConsoleLine line);
  FlowStatus flow_status() const;
  void retry_agent();
  void show_notice(const std::string& line);
  void show_maintenance();
  void say_once(const std::string& fault);
  Result<> write_agent_files(const machine::MachineConfig& config, bool agent_ok);
  void say_ready();
  void name_machine();
  void take_leased_name();
  void reboot(std::string_view why);
  io::Task<bool> hears_network(std::stop_token stop);

  const MachinePaths& paths_;
  io::EpollLoop& loop_;
  io::Processes& processes_;
  const kernel::Beneath& run_;
  log::Logger logger_;
  io::Scope scope_;
  ParentLines parent_;
  io::Event online_, news_, network_over_;
  std::stop_source over_;  // asked from outside, or the network cannot be served
  network::Status status_;
  network::Settings wanted_network_, told_network_;  // with what was typed; as the sources say it
  std::stop_source network_restart_;
  Result<> network_result_;
  std::vector<network::Lease> leases_;
  machine::Time time_;
  machine::BootSettings boot_;
  std::optional<ConsoleLine> typed_;
  std::optional<RemoteDocuments> remote_;
  std::vector<machine::Setting> settings_;  // of kernel arguments and SMBIOS
  std::string link_fault_;
  std::string told_;  // what the sources said, as one text
  std::optional<std::string> applied_;  // of that, the document that was applied over the API
  std::string profile_;  // and the settings from profiles
  machine::MachineConfig agent_started_with_;
  // The same when the agent never got ready with it, and until when it is not tried again.
  struct Failed {
    std::string told, why;
    MonoTime again{};
  };
  std::optional<Failed> failed_;
  std::vector<std::string> faults_;
  std::set<std::string> said_;
  std::vector<std::string> environment_;  // of what fetches documents
  std::string pin_, code_, servers_, host_name_;
  std::optional<std::string> trust_;  // the bundle as it was written
  std::string leased_name_;           // by DHCP, when the agent started
  bool named_ = false;                // by its configuration
  std::optional<host::HostService> host_;  // on a real machine
  std::optional<ConfigJudge> judge_;
  std::optional<MachineConsole> console_;
  bool rescue_ = false;
  bool ready_ = false, waiting_ = false, configured_ = false;
};

}  // namespace steppe::node
