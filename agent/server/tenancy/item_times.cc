#include "agent/server/tenancy/item_times.h"

#include <algorithm>
#include <format>

#include "init/base/bytes.h"

namespace steppe::server {
namespace {

std::string item_key(std::string_view item) { return std::format("{:08x}", crc32c(as_bytes(item))); }

}  // namespace

void note_item_times(const schema::Variable& before, const schema::Variable& after, schema::VariableRecord& record) {
  const schema::VariableRecord earlier = record;
  record.clear_item_times();

  for (const auto& [item, value] : after.items()) {
    const auto old = before.items().find(item);
    const bool is_same = old != before.items().end() && old->second == value;
    const int64_t time = is_same ? item_time(earlier, item) : record.modify_time();
    if (time != record.create_time()) (*record.mutable_item_times())[item_key(item)] = time;
  }
}

int64_t item_time(const schema::VariableRecord& record, std::string_view item) {
  const auto found = record.item_times().find(item_key(item));
  return found == record.item_times().end() ? record.create_time() : found->second;
}

int64_t latest_item_time(const schema::VariableRecord& record) {
  int64_t latest = record.create_time();
  for (const auto& [key, time] : record.item_times()) latest = std::max(latest, time);
  return latest;
}

}  // namespace steppe::server
