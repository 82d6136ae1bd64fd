#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/declared_blocks/json_tree.h"
#include "init/base/result.h"

// Says how the keys of an HCL block stand for the members of an object of the API. Pure.
namespace steppe::cli::declared {

enum class Takes : uint8_t {
  kText,
  kFlag,
  kCount,
  kDuration,  // nanoseconds in JSON
  kDurationText,  // Go's text in JSON
  kSize,  // bytes in JSON
  kTexts,
  kPairs,
  kSecret,  // variable("PATH", "ITEM")
  kBlock,
  kBlocks,  // only written: the kinds that have them have a parser of their own
};

enum class IfOmitted : uint8_t {
  kDefault,
  kRefused,
  kUnset,  // which differs from every value, also from 0
  kKept,  // the cluster's value stays; a new object gets the default
};

struct BlockKey {
  // Checks a text, and spells it as the servers store it.
  using Spelling = std::function<Result<std::string>(std::string_view)>;

  std::string name;  // "" for pairs that are the whole body of their block
  std::string member;  // a path, as in "Config.JWKSURL"
  Takes takes = Takes::kText;
  std::string fallback = {};  // the default of a scalar, if that is not its zero
  std::vector<BlockKey> keys = {};  // of a block
  IfOmitted if_omitted = IfOmitted::kDefault;
  bool is_write_only = false;  // The API does not show it, and keeps it if omitted. It may come from variables.
  Spelling spelling = {};
  std::vector<std::string> choices = {};
  std::string minimum = {};

  BlockKey required() &&;
  BlockKey omitted(IfOmitted meaning) &&;
  BlockKey write_only() &&;
  BlockKey spelled(Spelling by) &&;
  BlockKey one_of(std::vector<std::string> words) &&;
  BlockKey at_least(std::string_view least) &&;

  // Reads a scalar, or one item of a list or of pairs. kInvalid says what is expected.
  Result<Json> parse(std::string_view text) const;
  Json default_value() const;
};
using BlockKeys = std::vector<BlockKey>;

BlockKey key(std::string_view name, std::string_view member, Takes takes = Takes::kText,
             std::string_view fallback = "");
BlockKey nested(std::string_view name, std::string_view member, Takes takes, BlockKeys keys);

struct BlockType {
  std::string name;
  BlockKeys labels;
  BlockKeys keys;
  bool may_repeat = false;  // with the same labels
};

// "30d", "1h30m", "200ms": BlockKey::parse() reads them back.
std::string duration_words(int64_t nanoseconds);
std::string size_words(int64_t bytes);

}  // namespace steppe::cli::declared
