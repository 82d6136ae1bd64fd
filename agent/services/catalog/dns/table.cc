#include "agent/services/catalog/dns/table.h"

namespace steppe::dns {

void Table::put(const std::string& id, std::vector<Record> records) {
  if (const auto old = sets_.extract(id)) {
    for (const Entry& entry : old.mapped()) {
      by_name_.erase(entry.by_name);
      by_address_.erase(entry.by_address);
    }
  }
  if (records.empty()) return;

  std::vector<Entry>& entries = sets_[id];
  entries.reserve(records.size());  // no entry may move once it is indexed
  for (Record& given : records) {
    Entry& entry = entries.emplace_back(std::move(given));
    const Record& record = entry.record;
    entry.by_name = by_name_.emplace(Index::key_type(record.kind, record.name), &record);
    entry.by_address = by_address_.emplace(Index::key_type(record.kind, record.address), &record);
  }
}

std::vector<const Record*> Table::named(Record::Kind kind, std::string_view name) const {
  std::vector<const Record*> found;
  for (auto [at, end] = by_name_.equal_range({kind, name}); at != end; ++at) {
    const Record* record = at->second;
    if (!found.empty() && record->origin < found.front()->origin) found.clear();
    if (found.empty() || record->origin == found.front()->origin) found.push_back(record);
  }
  return found;
}

const Record* Table::at_address(std::string_view address) const {
  for (const Record::Kind kind : {Record::Kind::kNode, Record::Kind::kService}) {
    if (const auto found = by_address_.find({kind, address}); found != by_address_.end()) return found->second;
  }
  return nullptr;
}

}  // namespace steppe::dns
