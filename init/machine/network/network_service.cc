#include "init/machine/network/network_service.h"

#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <format>

#include "init/base/text.h"
#include "init/io/wait.h"
#include "init/machine/network/address_check.h"
#include "init/machine/network/dhcp_config.h"
#include "init/machine/network/program_output.h"
#include "init/sys/kernel/descriptor_io.h"

namespace steppe::network {
namespace {

using namespace std::chrono_literals;

constexpr Duration kLookAgain = 60s;       // without news of the kernel's
constexpr Duration kFirstPause = 1s;       // before dhcpcd is started again that ended by itself; doubles up to kLookAgain
constexpr Duration kSettle = 50ms;         // news come in bursts
constexpr Duration kLookAtWish = 1s;       // the agent's, for an uplink
constexpr Duration kLeasesLimit = 10s;     // for one `dhcpcd -U`
constexpr Duration kEndLimit = 5s;         // for dhcpcd to end
constexpr Duration kOtherAddress = 60s;    // for a server to offer one that nobody has
constexpr int kMaxRounds = 8;              // actions on actions before the kernel is left to settle

bool is_link_local(const kernel::IpAddress& ip) {
  return ip.size == 16 ? ip.bytes[0] == 0xfe && (ip.bytes[1] & 0xc0) == 0x80 : ip.bytes[0] == 169 && ip.bytes[1] == 254;
}

template <class... Each>
struct Cases : Each... {
  using Each::operator()...;
};

Result<> carry_out(kernel::RouteSocket& kernel, const Action& action) {
  return std::visit(Cases{[&](const MakeBond& a) { return kernel.add_bond(a.name, a.mode, a.hash, a.timing); },
                          [&](const SetPrimary& a) { return kernel.set_bond_primary(a.bond, a.member); },
                          [&](const MakeBridge& a) { return kernel.add_bridge(a.name, a.address); },
                          [&](const Rename& a) { return kernel.set_name(a.link, a.name); },
                          [&](const MakeVlan& a) { return kernel.add_vlan(a.name, a.parent, a.id); },
                          [&](const SetUp& a) { return kernel.set_up(a.link, a.up); },
                          [&](const SetMaster& a) { return kernel.set_master(a.link, a.master); },
                          [&](const SetMtu& a) { return kernel.set_mtu(a.link, a.mtu); },
                          [&](const AddAddress& a) { return kernel.add_address(a.link, a.prefix); },
                          [&](const AddRoute& a) { return kernel.add_route(a.route); },
                          [&](const RemoveAddress& a) { return kernel.remove_address(a.link, a.prefix); },
                          [&](const RemoveRoute& a) { return kernel.remove_route(a.route); },
                          [&](const RemoveLink& a) { return kernel.remove_link(a.link); }},
                    action);
}

// Returns the link of the default route, that of IPv6 first. Without one, it is the first link that has a carrier.
std::string default_link(const Observed& observed) {
  for (const int size : {16, 4}) {
    for (const kernel::Route& route : observed.routes) {
      const auto link = std::ranges::find(observed.links, route.link, &kernel::NetworkLink::index);
      if (route.destination.length == 0 && route.destination.address.size == size && link != observed.links.end()) return link->name;
    }
  }

  const auto link = std::ranges::find_if(observed.links, [](const auto& one) { return one.carrier && !one.loopback && one.master == 0; });
  return link == observed.links.end() ? "" : link->name;
}

// The bridges, pairs and tunnels of tasks are not the machine's network.
Observed without_task_links(const Settings& settings, Observed observed) {
  std::erase_if(observed.links, [&](const kernel::NetworkLink& link) {
    return !link.kind.empty() && link.kind != settings.device_kind && !std::ranges::contains(settings.links, link.name, &LinkSettings::name);
  });
  return observed;
}

}  // namespace

bool Status::online() const {
  return std::ranges::any_of(links, [](const Link& link) { return !link.addresses.empty(); });
}

Status status_of(const Observed& observed) {
  Status out;
  for (const kernel::NetworkLink& link : observed.links) {
    if (link.loopback) continue;
    Status::Link seen{link.name, link.carrier, {}};
    const auto master = std::ranges::find(observed.links, link.master, &kernel::NetworkLink::index);
    if (master != observed.links.end() && (master->kind == "bond" || master->kind == "bridge")) seen.bond = master->name;
    for (const kernel::LinkAddress& have : observed.addresses) {
      if (have.link == link.index && !have.tentative && !is_link_local(have.prefix.address)) seen.addresses.push_back(have.prefix.text());
    }
    out.links.push_back(std::move(seen));
  }
  for (const kernel::Route& route : observed.routes) {
    if (route.destination.length != 0 || route.gateway.size == 0) continue;
    if (std::ranges::find(out.gateways, route.gateway.text()) == out.gateways.end()) out.gateways.push_back(route.gateway.text());
  }
  return out;
}

std::vector<Lease> leases_in_force(std::vector<Lease> now, const std::vector<Lease>& before, const std::vector<std::string>& links, const Observed& observed) {
  for (const Lease& lease : before) {
    const auto link = std::ranges::find(observed.links, lease.link, &kernel::NetworkLink::name);
    if (link == observed.links.end() || !std::ranges::contains(links, lease.link)) continue;
    const bool named = std::ranges::any_of(now, [&](const Lease& one) { return one.link == lease.link && one.protocol == lease.protocol; });
    const bool held = std::ranges::any_of(observed.addresses, [&](const kernel::LinkAddress& have) {
      return have.link == link->index && std::ranges::contains(lease.addresses, have.prefix.address);
    });
    if (!named && held) now.push_back(lease);
  }
  return now;
}

NetworkService::NetworkService(io::Loop& loop, io::Processes& processes, const kernel::Beneath& run, std::string run_path, Options options,
                               log::Logger logger)
    : loop_(loop), processes_(processes), run_(run), run_path_(std::move(run_path)), options_(std::move(options)), logger_(std::move(logger)),
      scope_(loop), news_(loop), dhcp_gone_(loop) {}

Result<Observed> NetworkService::observe() {
  Observed out;
  STEPPE_TRY(out.links, kernel_->links());
  STEPPE_TRY(out.addresses, kernel_->addresses());
  STEPPE_TRY(out.routes, kernel_->routes());
  return out;
}

// True when something was done. What the kernel refuses is no reason to leave the rest undone.
bool NetworkService::act(const std::vector<Action>& actions) {
  bool done = false;
  std::vector<std::string> complaints;
  for (const Action& action : actions) {
    Result<> result = carry_out(*kernel_, action);
    if (result.ok()) {
      done = true;
      continue;
    }
    complaints.push_back(result.error().message());
    if (std::ranges::find(complaints_, complaints.back()) == complaints_.end()) logger_.warn("network", {{"error", result.error()}});
  }
  complaints_ = std::move(complaints);
  return done;
}

io::Task<void> NetworkService::watch_dhcp() {
  Result<io::ExitStatus> ended = co_await dhcp_->wait({});
  if (ended.ok()) logger_.info("dhcpcd ended", {{"code", ended->code}, {"signal", ended->signal}});
  dhcp_gone_.set();
  news_.set();
}

io::Task<void> NetworkService::end_dhcp() {
  if (!dhcp_) co_return;
  (void)dhcp_->signal(SIGTERM);
  if (Result<> gone = co_await dhcp_gone_.wait(io::Deadline::in(loop_, kEndLimit)); !gone.ok()) {
    logger_.warn("dhcpcd does not end and is killed");
    (void)dhcp_->signal(SIGKILL);
    (void)co_await dhcp_gone_.wait();
  }
  dhcp_.reset();
}

io::Task<Result<>> NetworkService::serve_dhcp(const std::vector<std::string>& links) {
  if (dhcp_ && dhcp_gone_.is_set()) {  // by itself
    dhcp_.reset();
    dhcp_pause_ = std::clamp<Duration>(dhcp_pause_ * 2, kFirstPause, kLookAgain);
    dhcp_not_before_ = loop_.now() + dhcp_pause_;
  }
  std::string config = dhcp_config(links, options_.host_name, looking_ == Looking::kFirst ? Probing::kYes : Probing::kNo) + without_announced_mtu(too_small_);
  const bool same = config == dhcp_config_;
  if (same && (dhcp_ || links.empty() || loop_.now() < dhcp_not_before_)) co_return Result<>();
  co_await end_dhcp();
  STEPPE_CO_TRY_VOID(run_.write("dhcpcd.conf", as_bytes(config), 0644));
  dhcp_config_ = std::move(config);
  if (links.empty()) co_return Result<>();
  logger_.info("asking for addresses", {{"links", join(links, " ")}});
  io::SpawnOptions options;
  options.program = options_.dhcp_program;
  options.arguments = {"-B", "-q", "-f", run_path_ + "/dhcpcd.conf"};
  for (int number : {1, 2}) options.descriptors.emplace_back(2, number);
  STEPPE_CO_TRY(dhcp_, processes_.spawn(options));
  dhcp_gone_.reset();
  scope_.spawn(watch_dhcp());
  co_return Result<>();
}

io::Task<void> NetworkService::refresh_leases(const Observed& observed, const std::vector<std::string>& links, std::stop_token stop) {
  std::vector<Lease> now;
  if (dhcp_) {
    // It fails while dhcpcd is still starting ("dhcpcd is not running"): the next news ask again.
    std::vector<std::string> words{"-f", run_path_ + "/dhcpcd.conf", "-U"};
    Result<ProgramOutput> output = co_await output_of(loop_, processes_, options_.dhcp_program, std::move(words), io::Deadline::in(loop_, kLeasesLimit, stop));
    auto read = output.ok() && output->status.ok() ? read_leases(output->text) : Result<std::vector<Lease>>(std::vector<Lease>());
    if (read.ok()) now = std::move(*read);
  }
  options_.leases = leases_in_force(std::move(now), options_.leases, links, observed);
  if (options_.leased) options_.leased(options_.leases);
  // The name servers of a dead uplink would delay each lookup.
  std::vector<Lease> leases = options_.leases;
  std::ranges::stable_partition(leases, [&](const Lease& lease) { return lease.link == uplink_in_use_; });
  std::string text = resolv_conf(settings_, leases, uplink_in_use_.empty() ? default_link(observed) : uplink_in_use_);
  if (text == resolv_) co_return;
  Result<> written = run_.make_directories(kResolvDirectory, 0755);
  if (written.ok()) written = run_.write(std::format("{}/resolv.conf", kResolvDirectory), as_bytes(text), 0644);
  if (written.ok()) resolv_ = std::move(text);
  else logger_.warn("resolv.conf is not written", {{"error", written.error()}});
}

void NetworkService::check_addresses(const Observed& observed) {
  std::vector<kernel::IpAddress> leased;
  for (const kernel::LinkAddress& have : observed.addresses) {
    const kernel::IpAddress& ip = have.prefix.address;
    const auto gave = [&](const Lease& lease) { return std::ranges::contains(lease.addresses, ip); };
    if (ip.size != 4 || std::ranges::none_of(options_.leases, gave)) continue;
    leased.push_back(ip);
    if (looking_ == Looking::kAfterwards && !std::ranges::contains(checked_, ip)) scope_.spawn(check_address(observed, have));
    if (looking_ == Looking::kFirst && contested_ && contested_->link == have.link) contested_.reset();
  }
  checked_ = std::move(leased);
  if (looking_ != Looking::kFirst || !contested_ || loop_.now() < patient_until_) return;
  logger_.error("DHCP gives no address that is free: taking the one that it offers");
  looking_ = Looking::kNoMore;
  contested_.reset();
  news_.set();
}

io::Task<void> NetworkService::check_address(Observed observed, kernel::LinkAddress address) {
  const Result<std::string> holder = co_await other_holder(loop_, std::move(observed), address, scope_.token());
  if (!holder.ok() || holder->empty() || looking_ != Looking::kAfterwards) co_return;
  logger_.warn("another machine has the address that DHCP gave: asking for another", {{"address", address.prefix.text()}, {"card", *holder}});
  contested_ = address;
  news_.set();
}

// dhcpcd does not look at an address that its link has already.
io::Task<void> NetworkService::give_up_contested() {
  if (!contested_ || looking_ != Looking::kAfterwards) co_return;
  looking_ = Looking::kFirst;
  patient_until_ = loop_.now() + kOtherAddress;
  co_await end_dhcp();
  act({RemoveAddress{contested_->link, contested_->prefix}});
}

// The kernel's reports are not read for what they say: any of them means "look again".
io::Task<void> NetworkService::read_news() {
  std::byte buffer[8192];
  for (;;) {
    Result<> ready = co_await io::wait_ready(loop_, reports_.get(), io::Readiness::kReadable, io::Deadline{.stop = scope_.token()});
    if (!ready.ok()) co_return;
    if (!(co_await io::sleep_for(loop_, kSettle, scope_.token())).ok()) co_return;
    // Until nothing is left; that some were lost (ENOBUFS) is one more reason to look.
    for (Result<size_t> n = size_t{1}; n.ok() || n.error().sys_errno() == ENOBUFS;) n = kernel::read_now(reports_.get(), ByteSpan(buffer));
    news_.set();
  }
}

// kUplinksFile is written last, so its readers find the routes in place. It also tells that earlier settings had uplinks.
void NetworkService::steer(const Observed& observed) {
  const std::string before = run_.read(kUplinksFile, Bytes::kib(4)).value_or("");
  if (settings_.uplinks.empty() && before.empty()) return;

  const std::vector<UplinkState> uplinks = uplink_states(settings_, observed, wanted_uplink_);
  const auto apply = [&]() -> Result<> {
    STEPPE_TRY(const std::vector<kernel::Route> present, kernel_->routes(kUplinkTable));
    for (const Action& action : uplink_actions(uplinks, observed, present)) STEPPE_TRY_VOID(carry_out(*kernel_, action));
    for (const kernel::RoutingRule& rule : kUplinkRules)
      STEPPE_TRY_VOID(uplinks.empty() ? kernel_->remove_rule(rule) : kernel_->add_rule(rule));

    const std::string text = write_uplinks(uplinks);
    return text == before ? Result<>() : run_.write(kUplinksFile, as_bytes(text), 0644);
  };
  if (const Result<> applied = apply(); !applied.ok()) {
    logger_.warn("the uplink is not changed", {{"error", applied.error()}});
    complaints_.push_back(applied.error().message());
    return;
  }

  const std::string used = uplink_in_use(uplinks).name;
  if (std::exchange(uplink_in_use_, used) != used) logger_.info("uplink in use", {{"name", used.empty() ? "none" : used}});
}

io::Task<void> NetworkService::watch_wanted_uplink() {
  while ((co_await io::sleep_for(loop_, kLookAtWish, scope_.token())).ok()) {
    const std::string wanted = run_.read(kWantedUplinkFile, Bytes(64)).value_or("");
    if (std::exchange(wanted_uplink_, wanted) != wanted) news_.set();
  }
}

io::Task<Result<>> NetworkService::run(Settings settings, std::stop_token stop) {
  settings_ = std::move(settings);
  STEPPE_CO_TRY(kernel::RouteSocket socket, kernel::RouteSocket::open());
  kernel_.emplace(std::move(socket));
  STEPPE_CO_TRY(reports_, kernel::watch_network());  // before the first look: nothing falls between
  scope_.spawn(read_news());
  wanted_uplink_ = run_.read(kWantedUplinkFile, Bytes(64)).value_or("");
  if (settings_.uplinks.size() > 1) scope_.spawn(watch_wanted_uplink());
  Result<> result;
  for (const Lease& lease : options_.leases) checked_.insert(checked_.end(), lease.addresses.begin(), lease.addresses.end());
  if (const Result<Observed> found = observe(); found.ok()) {
    act(leftovers(options_.before, settings_, *found));
    act(given_up_leases(options_.leases, dhcp_links(settings_, *found), *found));
  }
  while (!stop.stop_requested()) {
    news_.reset();
    co_await give_up_contested();
    Result<Observed> observed = observe();
    for (int round = 0; observed.ok() && round < kMaxRounds && act(next_actions(settings_, *observed)); ++round) observed = observe();
    if (!observed.ok()) {
      result = std::move(observed).error();
      break;
    }
    for (const std::string& link : links_below_their_mtu(*observed)) {
      if (too_small_.insert(link).second) logger_.warn("a network card does not take the MTU that DHCP announces, and keeps its own", {{"link", link}});
    }
    steer(*observed);
    const std::vector<std::string> refused = complaints_;
    const std::vector<std::string> links = dhcp_links(settings_, *observed);
    if (Result<> kept = links.empty() || dhcp_ ? Result<>() : keep_client_duid(kDhcpState, client_duid(settings_, *observed, options_.own_card ? options_.own_card() : "")); !kept.ok()) {
      logger_.warn("DHCPv6 will not know this machine again", {{"error", kept.error()}});
    }
    if (Result<> served = co_await serve_dhcp(links); !served.ok()) logger_.error("DHCP is not asked", {{"error", served.error()}});
    co_await refresh_leases(*observed, links, stop);
    check_addresses(*observed);
    Status now = status_of(without_task_links(settings_, *observed));
    now.refused = refused;
    if (now != status_) {
      status_ = std::move(now);
      if (options_.changed) options_.changed(status_);
    }
    MonoTime again = loop_.now() + kLookAgain;
    if (!dhcp_ && !dhcp_config_.empty()) again = std::min(again, dhcp_not_before_);
    if (contested_ && looking_ == Looking::kFirst) again = std::min(again, patient_until_);
    (void)co_await news_.wait({again, stop});
  }
  co_await end_dhcp();
  scope_.request_stop();
  co_await scope_.join();
  co_return result;
}

}  // namespace steppe::network
