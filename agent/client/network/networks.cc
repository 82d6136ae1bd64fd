#include "agent/client/network/networks.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>
#include <format>

#include "agent/client/network/bridge_probe.h"
#include "agent/client/network/cni.h"
#include "agent/client/network/port_guard.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/posix_child.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/network_namespace.h"
#include "init/sys/netfilter/legacy_iptables.h"

namespace steppe::network {
namespace {

constexpr Duration kRepairPeriod = std::chrono::seconds(4);
// Not every change shows in a fingerprint: the policies of iptables-legacy and the contents of sets do not.
constexpr Duration kRetestBlocked = std::chrono::minutes(1), kRetestOpen = std::chrono::hours(1);
constexpr Duration kFlowDelay = std::chrono::milliseconds(50);  // a burst of starts shares one walk of the flows
constexpr int kLoopbackIndex = 1;

std::string owner_of(const std::string& id) { return id.substr(0, id.find('.')); }

// What the firewall needs of an attachment.
Attachment ports_of(const Attachment& whole) { return {.spec = whole.spec, .ipv4 = whole.ipv4, .ipv6 = whole.ipv6}; }

// Paths of the network namespaces that processes are in, by inode.
Result<std::multimap<uint64_t, std::string>> inhabited_namespaces() {
  STEPPE_TRY(const kernel::Beneath proc, kernel::Beneath::at("/proc"));
  STEPPE_TRY(const auto entries, proc.list("", 5'000'000));
  std::multimap<uint64_t, std::string> out;
  for (const kernel::DirectoryEntry& entry : entries) {
    const std::string path = std::format("/proc/{}/ns/net", entry.name);
    if (struct stat st; parse_uint(entry.name).ok() && ::stat(path.c_str(), &st) == 0) out.emplace(st.st_ino, path);
  }
  return out;
}

kernel::Fd find_namespace(const std::multimap<uint64_t, std::string>& inhabited, const Attachment& attachment) {
  for (auto [at, end] = inhabited.equal_range(attachment.inode); at != end; ++at) {
    auto space = kernel::open_host(at->second, O_RDONLY);
    uint64_t cookie = 0;
    const auto identify = [&] {
      cookie = kernel::network_namespace_cookie().value_or(0);
      return Result<>();
    };
    if (space.ok() && kernel::in_network_namespace(*space, identify).ok() && cookie == attachment.cookie)
      return *std::move(space);
  }
  return {};
}

// As in Docker, any user may bind a low port and ping.
Result<> prepare_inside(Attachment& attachment) {
  STEPPE_TRY(attachment.cookie, kernel::network_namespace_cookie());
  STEPPE_TRY_VOID(kernel::set_sysctl("net/ipv4/ip_unprivileged_port_start", "0"));
  (void)kernel::set_sysctl("net/ipv4/ping_group_range", "0 2147483647");  // a user namespace may lack those groups
  normalize_inherited_forwarding();
  STEPPE_TRY(kernel::RouteSocket inside, kernel::RouteSocket::open());
  return inside.set_up(kLoopbackIndex, true);
}

}  // namespace

Networks::Networks(io::Loop& loop, log::Logger logger, Settings settings)
    : loop_(loop),
      logger_(std::move(logger)),
      settings_(std::move(settings)),
      boot_id_(trim(kernel::read_host_file("/proc/sys/kernel/random/boot_id").value_or(""))),
      guard_(std::make_unique<PortGuard>(
          PortGuard::Settings{std::filesystem::path(settings_.directory).parent_path(),
                              guard_table_name(settings_.group_bridge.name),
                              boot_id_,
                              {settings_.group_bridge.name, settings_.container_bridge.name}})),
      processes_(io::make_posix_processes(loop)),
      changed_(loop),
      work_(loop),
      host_turn_(loop, 1),
      probe_turn_(loop, 1),
      group_bridge_(settings_.group_bridge),
      container_bridge_(settings_.container_bridge) {
  if (const Result<> adopted = adopt(); !adopted.ok()) {
    logger_.error("the networks of running tasks were not all adopted", {{"error", adopted.error()}});
  }
  (void)forwarding_.update();  // An agent that is not root cannot, and has no bridge either.
  filters_forwarding_ = forwarding_.is_active();
}

Networks::~Networks() = default;

TaskBridge* Networks::bridge_of(Mode mode) {
  return mode == Mode::kGroupBridge ? &group_bridge_ : mode == Mode::kContainerBridge ? &container_bridge_ : nullptr;
}

Result<> Networks::adopt() {
  const auto records = kernel::Beneath::at(settings_.directory);
  if (!records.ok()) return {};
  STEPPE_TRY(const auto entries, records->list(""));
  if (entries.empty()) return {};
  STEPPE_TRY(const auto inhabited, inhabited_namespaces());
  std::vector<std::string> obsolete;
  for (const kernel::DirectoryEntry& entry : entries) {
    auto found = Attachment::decode(records->read(entry.name, Bytes::mib(4)).value_or(""));
    if (!found.ok() || found->spec.id != entry.name) {
      obsolete.push_back(entry.name);  // cut short by a loss of power, which its namespace did not survive
      continue;
    }
    auto attachment = std::make_unique<Attachment>(*std::move(found));
    if (attachment->boot_id == boot_id_) attachment->space = find_namespace(inhabited, *attachment);
    TaskBridge* bridge = bridge_of(attachment->spec.mode);
    in_use_ = in_use_ || (bridge != nullptr && attachment->boot_id == boot_id_);
    if (attachment->space) {
      if (bridge != nullptr) {
        bridge->note_address(*attachment);
        guard_->set_link(*attachment);
        adopted_ports_.push_back(ports_of(*attachment));
      }
      if (attachment->spec.member.closed()) STEPPE_TRY_VOID(closed_.note(*attachment));
      attached_[entry.name] = std::move(attachment);
    } else if (attachment->spec.mode == Mode::kCni) {
      busy_.insert(entry.name);
      ended_.push_back(std::move(attachment));
    } else {
      obsolete.push_back(entry.name);
    }
  }
  (void)guard_->update();  // maintain() logs a failure
  if (in_use_) STEPPE_TRY_VOID(open_host());
  STEPPE_TRY_VOID(closed_.rewrite_all());
  for (const std::string& name : obsolete) STEPPE_TRY_VOID(records->remove_tree(name));
  return {};
}

Result<> Networks::open_host() {
  if (firewall_) return {};
  std::vector<kernel::Fd> claims;
  for (const BridgeSettings& bridge : {settings_.group_bridge, settings_.container_bridge}) {
    auto claim = kernel::claim_name("steppe/bridge/" + bridge.name);
    if (!claim.ok() && claim.error().code() == Code::kExists) {
      return {
          Code::kInvalid,
          std::format("another agent on this host uses the bridge {}: give this one its own bridge_network_name and "
                      "bridge_network_subnet, and its own bridge_name in plugin \"docker\"",
                      bridge.name)};
    }
    STEPPE_TRY(claims.emplace_back(), std::move(claim));
  }
  STEPPE_TRY(host_, kernel::RouteSocket::open());
  STEPPE_TRY(netfilter::Netfilter socket, netfilter::Netfilter::open());
  Firewall firewall(std::move(socket), table_name(settings_.group_bridge.name),
                    {settings_.group_bridge, settings_.container_bridge});
  for (const Attachment& attachment : adopted_ports_) firewall.note_ports(attachment);
  firewall.adopt_redirects();
  STEPPE_TRY_VOID(firewall.rewrite());
  STEPPE_TRY_VOID(firewall.repair());
  firewall_ = std::move(firewall);
  claims_ = std::move(claims);
  adopted_ports_.clear();
  return {};
}

Result<> Networks::raise(TaskBridge& bridge) {
  if (bridge.settings().ipv4.address.size == 0) {
    return {Code::kUnsupported, "this host has no free subnet for containers: set bridge_subnet in plugin \"docker\""};
  }
  // The guard of the loopback listeners stands before the bridge can reach them.
  STEPPE_TRY_VOID(open_host());
  if (raised_.contains(&bridge) && bridge.exists()) return {};
  STEPPE_TRY_VOID(bridge.bring_up(*host_).wrap("bridge " + bridge.settings().name));
  STEPPE_TRY_VOID(forwarding_.update());
  raised_.insert(&bridge);
  return {};
}

Result<> Networks::write_record(const Attachment& attachment) const {
  std::error_code ignored;  // opening it says what is wrong
  std::filesystem::create_directories(settings_.directory, ignored);
  STEPPE_TRY(const kernel::Beneath records, kernel::Beneath::at(settings_.directory));
  // What CNI plugins note on disk outlives a loss of power, and so must the means to undo it.
  const auto sync = attachment.spec.mode == Mode::kCni ? kernel::Beneath::Sync::kYes : kernel::Beneath::Sync::kNo;
  return records.write(attachment.spec.id, as_bytes(attachment.encode()), 0600, sync);
}

// A filter that cannot be written stops only the allocations that need it.
Result<> Networks::guard_link(const Attachment& attachment) {
  guard_->set_link(attachment);
  const Result<> updated = guard_->update();
  return updated.ok() || guard_->owners().contains(owner_of(attachment.spec.id)) ? updated : Result<>();
}

Result<> Networks::build(Attachment& attachment) {
  TaskBridge* bridge = bridge_of(attachment.spec.mode);
  if (bridge != nullptr) {
    STEPPE_TRY_VOID(raise(*bridge));
    const Attachment* last = attachment.spec.member.closed() ? closed_.last_of(attachment.spec.member.role) : nullptr;
    if (last == nullptr || !bridge->take_address_of(*last, attachment))
      STEPPE_TRY_VOID(bridge->take_address(attachment));
    STEPPE_TRY_VOID(bridge->provide_ipv6(*host_, attachment));
    for (const PortMap& port : attachment.spec.ports) {
      if (port.host.size != 16 || attachment.ipv6.size != 0) continue;
      return {Code::kInvalid, std::format("port {} is on the IPv6 address {}, and the bridge {} has no IPv6 subnet",
                                          port.port, port.host.text(), bridge->settings().name)};
    }
  }
  STEPPE_TRY(attachment.space, kernel::make_network_namespace([&] { return prepare_inside(attachment); }));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(attachment.space, "the network namespace"));
  attachment.inode = info.inode;
  STEPPE_TRY_VOID(write_record(attachment));
  if (bridge == nullptr) return {};
  if (attachment.spec.member.closed()) STEPPE_TRY_VOID(closed_.add(attachment));
  STEPPE_TRY_VOID(guard_link(attachment));
  STEPPE_TRY_VOID(bridge->connect(*host_, attachment));
  return firewall_->map_ports(attachment);
}

Result<> Networks::tear_down(const Attachment& attachment) {
  if (TaskBridge* bridge = bridge_of(attachment.spec.mode)) {
    guard_->remove_link(attachment.spec.id);
    // The address stays taken unless the peers are closed to it.
    Result<> closed = closed_.remove(attachment);
    if (closed.ok() && attachment.spec.member.closed() && host_) closed = TaskBridge::disconnect(*host_, attachment);
    if (closed.ok()) bridge->free_address(attachment);
    if (firewall_) STEPPE_TRY_VOID(firewall_->unmap_ports(attachment));
    STEPPE_TRY_VOID(closed);
  }
  const auto records = kernel::Beneath::at(settings_.directory);
  return records.ok() ? records->remove_tree(attachment.spec.id) : Result<>();
}

io::Task<Result<>> Networks::alone(std::function<Result<>()> work) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await host_turn_.take());
  Result<> done = co_await io::run_blocking(loop_, [&] {
    // Any work may restore the port maps after a reload of the host's firewall. maintain() logs a failure.
    (void)guard_->update();
    return work();
  });
  in_use_ = firewall_.has_value();
  filters_forwarding_ = forwarding_.is_active();
  co_return done;
}

io::Task<Result<>> Networks::update_guard() {
  work_.set();
  return alone([this] { return guard_->update(); });
}

io::Task<void> Networks::remove(std::unique_ptr<Attachment> attachment) {
  const auto warn = [&](const Result<>& done) {
    if (!done.ok())
      logger_.warn("a network was not removed whole", {{"id", attachment->spec.id}, {"error", done.error()}});
  };
  if (!attachment->cni_config.empty()) warn(co_await cni_delete(loop_, *processes_, settings_.cni_path, *attachment));
  warn(co_await alone([&] { return tear_down(*attachment); }));
  suspended_.erase(attachment->spec.id);
  busy_.erase(attachment->spec.id);
  changed_.pulse();
  if (!attachment->spec.ports.empty()) work_.set();
}

io::Task<Result<>> Networks::attach(Spec spec) {
  while (busy_.contains(spec.id)) STEPPE_CO_TRY_VOID(co_await changed_.wait());
  if (const Attachment* existing = find(spec.id)) {
    if (suspended_.erase(spec.id) == 0) co_return Result<>();
    const Attachment ports = ports_of(*existing);
    co_return co_await alone([&] { return firewall_ ? firewall_->map_ports(ports) : Result<>(); });
  }

  auto attachment = std::make_unique<Attachment>(Attachment{.spec = spec, .boot_id = boot_id_});
  if (spec.mode == Mode::kCni) {
    const auto config = settings_.cni_configs.find(spec.cni_name);
    if (config == settings_.cni_configs.end())
      co_return Error(Code::kInvalid, "this node has no CNI network " + spec.cni_name);
    attachment->cni_config = config->second;
  }
  busy_.insert(spec.id);
  Result<> done = co_await alone([&] { return build(*attachment); });
  if (done.ok() && spec.mode == Mode::kCni) {
    done = co_await cni_add(loop_, *processes_, settings_.cni_path, *attachment);
    if (done.ok()) done = co_await alone([&] { return write_record(*attachment); });
  }
  if (!done.ok()) {
    co_await remove(std::move(attachment));
    co_return done;
  }
  attached_[spec.id] = std::move(attachment);
  busy_.erase(spec.id);
  changed_.pulse();
  work_.set();
  co_return Result<>();
}

io::Task<Result<>> Networks::suspend_ports(std::string id) {
  const Attachment* existing = find(id);
  if (existing == nullptr || !in_use_) co_return Result<>();

  const Attachment ports = ports_of(*existing);
  suspended_.insert(std::move(id));
  co_return co_await alone([&] { return firewall_ ? firewall_->unmap_ports(ports) : Result<>(); });
}

const Attachment* Networks::find(std::string_view id) const {
  const auto found = attached_.find(id);
  return found == attached_.end() ? nullptr : found->second.get();
}

io::Task<void> Networks::release(std::string owner) {
  for (;;) {
    const auto found = attached_.lower_bound(owner);
    if (found == attached_.end() || owner_of(found->first) != owner) break;
    busy_.insert(found->first);
    std::unique_ptr<Attachment> attachment = std::move(attached_.extract(found).mapped());
    co_await remove(std::move(attachment));
  }

  guard_->remove_ports(owner);
  if (!guard_->is_idle()) (void)co_await update_guard();
}

std::set<std::string> Networks::owners() const {
  std::set<std::string> out = guard_->owners();
  for (const auto& [id, attachment] : attached_) out.insert(owner_of(id));
  return out;
}

std::vector<const Attachment*> Networks::attachments() const {
  std::vector<const Attachment*> all;
  all.reserve(attached_.size());
  for (const auto& [id, attachment] : attached_) all.push_back(attachment.get());
  return all;
}

io::Task<Result<>> Networks::raise_container_bridge() {
  if (container_bridge_raised_) co_return Result<>();
  STEPPE_CO_TRY_VOID(co_await alone([this] { return raise(container_bridge_); }));
  container_bridge_raised_ = true;
  work_.set();
  co_return Result<>();
}

std::vector<BridgeSettings> Networks::bridges() const {
  std::vector<BridgeSettings> out;
  for (const TaskBridge* bridge : {&group_bridge_, &container_bridge_}) {
    if (in_use_ && bridge->settings().ipv4.address.size != 0 && bridge->exists()) out.push_back(bridge->settings());
  }
  return out;
}

io::Task<Result<>> Networks::redirect(PortMap port) {
  STEPPE_CO_TRY_VOID(co_await alone([&] { return firewall_ ? firewall_->redirect(port) : Result<>(); }));
  work_.set();
  co_return Result<>();
}

io::Task<Result<HostRules>> Networks::repair() {
  bool replaced = false;
  HostRules rules;
  STEPPE_CO_TRY_VOID(co_await alone([&]() -> Result<> {
    STEPPE_TRY_VOID(open_host());
    STEPPE_TRY(replaced, firewall_->repair());
    rules = firewall_->host_rules();
    rules.legacy_size = netfilter::legacy_rules_size();
    return {};
  }));

  if (replaced) logger_.warn("another program removed or changed the nftables table, and it is restored");
  co_return rules;
}

io::Task<Result<std::vector<Traffic>>> Networks::probe(TaskBridge& bridge) {
  BridgeProbe test(*host_, bridge, *firewall_);
  const Result<> ready = co_await alone([&] { return test.set_up(); });
  std::vector<Traffic> blocked;
  if (ready.ok()) blocked = co_await io::run_blocking(loop_, [&] { return test.find_blocked(); });

  STEPPE_CO_TRY_VOID(co_await alone([&] { return test.tear_down(); }));
  STEPPE_CO_TRY_VOID(ready);
  co_return blocked;
}

io::Task<void> Networks::test_bridge(Mode mode, HostRules rules) {
  const auto turn = co_await probe_turn_.take();
  TaskBridge& bridge = *bridge_of(mode);
  Verdict& verdict = verdicts_[mode];
  const size_t fingerprint = rules.fingerprint + rules.legacy_size;
  if ((verdict.fingerprint == fingerprint && loop_.now() < verdict.expires) || !bridge.exists()) co_return;

  Result<std::vector<Traffic>> blocked = std::vector<Traffic>();
  if (!rules.chains.empty() || rules.legacy_size != 0) blocked = co_await probe(bridge);
  if (!blocked.ok()) logger_.warn("a bridge could not be tested", {{"error", blocked.error()}});

  Verdict next{fingerprint, loop_.now() + (blocked.ok() && blocked->empty() ? kRetestOpen : kRetestBlocked)};
  for (const Traffic traffic : or_default(blocked)) {
    next.blocked[traffic] = explain_block(rules, bridge.settings().name, traffic);
    if (verdict.blocked.contains(traffic)) continue;
    logger_.warn("the host's firewall blocks tasks", {{"problem", next.blocked[traffic]}});
  }
  verdict = std::move(next);

  std::vector<std::string> lines;
  for (const auto& [of, one] : verdicts_) {
    for (const auto& [traffic, text] : one.blocked) lines.push_back(text);
  }
  const std::lock_guard lock(obstacles_mutex_);
  obstacles_ = join(lines, "\n");
}

io::Task<std::string> Networks::dns_obstacle(Mode mode) {
  if (bridge_of(mode) == nullptr) co_return "";

  // maintain() logs a failure.
  Result<HostRules> rules = co_await repair();
  if (rules.ok()) co_await test_bridge(mode, *std::move(rules));

  const std::map<Traffic, std::string>& blocked = verdicts_[mode].blocked;
  co_return blocked.contains(Traffic::kDns) ? blocked.at(Traffic::kDns) : "";
}

std::string Networks::obstacles() const {
  const std::lock_guard lock(obstacles_mutex_);
  return obstacles_;
}

io::Task<void> Networks::maintain(std::stop_token stop) {
  for (auto& attachment : std::exchange(ended_, {})) co_await remove(std::move(attachment));
  std::string last_failure, last_guard_failure, last_forwarding_failure;
  while (!stop.stop_requested()) {
    io::Deadline next{.stop = stop};
    if (in_use_ || filters_forwarding_ || !guard_->is_idle()) next.at = loop_.now() + kRepairPeriod;
    (void)co_await work_.wait(next);
    (void)co_await io::sleep_for(loop_, kFlowDelay, stop);
    work_.reset();
    if (!guard_->is_idle()) {
      const Result<> guarded = co_await alone([this] { return guard_->update(); });
      if (!guarded.ok() && std::exchange(last_guard_failure, guarded.error().message()) != guarded.error().message())
        logger_.error("private ports may be open", {{"error", guarded.error()}});
    }
    if (in_use_ || filters_forwarding_) {
      const Result<> kept = co_await alone([this] { return forwarding_.update(); });
      if (!kept.ok() && std::exchange(last_forwarding_failure, kept.error().message()) != kept.error().message())
        logger_.error("the host may forward between its networks", {{"error", kept.error()}});
    }
    if (!in_use_) continue;

    const Result<HostRules> rules = co_await repair();
    Result<> done = co_await alone([&] { return firewall_ ? firewall_->forget_stale_flows() : Result<>(); });
    if (!rules.ok()) done = rules.error();
    for (const Mode mode : {Mode::kGroupBridge, Mode::kContainerBridge}) {
      if (rules.ok() && !stop.stop_requested()) co_await test_bridge(mode, *rules);
    }

    if (!done.ok() && std::exchange(last_failure, done.error().message()) != done.error().message()) {
      logger_.warn("the firewall is not up to date", {{"error", done.error()}});
    }
  }
}

}  // namespace steppe::network
