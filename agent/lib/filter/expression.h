#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace steppe::filter {

enum class Match : uint8_t {
  kEqual,
  kNotEqual,
  kIn,  // also "contains", which has its sides the other way round
  kNotIn,
  kIsEmpty,
  kIsNotEmpty,
  kMatches,
  kNotMatches,
  kIsNil,
  kIsNotNil,
};

// A filter as it is written, before anybody knows what it is for. `path` is what a selector names, part by part:
// Meta["a b"] is {"Meta", "a b"}.
struct Expression {
  enum class Kind : uint8_t { kAnd, kOr, kNot, kMatch, kAny, kAll };
  Kind kind = Kind::kMatch;
  std::vector<Expression> parts;  // kAnd, kOr: two or more; kNot, kAny, kAll: one

  std::vector<std::string> path;  // kMatch, kAny, kAll
  Match match = Match::kEqual;    // kMatch
  std::string value;              // kMatch: as written; a number is text, too

  // kAny, kAll: what the part calls each element. One name alone is the element of a list and the key of a map.
  std::string name;
  std::string key_name;
  std::string item_name;
};

// The language of hashicorp/go-bexpr 0.1: comparisons of fields with values, joined by `and`, `or`, `not` and parentheses;
// `any LIST as NAME { ... }` and `all`. kInvalid names the column. At most 8 KiB of text and 32 levels.
Result<Expression> parse(std::string_view text);

// "Meta.team", as messages name it.
std::string selector_text(const std::vector<std::string>& path);

}  // namespace steppe::filter
