#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/lib/gotemplate/value.h"
#include "init/base/result.h"

// Go's text/template (pkg.go.dev/text/template): all actions, all built-in functions, fmt's verbs. Pure: what a template
// can reach is its data and the functions that it is given.
namespace steppe::gotemplate {

struct Options {
  std::string left = "{{", right = "}}";
  // What `.name` gives where a map has no such key: what prints as "<no value>", the zero of the map's values, or an error.
  enum class MissingKey : uint8_t { kNoValue, kZero, kError };
  MissingKey missing_key = MissingKey::kNoValue;
  bool execute_template = false;  // `executeTemplate NAME [DATA]` gives the text of a defined template
  uint64_t max_steps = 5'000'000;  // commands, and turns of ranges
  // With kZero: called when an action prints nothing after asking a map for a key that it lacks.
  std::function<void(const Map&, const std::string& key)> printed_missing = {};
};

// Renders `text` with `data` as the dot. `functions` are known beside the built-in ones and win over them. An error names
// the line and what was being evaluated. Output, steps and depth have limits (kExhausted).
Result<std::string> render(std::string_view text, const Value& data, const Functions& functions,
                           const Options& options = {});

// A function that a template names, in order of its text; `argument` is its first one where that is a literal text.
struct Call {
  std::string function;
  std::string argument;
  size_t line = 0;
};
// Parses only. What is called need not exist.
Result<std::vector<Call>> find_calls(std::string_view text, const Options& options = {});

}  // namespace steppe::gotemplate
