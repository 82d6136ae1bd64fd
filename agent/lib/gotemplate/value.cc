#include "agent/lib/gotemplate/value.h"

#include <algorithm>

#include "init/base/text.h"

namespace steppe::gotemplate {

Value::Value(List items) : data_(std::make_shared<const List>(std::move(items))) {}
Value::Value(Map entries) : data_(std::shared_ptr<const Map>(std::make_shared<Map>(std::move(entries)))) {}
Value::Value(Record fields) : data_(std::make_shared<const Record>(std::move(fields))) {}

const List* Value::list() const {
  const auto* found = std::get_if<std::shared_ptr<const List>>(&data_);
  return found == nullptr ? nullptr : found->get();
}

const Map* Value::map() const {
  const auto* found = std::get_if<std::shared_ptr<const Map>>(&data_);
  return found == nullptr ? nullptr : found->get();
}

Map* Value::editable_map() const { return map() == nullptr || map()->shared ? nullptr : const_cast<Map*>(map()); }

const Record* Value::record() const {
  const auto* found = std::get_if<std::shared_ptr<const Record>>(&data_);
  return found == nullptr ? nullptr : found->get();
}

Value Value::json_number(std::string_view digits) {
  Value out(digits);
  out.json_number_ = true;
  return out;
}

Value Value::as_number() const {
  if (!json_number_) return *this;
  if (const Result<int64_t> whole = parse_int(*text()); whole.ok()) return *whole;

  const Result<double> number = parse_double(*text());
  return number.ok() ? Value(*number) : Value(*text());
}

bool Value::truth() const {
  switch (kind()) {
    case Kind::kNil: return false;
    case Kind::kBool: return *boolean();
    case Kind::kInt: return *integer() != 0;
    case Kind::kUint: return *natural() != 0;
    case Kind::kFloat: return *real() != 0;
    case Kind::kText: return !text()->empty();
    case Kind::kList: return !list()->empty();
    case Kind::kMap: return !map()->entries.empty();
    case Kind::kRecord:
    case Kind::kObject: return true;
  }
  return false;
}

const Value* Record::find(std::string_view name) const {
  const auto found = std::ranges::find(fields, name, [](const auto& field) { return std::string_view(field.first); });
  return found == fields.end() ? nullptr : &found->second;
}

}  // namespace steppe::gotemplate
