#include "agent/server/keyring/member_index.h"

#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr size_t kMostMembersFound = 64;

}  // namespace

std::vector<MemberIndex::Entry> MemberIndex::entries_of(const StoredMember& member) {
  std::vector<Entry> entries;
  const schema::ClusterMember& row = member.row;
  const auto add = [&](MemberKey key, std::string_view value) { entries.emplace_back(key, lower(value), row.id()); };
  if (member.index == 0) return entries;

  add(row.removed() ? MemberKey::kFormerName : MemberKey::kName, row.name());
  for (const std::string& id : row.node_ids()) add(row.removed() ? MemberKey::kFormerNode : MemberKey::kNode, id);
  if (row.removed()) return entries;

  add(MemberKey::kMachine, machine_key(row.asked_name(), row.hardware()));
  for (const std::string& name : row.names()) add(MemberKey::kCertified, name);
  for (const std::string& name : row.withheld_names()) add(MemberKey::kWithheld, name);
  return entries;
}

MemberIndex& MemberIndex::of(Core& core) {
  if (core.member_index == nullptr) core.member_index = std::make_shared<MemberIndex>();
  MemberIndex& index = *core.member_index;
  const state::Snapshot snapshot = core.store.snapshot();
  const bool current =
      index.table_index_ == snapshot.item_index(tables::kMembers) && index.restored_index_ == snapshot.restored_index();
  if (current || index.writing_) return index;

  index.entries_.clear();
  for (const StoredMember& member : all_members(snapshot)) {
    for (Entry& entry : entries_of(member)) index.entries_.insert(std::move(entry));
  }
  index.table_index_ = snapshot.item_index(tables::kMembers);
  index.restored_index_ = snapshot.restored_index();
  return index;
}

std::vector<std::string> MemberIndex::find(MemberKey key, std::string_view value) const {
  const std::string wanted = lower(value);
  std::vector<std::string> ids;
  for (auto at = entries_.lower_bound(Entry(key, wanted, "")); at != entries_.end(); ++at) {
    const auto& [its_key, its_value, id] = *at;
    if (its_key != key || its_value != wanted || ids.size() == kMostMembersFound) break;
    ids.push_back(id);
  }
  return ids;
}

io::Task<endpoint::Outcome<uint64_t>> MemberIndex::commit(Core& core, ItemBatch batch, std::vector<std::string> ids) {
  const state::Snapshot before = core.store.snapshot();
  writing_ = true;
  const endpoint::Outcome<uint64_t> done = co_await batch.commit(core);
  writing_ = false;
  if (!done.ok()) co_return done;

  const state::Snapshot after = core.store.snapshot();
  for (const std::string& id : ids) {
    for (const Entry& entry : entries_of(find_member(before, id))) entries_.erase(entry);
    for (Entry& entry : entries_of(find_member(after, id))) entries_.insert(std::move(entry));
  }
  table_index_ = *done;
  co_return done;
}

}  // namespace steppe::server
