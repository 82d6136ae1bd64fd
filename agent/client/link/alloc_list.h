#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/client/link/server_link.h"

namespace steppe::schema {
class AllocChangesReply;
class ChangedAlloc;
class NodeClientAllocsReply;
}  // namespace steppe::schema

namespace steppe::client {

// The node's copy of the servers' list of its allocs, and the allocs that came with its last changes.
class AllocList {
 public:
  const ServerLink::AllocIndexes& listed() const { return listed_; }
  uint64_t digest() const;

  void replace(const schema::NodeClientAllocsReply& whole);
  // False: the changes do not lead to the servers' list, and this one must be replaced.
  bool apply(std::shared_ptr<const schema::AllocChangesReply> changes);

  // With its job. Null: it did not come with the last changes.
  std::unique_ptr<schema::Allocation> received(const std::string& id) const;
  void drop_received();

 private:
  void list(const std::string& id, uint64_t index);

  ServerLink::AllocIndexes listed_;
  uint64_t digest_of_allocs_ = 0;
  std::shared_ptr<const schema::AllocChangesReply> changes_;
  std::map<std::string_view, const schema::ChangedAlloc*> received_;  // in `changes_`
};

}  // namespace steppe::client
