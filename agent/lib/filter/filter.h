#pragma once

#include <memory>
#include <string_view>

#include "init/base/result.h"

namespace google::protobuf {
class Descriptor;
class Message;
}  // namespace google::protobuf

namespace steppe::filter {

struct Expression;

// A filter over messages of one type of the field catalogue: its selectors are the names that the API's JSON has, and its
// values are what stands there. Secret fields are empty, as they are in the JSON; hidden ones do not exist.
//
//   Type == "service" and Meta.team != "infra" and any TaskGroups as g { g.Count > ... }
//
// What is not there (a key of a map, an element, an object that is null) is equal to nothing, contains nothing and is empty.
class Filter {
 public:
  // kInvalid says what is wrong and, for the text, where: a name that the type does not have, a value that the field cannot
  // hold, an operator that does not suit it.
  static Result<Filter> make(std::string_view text, const google::protobuf::Descriptor& type);
  static Result<Filter> make(const Expression& expression, const google::protobuf::Descriptor& type);
  Filter(Filter&&) noexcept;
  Filter& operator=(Filter&&) noexcept;
  ~Filter();

  // Requires a message of the type. kExhausted once all calls together made 2 million comparisons, which only nested
  // `any` and `all` over long lists come to.
  Result<bool> matches(const google::protobuf::Message& message);

  // Whether a selector begins with this field: what no selector names need not be filled in.
  bool uses(std::string_view field) const;

 private:
  struct Node;
  class Binder;
  class Run;
  Filter();
  std::unique_ptr<Node> root_;
  uint64_t steps_ = 0;
};

}  // namespace steppe::filter
