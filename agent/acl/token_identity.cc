#include "agent/acl/token_identity.h"

#include <algorithm>
#include <format>
#include <optional>

#include "agent/acl/deleted_namespaces.h"
#include "agent/acl/denial_log.h"
#include "agent/schema/acl.pb.h"

namespace steppe::acl {
namespace {

using endpoint::Capability;
using endpoint::VariableAccess;

constexpr size_t kCompiledBytes = size_t{4} << 20;
constexpr size_t kBytesOfAnEmptySet = 512;

class TokenIdentity final : public endpoint::Identity {
 public:
  TokenIdentity(const schema::ACLGrant& grant, std::shared_ptr<const RuleSet> rules, std::string edition,
                std::shared_ptr<DenialLog> denials)
      : accessor_(grant.accessor_id()),
        name_(accessor_.empty() ? "anonymous" : "token " + accessor_),
        edition_(grant.management() ? "management" : std::move(edition)),
        management_(grant.management()),
        rules_(std::move(rules)),
        denials_(std::move(denials)) {
    if (!grant.has_workload()) return;
    const schema::ACLJobLink& task = grant.workload();
    workload_ = {task.namespace_(), task.job_id(), task.group(), task.task(), grant.alloc_id()};
    name_ = std::format("task {} of alloc {}", task.task(), grant.alloc_id());

    for (const std::string& node : grant.node_names()) {
      node_paths_.push_back("nomad/nodes/" + node);
      node_paths_.push_back(std::format("nomad/nodes/{}/{}", node, task.job_id()));
    }
  }

  std::string_view name() const override { return name_; }
  std::string_view accessor() const override { return accessor_; }
  std::string_view edition() const override { return edition_; }
  const endpoint::Workload* workload() const override { return workload_ ? &*workload_ : nullptr; }
  void note_denied(const endpoint::Right& right) const override {
    if (workload_ && denials_) denials_->note(*workload_, right);
  }

  bool allows(Capability capability, std::string_view space) const override {
    if (endpoint::namespaced(capability)) return holds(rules_->rights(Area::kNamespace, space), rights_of(capability));
    if (capability == Capability::kAnyToken) return true;
    return holds(rules_->anywhere(Area::kCluster) | rules_->anywhere(Area::kNodePool), rights_of(capability));
  }
  bool allows_somewhere(Capability capability) const override {
    if (!endpoint::namespaced(capability)) return allows(capability, {});
    return holds(rules_->anywhere(Area::kNamespace), rights_of(capability));
  }
  bool sees_namespace(std::string_view space) const override {
    return holds(rules_->rights(Area::kNamespace, space), ~kDeny);
  }
  bool allows_variable(VariableAccess access, std::string_view space, std::string_view path) const override {
    Rights rights = rules_->rights(Area::kVariable, space, path);
    if (rights != kDeny && workload_ && workload_->space == space &&
        (is_own_variable(*workload_, path) || std::ranges::contains(node_paths_, path)))
      rights |= rights_of(VariableAccess::kRead, VariableAccess::kList);
    return holds(rights, rights_of(access));
  }
  bool allows_pool(Capability capability, std::string_view pool) const override {
    return holds(rules_->rights(Area::kNodePool, pool), rights_of(capability));
  }
  bool allows_host_volume(endpoint::VolumeAccess access, std::string_view name) const override {
    return holds(rules_->rights(Area::kHostVolume, name), rights_of(access));
  }

 private:
  bool holds(Rights held, Rights any_of) const { return management_ || (held & any_of) != 0; }

  std::string accessor_, name_, edition_;
  bool management_;
  std::shared_ptr<const RuleSet> rules_;
  std::shared_ptr<DenialLog> denials_;
  std::optional<endpoint::Workload> workload_;
  std::vector<std::string> node_paths_;
};

}  // namespace

// "nomad/jobs", and below it the task's own job, group and task.
bool is_own_variable(const endpoint::Workload& task, std::string_view path) {
  std::string own = "nomad/jobs";
  for (const std::string* part : {&task.job_id, &task.group, &task.task}) {
    if (path == own) return true;
    own.append("/").append(*part);
  }
  return path == own;
}

Result<IdentityPtr> Compiler::compile(const schema::ACLGrant& grant, std::shared_ptr<DenialLog> denials) {
  std::string digests;
  size_t bytes = kBytesOfAnEmptySet;
  for (const std::string& text : grant.rules()) {
    digests += endpoint::token_digest(text);
    bytes += text.size();
  }
  for (const schema::ACLDeletedNamespace& deleted : grant.deleted_namespaces())
    digests += std::format(" {} {}", deleted.policy(), deleted.name());

  std::string edition = endpoint::token_digest(digests);
  auto known = compiled_.find(edition);
  if (known == compiled_.end()) {
    std::vector<Rule> all;
    for (int i = 0; i < grant.rules_size(); ++i) {
      STEPPE_TRY(std::vector<Rule> rules, parse_policy(grant.rules(i)));
      for (const schema::ACLDeletedNamespace& deleted : grant.deleted_namespaces()) {
        if (deleted.policy() == i) end_rights_in(deleted.name(), rules);
      }
      all.insert(all.end(), rules.begin(), rules.end());
    }
    if (bytes_ + bytes > kCompiledBytes) {
      compiled_.clear();
      bytes_ = 0;
    }
    bytes_ += bytes;
    known = compiled_.emplace(edition, std::make_shared<const RuleSet>(all)).first;
  }
  return IdentityPtr(
      std::make_shared<const TokenIdentity>(grant, known->second, std::move(edition), std::move(denials)));
}

}  // namespace steppe::acl
