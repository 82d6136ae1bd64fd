#include "agent/compose/merging.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>
#include <utility>

namespace steppe::compose {
namespace {

using ItemPlaces = std::map<std::string, size_t>;

// What makes two items of a list the same one. Empty: they never are.
std::string identity_of(std::string_view list, const Node& item) {
  if (list == "volumes" || list == "devices") return item.text_at("target");
  if (list == "env_file" || list == "label_file") return item.text_at("path");
  if (list == "secrets" || list == "configs") return item.text_at(item.find("target") != nullptr ? "target" : "source");
  if (list == "ports") {
    return std::format("{} {} {} {}", item.text_at("host_ip"), item.text_at("published"), item.text_at("target"),
                       item.text_at("protocol") == "tcp" ? "" : item.text_at("protocol"));
  }
  return list == "command" || list == "entrypoint" || list == "test" ? "" : item.text;
}

void append_once(Node& list, std::vector<Node> items, ItemPlaces& places) {
  for (Node& item : items) {
    const std::string identity = identity_of(list.key, item);
    const auto [place, is_new] = places.emplace(identity, list.items.size());
    (is_new || identity.empty() ? list.items.emplace_back() : list.items[place->second]) = std::move(item);
  }
}

}  // namespace

// Says where the items of one value are. It is built when something is first merged into that value.
class Merger::Index {
 public:
  // `depth` is 0 for a service.
  void merge(Node& base, Node later, int depth) {
    const bool is_of_pairs = depth == 2 && base.is_scalar();
    const bool is_replaced = later.merging == Node::Merging::kOverride ||
                             (depth == 1 && (later.key == "command" || later.key == "entrypoint")) ||
                             (depth == 2 && later.key == "test") ||
                             (depth == 1 && later.key == "logging" && has_other_driver(base, later));
    if (later.is_null() && !is_replaced && !is_of_pairs) return;

    if (is_replaced || base.kind != later.kind || (!base.is_map() && !base.is_list())) {
      later.key = base.key;
      base = std::move(later);
      *this = Index();
      return;
    }

    build(base);
    if (base.is_list()) return append_once(base, std::move(later.items), places_);
    for (Node& item : later.items) merge_entry(base, std::move(item), depth + 1);
  }

  // Entries that were reset have stayed until now, so that the others kept their places.
  void remove_reset_entries(Node& base) const {
    for (const auto& [place, index] : below_) index->remove_reset_entries(base.items[place]);
    if (reset_.empty()) return;

    std::vector<Node> all = std::exchange(base.items, {});
    for (size_t i = 0; i < all.size(); ++i) {
      if (!reset_.contains(i)) base.items.push_back(std::move(all[i]));
    }
  }

 private:
  void build(Node& base) {
    if (std::exchange(is_built_, true)) return;
    if (base.is_list()) return append_once(base, std::exchange(base.items, {}), places_);
    for (size_t i = 0; i < base.items.size(); ++i) places_.emplace(base.items[i].key, i);
  }

  bool has_other_driver(Node& base, const Node& later) {
    const Node* driver = later.find("driver");
    if (driver == nullptr || !base.is_map()) return false;

    build(base);
    const auto place = places_.find("driver");
    return place != places_.end() && base.items[place->second].text != driver->text;
  }

  void merge_entry(Node& map, Node entry, int depth) {
    const auto [place, is_new] = places_.emplace(entry.key, map.items.size());
    if (is_new) {
      map.items.push_back(std::move(entry));
    } else if (entry.merging == Node::Merging::kReset) {
      reset_.insert(place->second);
      places_.erase(place);
    } else {
      std::unique_ptr<Index>& index = below_[place->second];
      if (!index) index = std::make_unique<Index>();
      index->merge(map.items[place->second], std::move(entry), depth);
    }
  }

  bool is_built_ = false;
  ItemPlaces places_;  // by key, or in a list by identity
  std::set<size_t> reset_;
  std::map<size_t, std::unique_ptr<Index>> below_;
};

Merger::Merger(Node base, Level level) : result_(std::move(base)), level_(level), index_(std::make_unique<Index>()) {}

Merger::~Merger() = default;

void Merger::add(Node later) { index_->merge(result_, std::move(later), static_cast<int>(level_)); }

Node Merger::finish() && {
  index_->remove_reset_entries(result_);
  return std::move(result_);
}

void keep_each_once(Node& list) {
  ItemPlaces places;
  append_once(list, std::exchange(list.items, {}), places);
}

void drop_resets(Node& node) {
  std::erase_if(node.items, [](const Node& item) { return item.merging == Node::Merging::kReset; });
  std::ranges::for_each(node.items, drop_resets);
}

}  // namespace steppe::compose
