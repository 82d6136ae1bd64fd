#include "agent/state/unique_values.h"

#include <algorithm>

#include "agent/schema/node.pb.h"

namespace steppe::state {
namespace {

using ValueByTarget = std::map<std::string, std::string_view>;

ValueByTarget unique_values_of(const schema::Node& node) {
  ValueByTarget values{{"${node.unique.id}", node.id()}, {"${node.unique.name}", node.name()}};
  for (const auto& [key, value] : node.attributes()) {
    if (key.starts_with("unique.")) values.emplace("${attr." + key + "}", value);
  }
  for (const auto& [key, value] : node.meta()) {
    if (key.starts_with("unique.")) values.emplace("${meta." + key + "}", value);
  }
  return values;
}

}  // namespace

void UniqueValues::Column::set(uint32_t row, std::optional<std::string_view> value) {
  const std::string_view text = value.value_or("");
  const uint32_t old_size = begin_[row + 1] - begin_[row];
  text_.replace(begin_[row], old_size, text);
  for (uint32_t later = row + 1; later <= kRows; ++later)
    begin_[later] += static_cast<uint32_t>(text.size()) - old_size;
  present_ = (present_ & ~(uint64_t{1} << row)) | uint64_t{value.has_value()} << row;
}

std::shared_ptr<const UniqueValues> UniqueValues::with(std::shared_ptr<const UniqueValues> before, uint32_t row,
                                                       const schema::Node* node) {
  const ValueByTarget values = node != nullptr ? unique_values_of(*node) : ValueByTarget();
  const auto there = [&](const auto& value) { return before->column(value.first).at(row) == value.second; };
  const auto gone = [&](const auto& column) { return column.second.at(row) && !values.contains(column.first); };
  if (before && std::ranges::all_of(values, there) && std::ranges::none_of(before->columns_, gone)) return before;

  auto after = before ? std::make_shared<UniqueValues>(*before) : std::make_shared<UniqueValues>();
  for (auto& column : after->columns_) {
    if (gone(column)) column.second.set(row, std::nullopt);
  }
  for (const auto& [target, value] : values) after->columns_[target].set(row, value);
  std::erase_if(after->columns_, [](const auto& column) { return column.second.present_ == 0; });
  return after;
}

const UniqueValues::Column& UniqueValues::column(std::string_view target) const {
  static const Column kEmpty;
  const auto found = columns_.find(target);
  return found == columns_.end() ? kEmpty : found->second;
}

}  // namespace steppe::state
