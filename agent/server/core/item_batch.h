#pragma once

#include <string>
#include <string_view>

#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/commands.h"

namespace steppe::server {

struct Core;

// Returns a single write, for ItemBatch::add().
schema::ItemWrite item_put(std::string_view kind, std::string_view id, std::string value);
schema::ItemWrite item_erase(std::string_view kind, std::string_view id);

// Collects writes of items. One log entry applies them in their order, all or none:
//
//   co_await ItemBatch().erase(kTargetItems, name).if_index(read_at).commit(core);
class ItemBatch {
 public:
  ItemBatch& add(schema::ItemWrite write);
  ItemBatch& put(std::string_view kind, std::string_view id, std::string value);
  ItemBatch& erase(std::string_view kind, std::string_view id);
  // Makes the batch fail with kExists unless the row of the last write has this modify index. 0 stands for no row.
  ItemBatch& if_index(uint64_t index);

  bool empty() const { return size() == 0; }
  int size() const { return command_.writes_size(); }
  schema::ItemWrite& write(int position) { return *command_.mutable_writes(position); }
  const schema::LogItems& command() const { return command_; }

  // Proposes the writes as Commands::propose() does, and returns the entry's index. The batch is left empty, and need
  // not outlive the task.
  io::Task<endpoint::Outcome<uint64_t>> commit(Core& core, Proposer::Patience patience = Proposer::Patience::kRefuse);
  // Does the same, and puts the index into a reply.
  io::Task<endpoint::Outcome<>> commit(Core& core, schema::WriteMeta& meta);

 private:
  schema::LogItems command_;
};

}  // namespace steppe::server
