#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::document {

// An API's answer, JSON or XML, as a tree of named texts. The items of a JSON array are siblings with the array's
// name, and null is absent. Of XML only elements and their text are kept.
struct Document {
  static constexpr size_t kMostValues = 250'000;
  static constexpr uint32_t kDeepest = 32;

  // kInvalid, or kExhausted at a limit. Errors repeat nothing of the text, which may hold a credential.
  static Result<Document> parse(std::string_view text);

  // What stands at "a/b/c" below this; "*" is any name.
  std::vector<const Document*> all(std::string_view path) const;
  std::string first(std::string_view path) const;  // its text; "" when absent
  bool has(std::string_view path, std::string_view value) const;

  std::string name;
  std::string text;
  std::vector<Document> children;
};

}  // namespace steppe::document
