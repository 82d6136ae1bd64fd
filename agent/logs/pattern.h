#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"

namespace re2 {
class RE2;
}

namespace steppe::logs {

// A regular expression (RE2) that selects lines, in time linear in the text. One thread at a time.
//
// RE2's automaton takes a step for each byte. Most patterns need some literal text, so that is looked for first with
// vector instructions, and the automaton sees only the lines that have it.
class Pattern {
 public:
  static constexpr size_t kLongest = 1024;

  // The empty pattern selects every line. kInvalid says what is wrong.
  static Result<Pattern> compile(const std::string& text);

  // The lines of `text` that match, in order and without their line breaks.
  std::vector<std::string_view> matching_lines(std::string_view text);

 private:
  struct Literal {
    std::string text;  // in lower case
    size_t rarest = 0, second_rarest = 0;  // places in it

    size_t find(std::string_view in, size_t from) const;
  };

  void choose_rare_bytes(std::string_view sample);
  std::vector<std::string_view> candidates(std::string_view text) const;

  std::shared_ptr<const re2::RE2> expression_;  // null: every line
  std::vector<Literal> literals_;  // each match holds one of them; empty: there is no such set
  bool line_by_line_ = true;  // the expression would mean something else on many lines at once
  size_t texts_seen_ = 0;
};

}  // namespace steppe::logs
