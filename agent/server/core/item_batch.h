#pragma once

#include <string>
#include <string_view>

#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/commands.h"
#include "agent/state/tables/item_table.h"

namespace steppe::server {

struct Core;

// Collects writes of items. One log entry applies them in their order, all or none:
//
//   co_await ItemBatch().erase(tables::kNotificationTargets, name).if_index(read_at).commit(core);
class ItemBatch {
 public:
  ItemBatch& add(schema::ItemWrite write);
  template <class Row>
  ItemBatch& put(const state::ItemTable<Row>& table, std::string_view id, const std::type_identity_t<Row>& row) {
    return add(table.put(id, row));
  }
  // Makes the batch fail with kExists if the row has changed since it was read.
  template <class Row>
  ItemBatch& update(const state::Stored<Row>& stored) {
    return add(state::encoded_put(stored.table, stored.id, stored.row.SerializeAsString(), stored.index));
  }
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
