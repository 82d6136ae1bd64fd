#include "agent/client/network/port_guard.h"

#include <google/protobuf/util/message_differencer.h>
#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include "agent/client/network/firewall.h"
#include "agent/client/network/guard_tables.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

using google::protobuf::util::MessageDifferencer;

constexpr const char* kGuardFile = "private-ports";

std::vector<std::pair<uint8_t, std::string>> guard_tables(const std::string& table) {
  return {{NFPROTO_INET, kHopLimitTable}, {NFPROTO_BRIDGE, table}, {NFPROTO_INET, table}};
}

Result<> remove_if_there(netfilter::Netfilter& socket, uint8_t family, const std::string& table) {
  STEPPE_TRY(const uint64_t handle, socket.table_handle(family, table));
  netfilter::Batch batch(family, table);
  if (handle != 0) batch.remove_table();
  return socket.commit(std::move(batch));
}

bool needs_table(const GuardPlan& plan, const std::string& table) {
  return table == kHopLimitTable ? plan.removes_marks : plan.filters();
}

void fill_table(const GuardPlan& plan, const std::vector<std::string>& bridges, uint8_t family,
                const std::string& table, netfilter::Batch& batch) {
  if (table == kHopLimitTable) add_hop_limit_rules(batch);
  else if (family == NFPROTO_BRIDGE) add_link_rules(plan, batch);
  else add_guard_rules(plan, bridges, batch);
}

}  // namespace

std::string guard_table_name(const std::string& group_bridge) { return table_name(group_bridge) + "-private"; }

Result<> remove_guard_tables(netfilter::Netfilter& socket, const std::string& table) {
  for (const auto& [family, name] : guard_tables(table)) STEPPE_TRY_VOID(remove_if_there(socket, family, name));
  return {};
}

PortGuard::PortGuard(Settings settings) : settings_(std::move(settings)) {
  const Result<std::string> stored = kernel::read_host_file(settings_.directory + "/" + kGuardFile, Bytes::mib(16));
  if (stored.ok()) {
    if (!record_.ParseFromString(*stored)) record_.Clear();
    saved_ = record_;
    has_changed_ = true;
  } else {
    written_.emplace();
  }

  if (record_.boot_id() != settings_.boot_id) record_.clear_allocations();
  record_.set_boot_id(settings_.boot_id);
}

void PortGuard::set_rules(const schema::PortRules& rules, const std::string& node_id) {
  const std::lock_guard lock(mutex_);
  *record_.mutable_rules() = rules;
  record_.set_node_id(node_id);
  has_changed_ = true;
}

void PortGuard::set_ports(const std::string& owner, const schema::GuardedPorts& ports) {
  const std::lock_guard lock(mutex_);
  (*record_.mutable_allocations())[owner] = ports;
  has_changed_ = true;
}

void PortGuard::remove_ports(const std::string& owner) {
  const std::lock_guard lock(mutex_);
  if (record_.mutable_allocations()->erase(owner) != 0) has_changed_ = true;
}

void PortGuard::set_link(const Attachment& attachment) {
  GuardLink link{attachment.spec, veth_name(attachment), {attachment.ipv4}};
  if (attachment.ipv6.size != 0) link.addresses.push_back(attachment.ipv6);

  const std::lock_guard lock(mutex_);
  links_[attachment.spec.id] = std::move(link);
  if (!record_.allocations().empty()) has_changed_ = true;
}

void PortGuard::remove_link(const std::string& id) {
  const std::lock_guard lock(mutex_);
  links_.erase(id);
  if (!record_.allocations().empty()) has_changed_ = true;
}

bool PortGuard::has_rules() const {
  const std::lock_guard lock(mutex_);
  return record_.has_rules();
}

std::set<std::string> PortGuard::owners() const {
  const std::lock_guard lock(mutex_);
  std::set<std::string> all;
  for (const auto& [owner, ports] : record_.allocations()) all.insert(owner);
  return all;
}

bool PortGuard::is_idle() const {
  const std::lock_guard lock(mutex_);
  return !has_changed_ && !is_active_;
}

std::string PortGuard::fault() const {
  const std::lock_guard lock(mutex_);
  return fault_;
}

Result<> PortGuard::save(const schema::PortGuardRecord& record) {
  if (saved_ ? MessageDifferencer::Equals(*saved_, record) : plan_ == GuardPlan()) return {};

  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(settings_.directory));
  STEPPE_TRY_VOID(directory.write(kGuardFile, as_bytes(record.SerializeAsString()), 0600, kernel::Beneath::Sync::kYes));
  saved_ = record;
  return {};
}

Result<std::vector<uint64_t>> PortGuard::read_handles() {
  std::vector<uint64_t> handles;
  for (const auto& [family, name] : guard_tables(settings_.table)) {
    STEPPE_TRY(handles.emplace_back(), socket_->table_handle(family, name));
    STEPPE_TRY(const auto rules, socket_->rules(family, name));
    for (const netfilter::ListedRule& rule : rules) handles.push_back(rule.handle);
  }
  return handles;
}

Result<> PortGuard::write_table(uint8_t family, const std::string& name) {
  if (!needs_table(plan_, name)) return claim_ ? remove_if_there(*socket_, family, name) : Result<>();

  netfilter::Batch batch(family, name);
  batch.replace_table();
  fill_table(plan_, settings_.bridges, family, name, batch);
  return socket_->commit(std::move(batch));
}

// An older kernel refuses the copy. After a reload, its ports are open until the next update().
void PortGuard::write_owned_copy(uint8_t family, const std::string& name) {
  const std::string copy = settings_.table + (name == kHopLimitTable ? "-hops-owned" : "-owned");
  if (needs_table(plan_, name)) {
    netfilter::Batch batch(family, copy);
    batch.replace_owned_table();
    fill_table(plan_, settings_.bridges, family, name, batch);
    if (socket_->commit(std::move(batch)).ok()) return;
  }
  (void)remove_if_there(*socket_, family, copy);
}

Result<> PortGuard::write_tables() {
  // Two agents with one table would open each other's ports.
  if (!claim_) {
    Result<kernel::Fd> claim = kernel::claim_name("steppe/table/" + settings_.table);
    if (claim.ok()) claim_ = *std::move(claim);
    else if (plan_.filters())
      return {Code::kInvalid, "another agent on this host has that table: give this one its own bridge_network_name"};
  }

  for (const auto& [family, name] : guard_tables(settings_.table)) {
    STEPPE_TRY_VOID(write_table(family, name));
    write_owned_copy(family, name);
  }

  if (!plan_.filters()) claim_ = {};
  return {};
}

Result<> PortGuard::keep_tables() {
  if (written_ == plan_ && plan_ == GuardPlan()) return {};
  if (!socket_) {
    STEPPE_TRY(socket_, netfilter::Netfilter::open());
  }

  STEPPE_TRY(const uint32_t generation, socket_->foreign_generation());
  if (written_ == plan_ && generation != checked_generation_) {
    STEPPE_TRY(const std::vector<uint64_t> handles, read_handles());
    if (handles != handles_) written_.reset();
  }
  checked_generation_ = generation;
  if (written_ == plan_) return {};

  written_.reset();
  STEPPE_TRY_VOID(write_tables());
  STEPPE_TRY(handles_, read_handles());

  // After a foreign change meanwhile, these handles may not be those of what was written.
  STEPPE_TRY(const uint32_t afterwards, socket_->foreign_generation());
  if (afterwards == generation) written_ = plan_;
  return {};
}

Result<> PortGuard::update() {
  std::optional<schema::PortGuardRecord> changed;
  if (const std::lock_guard lock(mutex_); std::exchange(has_changed_, false)) {
    changed = record_;
    plan_ = plan_guard(record_, links_);
  }

  const Result<> saved = changed ? save(*changed) : Result<>();
  const Result<> kept = keep_tables().wrap("the filter of private ports");

  const std::lock_guard lock(mutex_);
  has_changed_ = has_changed_ || !saved.ok();
  is_active_ = written_ != GuardPlan();
  fault_ = kept.ok() ? "" : kept.error().message();
  return kept.ok() ? saved : kept;
}

}  // namespace steppe::network
