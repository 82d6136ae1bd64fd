#include "agent/server/conditions/stored_set.h"

#include "agent/schema/log.pb.h"

namespace steppe::conditions {
namespace {

constexpr int kRowsPerEntry = 500;

schema::LogItems set_difference(const state::Snapshot& snapshot, const StoredSet& set, const ConditionMap& wanted) {
  schema::LogItems command;
  const auto write = [&](std::string id) {
    schema::ItemWrite* row = command.add_writes();
    row->set_kind(std::string(set.kind));
    row->set_id(std::move(id));
    return row;
  };

  snapshot.each_item(set.kind, set.prefix, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.id().starts_with(set.prefix)) return false;
    if (!wanted.contains(std::string(item.id().substr(set.prefix.size()))))
      write(std::string(item.id()))->set_erase(true);
    return command.writes_size() < kRowsPerEntry;
  });

  for (const auto& [id, condition] : wanted) {
    if (command.writes_size() >= kRowsPerEntry) break;
    if (!snapshot.item(set.kind, set.prefix + id))
      write(set.prefix + id)->set_value(without_output(condition).SerializeAsString());
  }
  return command;
}

}  // namespace

ConditionMap load_set(const state::Snapshot& snapshot, const StoredSet& set) {
  ConditionMap out;
  snapshot.each_item(set.kind, set.prefix, state::Order::kForward, [&](const state::ItemView& item) {
    if (!item.id().starts_with(set.prefix)) return false;
    if (schema::Condition condition; condition.ParseFromString(item.value())) out.emplace(condition.id(), condition);
    return true;
  });
  return out;
}

io::Task<endpoint::Outcome<>> store_set(server::Core& core, StoredSet set, const ConditionMap& wanted) {
  while (true) {
    schema::LogItems command = set_difference(core.store.snapshot(), set, wanted);
    if (command.writes().empty()) co_return endpoint::Outcome<>();

    command.set_unix_ns(core.loop.wall().unix_ns);
    STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_ITEMS, command));
  }
}

schema::Condition without_output(schema::Condition condition) {
  condition.clear_check_output();
  condition.clear_task_output();
  return condition;
}

}  // namespace steppe::conditions
