#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "agent/lib/gotemplate/render.h"
#include "agent/lib/gotemplate/value.h"
#include "init/base/result.h"

// A template as its text says it, before anything is evaluated.
namespace steppe::gotemplate {

struct Pipeline;

// One word of a command: where a value comes from, and the fields that are asked of it.
struct Term {
  enum class Kind : uint8_t { kDot, kNil, kConstant, kVariable, kFunction, kPipeline };
  Kind kind = Kind::kDot;
  Value constant;
  std::string name;                 // of a variable with its $, or of a function
  std::vector<std::string> fields;  // ".a.b" after it; of kDot: ".a.b" itself
  std::unique_ptr<Pipeline> pipeline;
  std::string text;  // as written, for errors
};

struct Pipeline {
  enum class Binds : uint8_t { kNothing, kDeclares, kAssigns };
  Binds binds = Binds::kNothing;
  std::vector<std::string> variables;       // "$x"
  std::vector<std::vector<Term>>
      commands;  // each with at least one word; the value of one is the last argument of the next
  size_t line = 0;
};

struct Node {
  enum class Kind : uint8_t { kText, kAction, kIf, kWith, kRange, kTemplate, kBreak, kContinue };
  Kind kind = Kind::kText;
  size_t line = 0;
  std::string text;                    // of kText; the name of kTemplate
  std::unique_ptr<Pipeline> pipeline;  // null: `template` without one
  std::vector<Node> body, otherwise;
};

using Nodes = std::vector<Node>;

struct Template {
  Nodes root;
  std::map<std::string, Nodes, std::less<>> defined;
};

// Which functions there are is the caller's to check: `known` says so for each name that is called.
using IsFunction = std::function<bool(std::string_view name)>;
Result<Template> parse(std::string_view text, const Options& options, const IsFunction& known);

}  // namespace steppe::gotemplate
