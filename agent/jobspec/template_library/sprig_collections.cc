// Sprig's functions that cut lists, and those that change a map in place.
#include <algorithm>
#include <set>

#include "agent/jobspec/template_library/typed.h"

namespace steppe::gotemplate {
namespace {

constexpr int kDeepestMerge = 100;

// Whether `map` is `value` or lies anywhere in it.
bool holds_map(const Value& value, const Map* map) {
  std::vector<const Value*> open{&value};
  std::set<const void*> seen;
  while (!open.empty()) {
    const Value& at = *open.back();
    open.pop_back();
    if (at.map() == map) return true;
    if (at.list() != nullptr && seen.insert(at.list()).second) {
      for (const Value& item : *at.list()) open.push_back(&item);
    } else if (at.map() != nullptr && seen.insert(at.map()).second) {
      for (const auto& [key, item] : at.map()->entries) open.push_back(&item);
    } else if (at.record() != nullptr && seen.insert(at.record()).second) {
      for (const auto& [name, item] : at.record()->fields) open.push_back(&item);
    }
  }
  return false;
}

Result<Map*> map_to_change(const Value& value) {
  if (value.map() == nullptr) return unfit(value, "a map");
  if (value.editable_map() == nullptr)
    return Error(Code::kInvalid, "a variable's items cannot be changed: use sprig_deepCopy");
  return value.editable_map();
}

// A map that held itself would be printed without end, and never freed.
Result<> store_in(Map& map, const std::string& key, const Value& value) {
  if (holds_map(value, &map)) return Error(Code::kInvalid, "a map cannot hold itself");
  map.entries[key] = value;
  return {};
}

Result<Value> copied_maps(const Value& value, int depth, size_t& left) {
  if (depth > kDeepestMerge || left-- == 0)
    return Error(Code::kExhausted, "the value is too large or too deep to copy");
  if (value.list() != nullptr) {
    List items;
    for (const Value& item : *value.list()) {
      STEPPE_TRY(items.emplace_back(), copied_maps(item, depth + 1, left));
    }
    return Value(std::move(items));
  }
  if (value.map() == nullptr) return value;
  Map copy{.zero = value.map()->zero};
  for (const auto& [key, item] : value.map()->entries) {
    STEPPE_TRY(copy.entries[key], copied_maps(item, depth + 1, left));
  }
  return Value(std::move(copy));
}

Result<Value> deep_copy(const Value& value) {
  size_t left = 1'000'000;
  return copied_maps(value, 0, left);
}

enum class Conflict : uint8_t { kKeep, kOverwrite };

// `from` is a copy of its own, so none of it is changed meanwhile or holds `into`.
Result<> merge_into(const Value& into, const Map& from, Conflict conflict) {
  STEPPE_TRY(Map * map, map_to_change(into));
  for (const auto& [key, value] : from.entries) {
    Value& held = map->entries[key];
    if (held.map() != nullptr && value.map() != nullptr) STEPPE_TRY_VOID(merge_into(held, *value.map(), conflict));
    else if (!held.truth() || conflict == Conflict::kOverwrite) held = value;
  }
  return {};
}

Result<Value> merge_all(Arguments arguments, Conflict conflict) {
  if (arguments.empty()) return Error(Code::kInvalid, "it takes a map, and the maps to merge into it");
  for (const Value& source : arguments.subspan(1)) {
    if (source.map() == nullptr) return unfit(source, "a map");
    STEPPE_TRY(const Value copy, deep_copy(source));
    STEPPE_TRY_VOID(merge_into(arguments[0], *copy.map(), conflict));
  }
  return arguments[0];
}

Result<Value> part_of_list(Arguments arguments) {
  if (arguments.empty() || arguments[0].list() == nullptr)
    return Error(Code::kInvalid, "it takes a list, and two indexes at most");
  const List& items = *arguments[0].list();
  if (items.empty()) return Value();
  const auto size = static_cast<int64_t>(items.size());
  const int64_t from = arguments.size() > 1 ? number_of(arguments[1]) : 0;
  const int64_t to = arguments.size() > 2 ? number_of(arguments[2]) : size;
  if (from < 0 || from > to || to > size) return Error(Code::kInvalid, "slice index out of bounds");
  return Value(List(items.begin() + from, items.begin() + to));
}

Result<List> chunks_of(int64_t size, const List& items) {
  if (size < 1) return Error(Code::kInvalid, "a chunk has one item at least");
  List chunks;
  for (auto at = items.begin(); at != items.end();) {
    const auto end = at + std::min<int64_t>(size, items.end() - at);
    chunks.emplace_back(List(at, end));
    at = end;
  }
  return chunks;
}

}  // namespace

void add_sprig_collections(Functions& out) {
  out["set"] = typed(+[](const Value& into, const std::string& key, const Value& value) -> Result<Value> {
    STEPPE_TRY(Map * map, map_to_change(into));
    STEPPE_TRY_VOID(store_in(*map, key, value));
    return into;
  });
  out["unset"] = typed(+[](const Value& from, const std::string& key) -> Result<Value> {
    STEPPE_TRY(Map * map, map_to_change(from));
    map->entries.erase(key);
    return from;
  });
  out["merge"] = [](Arguments arguments) { return merge_all(arguments, Conflict::kKeep); };
  out["mergeOverwrite"] = [](Arguments arguments) { return merge_all(arguments, Conflict::kOverwrite); };
  out["deepCopy"] = typed(+deep_copy);
  out["pluck"] = [](Arguments arguments) -> Result<Value> {
    List found;
    for (size_t i = 1; i < arguments.size(); ++i) {
      const Map* map = arguments[i].map();
      if (map == nullptr) return unfit(arguments[i], "a map");
      if (const auto entry = map->entries.find(show(arguments[0])); entry != map->entries.end())
        found.push_back(entry->second);
    }
    return Value(std::move(found));
  };
  out["slice"] = part_of_list;
  out["chunk"] = typed(+chunks_of);
}

}  // namespace steppe::gotemplate
