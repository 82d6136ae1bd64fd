#include "agent/services/catalog/own_sets.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "agent/services/catalog/node_checks.h"

namespace steppe::catalog {
namespace {

bool same_services(const schema::ServiceSet& own, const schema::ServiceSet* other) {
  if (other == nullptr) return own.services().empty();

  schema::ServiceSet reported = *other;
  drop_inherited_checks(reported);
  return std::ranges::equal(own.services(), reported.services(), google::protobuf::util::MessageDifferencer::Equals);
}

// Returns whether the copy has changed.
bool impose(schema::ServiceSet own, Catalog& copy, uint64_t index) {
  const schema::ServiceSet* listed = copy.find(own.id());
  if (same_services(own, listed)) return false;

  if (const schema::ServiceSet* node = copy.find(node_set_id(own.node_id()))) inherit_checks(*node, own);
  own.set_create_index(listed == nullptr ? index : listed->create_index());
  own.set_modify_index(index);
  if (own.services().empty()) copy.remove(own.id(), index);
  else copy.put(std::move(own), index);
  return true;
}

}  // namespace

bool OwnSets::offer(schema::ServiceSet set, Catalog* copy, uint64_t index) {
  const bool changed = copy != nullptr && impose(set, *copy, index);

  const auto [entry, is_new] = sets_.try_emplace(set.id());
  entry->second.acknowledged = !changed && (is_new || entry->second.acknowledged);
  entry->second.set = std::move(set);
  return changed;
}

bool OwnSets::takes(const std::string& id, const schema::ServiceSet* theirs, Link link) {
  const auto found = sets_.find(id);
  if (found == sets_.end()) return true;

  Own& own = found->second;
  own.acknowledged = same_services(own.set, theirs) || (own.acknowledged && link == Link::kConnected);
  if (!own.acknowledged) return false;

  // A deregistration holds until the node next offers the set.
  if (theirs == nullptr) own.set.clear_services();
  else own.set = *theirs;
  drop_inherited_checks(own.set);
  return true;
}

void OwnSets::lay_over(Catalog& whole) {
  for (auto& [id, own] : sets_) own.acknowledged = !impose(own.set, whole, whole.index());
}

}  // namespace steppe::catalog
