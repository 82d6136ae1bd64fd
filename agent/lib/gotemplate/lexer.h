#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/lib/gotemplate/value.h"
#include "init/base/result.h"

namespace steppe::gotemplate {

struct Token {
  enum class Kind : uint8_t {
    kEnd,       // of the action
    kWord,      // a function or keyword
    kField,     // ".name", text without the dot
    kVariable,  // "$name", text with the $
    kDot,
    kConstant,  // number, character, text, true or false
    kNil,
    kPipe,
    kComma,
    kOpen,
    kClose,
    kDeclare,  // :=
    kAssign,   // =
  };
  Kind kind = Kind::kEnd;
  std::string text;
  Value constant;
  bool after_space = false;
  size_t line = 0;
};

// A template's text in pieces: literal text, already trimmed where a neighbour says so, and actions.
struct Piece {
  bool is_text = false;
  std::string text;
  std::vector<Token> tokens;  // of an action; the last is kEnd
  size_t line = 0;
};

// Comments are gone. The error names the line.
Result<std::vector<Piece>> split_template(std::string_view text, std::string_view left, std::string_view right);

}  // namespace steppe::gotemplate
