#include "agent/cli/secure/renamings.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

namespace steppe::cli {
namespace {

using Member = const schema::ClusterMember*;
using MembersByKey = std::multimap<std::string, Member>;

MembersByKey members_by_key(const schema::ClusterMemberListReply& members) {
  MembersByKey by_key;
  for (const schema::ClusterMember& member : members.members()) {
    for (const std::string& key : {member.serial_number(), member.name(), member.id()})
      by_key.emplace(comparable_key(key), &member);
    for (const std::string& mac : member.macs()) by_key.emplace(comparable_key(mac), &member);
  }
  return by_key;
}

// Gives null if no member fits.
Result<Member> member_of(const NamedDevice& device, const MembersByKey& by_key) {
  Member found = nullptr;
  for (const std::string& key : device.keys) {
    for (auto [at, end] = by_key.equal_range(comparable_key(key)); at != end; ++at) {
      if (found != nullptr && found != at->second) {
        return Error(Code::kInvalid,
                     std::format("line {} fits both {} and {}", device.line, found->name(), at->second->name()));
      }
      found = at->second;
    }
  }
  return found;
}

}  // namespace

Result<Renamings> plan_renamings(const std::vector<NamedDevice>& devices,
                                 const schema::ClusterMemberListReply& members) {
  const MembersByKey by_key = members_by_key(members);
  std::set<std::string> taken;
  for (const schema::ClusterMember& member : members.members()) taken.insert(member.name());

  Renamings plan;
  std::map<std::string, size_t> lines;  // by member id
  std::map<std::string, std::pair<Member, const NamedDevice*>> waiting;  // by the new name
  for (const NamedDevice& device : devices) {
    STEPPE_TRY(const Member member, member_of(device, by_key));
    // A row that knows its device by the former name has been carried out before.
    if (member == nullptr && !taken.contains(device.name)) plan.unknown.push_back(&device);
    if (member == nullptr) continue;

    if (const auto [other, is_new] = lines.emplace(member->id(), device.line); !is_new)
      return Error(Code::kInvalid,
                   std::format("lines {} and {} both name {}", other->second, device.line, member->name()));
    if (member->name() != device.name) waiting.try_emplace(device.name, member, &device);
  }

  // Each change frees a name, for which another may wait.
  for (const NamedDevice& device : devices) {
    for (auto next = waiting.find(device.name); next != waiting.end() && !taken.contains(next->first);) {
      const Member member = next->second.first;
      plan.changes.emplace_back(member, next->first);
      taken.insert(next->first);
      taken.erase(member->name());
      waiting.erase(next);
      next = waiting.find(member->name());
    }
  }

  if (waiting.empty()) return plan;
  const auto& [name, row] = *waiting.begin();
  return Error(Code::kInvalid,
               std::format("line {}: another member has the name {}: rename that one first", row.second->line, name));
}

}  // namespace steppe::cli
