#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "init/base/log.h"
#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/io/scope.h"
#include "init/io/task.h"
#include "init/io/wait.h"
#include "init/machine/network/lease.h"
#include "init/machine/network/network_plan.h"
#include "init/machine/network/settings.h"
#include "init/machine/network/uplink_routes.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::network {

// A directory with resolv.conf, hosts and the machine's name, so that it can be shown to tasks: a file that is replaced could not be.
inline constexpr std::string_view kResolvDirectory = "resolv.conf.d";

// What there is to see of a machine's network.
struct Status {
  struct Link {
    std::string name;
    bool carrier = false;
    std::vector<std::string> addresses;  // "10.0.0.7/24", without link-local ones
    std::string bond = {};               // or bridge, that it is a member of
    bool operator==(const Link&) const = default;
  };
  std::vector<Link> links;         // without loopback
  std::vector<std::string> gateways;
  std::vector<std::string> refused = {};  // what the kernel does not do, such as a route, each with its reason
  bool online() const;             // some link has an address
  bool operator==(const Status&) const = default;
};
Status status_of(const Observed& observed);

// The leases in force: what dhcpcd says now, and of those before what it does not name while one of `links`, which are asked for, has an
// address by it. One that was just started knows nothing yet, and addresses outlive it. Pure.
std::vector<Lease> leases_in_force(std::vector<Lease> now, const std::vector<Lease>& before, const std::vector<std::string>& links, const Observed& observed);

// Brings the machine's network to what is wanted and keeps it there: acts on what the kernel reports (a device that appears,
// an address that goes), runs dhcpcd as its child, and writes resolv.conf. A link that cannot be set up is named in the log
// once and tried again when something changes, at the latest after a minute; the others go on.
//
// An IPv4 address by DHCP is taken at once, and then looked at (address_check.h): to look first would add seconds to every start.
// One that another machine has is given up, and from then on dhcpcd looks first. Where that leaves the link without an address for
// a minute, what the server offers is taken all the same.
//
// Runs in the network namespace of its thread. Needs CAP_NET_ADMIN. Loop thread only.
class NetworkService {
 public:
  struct Options {
    std::string dhcp_program = "/usr/sbin/dhcpcd";
    std::string host_name;
    Settings before;  // in force until now: what only these have or make is taken away
    std::vector<Lease> leases;  // in force until now
    std::function<void(const Status&)> changed;  // called when the status differs from the one before
    std::function<void(const std::vector<Lease>&)> leased;  // those in force, after each look; may be the same as before
    std::function<std::string()> own_card;  // the address that identifies the machine; "" if none is known
  };
  // `run` is a directory for resolv.conf, in kResolvDirectory, and dhcpcd.conf; `run_path` is its path for the child.
  NetworkService(io::Loop& loop, io::Processes& processes, const kernel::Beneath& run, std::string run_path, Options options, log::Logger logger);

  // Until `stop`; then dhcpcd is ended, and addresses stay. Errors: when the kernel cannot be asked at all.
  io::Task<Result<>> run(Settings settings, std::stop_token stop);

 private:
  Result<Observed> observe();
  bool act(const std::vector<Action>& actions);
  io::Task<Result<>> serve_dhcp(const std::vector<std::string>& links);
  io::Task<void> watch_dhcp();
  io::Task<void> end_dhcp();
  void check_addresses(const Observed& observed);
  io::Task<void> check_address(Observed observed, kernel::LinkAddress address);
  io::Task<void> give_up_contested();
  io::Task<void> read_news();
  void steer(const Observed& observed);
  io::Task<void> watch_wanted_uplink();
  io::Task<void> refresh_leases(const Observed& observed, const std::vector<std::string>& links, std::stop_token stop);

  io::Loop& loop_;
  io::Processes& processes_;
  const kernel::Beneath& run_;
  std::string run_path_;
  Options options_;
  log::Logger logger_;
  Settings settings_;
  std::optional<kernel::RouteSocket> kernel_;
  kernel::Fd reports_;
  io::Scope scope_;
  io::Event news_, dhcp_gone_;
  std::unique_ptr<io::Child> dhcp_;
  MonoTime dhcp_not_before_;     // one that keeps ending is not started at once again
  Duration dhcp_pause_{};
  enum class Looking : uint8_t { kAfterwards, kFirst, kNoMore } looking_ = Looking::kAfterwards;
  std::vector<kernel::IpAddress> checked_;        // of the leases in force
  std::optional<kernel::LinkAddress> contested_;  // until its link has another address
  MonoTime patient_until_;                        // with that
  std::string dhcp_config_, resolv_;
  std::set<std::string> too_small_;  // links, for the MTU of their leases
  std::vector<std::string> complaints_;  // of the last round, so that each is said once
  Status status_;
  std::string wanted_uplink_, uplink_in_use_;
};

}  // namespace steppe::network
