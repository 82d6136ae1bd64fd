#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "init/base/result.h"

namespace steppe::gotemplate {

class Value;
using List = std::vector<Value>;

// Text to values, in order, as Go prints and ranges over maps. `zero` is what `index` gives for a key that is not there:
// "" for a map[string]string, nil for a map[string]any.
struct Map;

// A Go struct: its fields in their order. Unlike a map, it has no other names: asking for one is an error.
struct Record;

// What has methods: `.Get "name"`. Named and shared, never copied.
class Object {
 public:
  virtual ~Object() = default;
  // kNotFound: it has no such method or field.
  virtual Result<Value> call(std::string_view name, std::span<const Value> arguments) = 0;
  virtual std::string text() const = 0;
};

// What a template works on: one of Go's kinds, cheap to copy, and immutable but for editable_map().
class Value {
 public:
  enum class Kind : uint8_t { kNil, kBool, kInt, kUint, kFloat, kText, kList, kMap, kRecord, kObject };

  Value() = default;  // nil
  Value(bool value) : data_(value) {}
  Value(int value) : data_(int64_t{value}) {}
  Value(int64_t value) : data_(value) {}
  Value(uint64_t value) : data_(value) {}
  Value(double value) : data_(value) {}
  Value(std::string value) : data_(std::move(value)) {}
  Value(std::string_view value) : data_(std::string(value)) {}
  Value(const char* value) : data_(std::string(value)) {}
  Value(List items);
  Value(Map entries);
  Value(Record fields);
  Value(std::shared_ptr<Object> object) : data_(std::move(object)) {}

  // Go's json.Number: a text, as it was written, that is encoded without quotes.
  static Value json_number(std::string_view digits);
  bool is_json_number() const { return json_number_; }
  // A json.Number as a number; any other value as it is.
  Value as_number() const;

  Kind kind() const { return static_cast<Kind>(data_.index()); }
  bool is_nil() const { return kind() == Kind::kNil; }
  bool is_number() const { return kind() == Kind::kInt || kind() == Kind::kUint || kind() == Kind::kFloat; }

  // Null when it is of another kind.
  const bool* boolean() const { return std::get_if<bool>(&data_); }
  const int64_t* integer() const { return std::get_if<int64_t>(&data_); }
  const uint64_t* natural() const { return std::get_if<uint64_t>(&data_); }
  const double* real() const { return std::get_if<double>(&data_); }
  const std::string* text() const { return std::get_if<std::string>(&data_); }
  const List* list() const;
  const Map* map() const;
  // For the few functions that change a map in place, as every copy of this value then sees. Null also for a shared one.
  Map* editable_map() const;
  const Record* record() const;
  const std::shared_ptr<Object>* object() const { return std::get_if<std::shared_ptr<Object>>(&data_); }

  // What `if` and `with` ask: false for nil, false, zero, and what is empty. A struct is always true.
  bool truth() const;

 private:
  std::variant<std::monostate, bool, int64_t, uint64_t, double, std::string, std::shared_ptr<const List>,
               std::shared_ptr<const Map>, std::shared_ptr<const Record>, std::shared_ptr<Object>>
      data_;
  bool json_number_ = false;
};

struct Map {
  std::map<std::string, Value, std::less<>> entries;
  Value zero;
  Value methods;  // a Record of what its type has beside the keys, and before them; mostly nil
  bool shared = false;  // other renderings read it: it must not change
};

struct Record {
  std::string type;  // "api.Node", for messages and %T
  std::vector<std::pair<std::string, Value>> fields;
  const Value* find(std::string_view name) const;
};

// The error's text stands in the template's, after where it was called.
using Function = std::function<Result<Value>(std::span<const Value> arguments)>;
using Functions = std::map<std::string, Function, std::less<>>;

}  // namespace steppe::gotemplate
