#include "agent/client/link/alloc_list.h"

#include <utility>

#include "agent/model/alloc_list.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/nodes.pb.h"

namespace steppe::client {

uint64_t AllocList::digest() const {
  uint64_t sum = digest_of_allocs_;
  for (const auto& [id, token] : listed_.disk_tokens) sum += model::disk_token_term(Uuid::parse(id).value_or(Uuid()));
  return sum;
}

void AllocList::list(const std::string& id, uint64_t index) {
  const Uuid parsed = Uuid::parse(id).value_or(Uuid());
  const auto [entry, added] = listed_.allocs.try_emplace(id, index);
  if (!added) digest_of_allocs_ -= model::listed_alloc_term(parsed, std::exchange(entry->second, index));
  digest_of_allocs_ += model::listed_alloc_term(parsed, index);
}

void AllocList::replace(const schema::NodeClientAllocsReply& whole) {
  *this = {};
  listed_.index = whole.meta().index();
  for (const auto& [id, index] : whole.allocs()) list(id, index);
  for (const auto& [id, token] : whole.migrate_tokens()) listed_.disk_tokens[id] = token;
}

bool AllocList::apply(std::shared_ptr<const schema::AllocChangesReply> changes) {
  drop_received();
  changes_ = std::move(changes);
  // An empty list is the same in every history.
  listed_.same_history = !listed_.allocs.empty() && changes_->meta().index() >= listed_.index;
  listed_.index = changes_->meta().index();

  for (const schema::ChangedAlloc& changed : changes_->changed()) {
    list(changed.id(), changed.index());
    if (!changed.alloc().empty() && std::cmp_less(changed.job(), changes_->jobs_size()))
      received_[changed.id()] = &changed;
  }
  listed_.disk_tokens.clear();
  for (const auto& [id, token] : changes_->migrate_tokens()) listed_.disk_tokens[id] = token;
  return digest() == changes_->digest();
}

std::unique_ptr<schema::Allocation> AllocList::received(const std::string& id) const {
  const auto found = received_.find(id);
  if (found == received_.end()) return nullptr;

  auto alloc = std::make_unique<schema::Allocation>();
  const std::string& job = changes_->jobs(static_cast<int>(found->second->job()));
  if (!alloc->ParseFromString(found->second->alloc()) || !alloc->mutable_job()->ParseFromString(job)) return nullptr;
  return alloc;
}

void AllocList::drop_received() {
  received_.clear();
  changes_.reset();
}

}  // namespace steppe::client
