#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "init/base/concat.h"

namespace steppe::proxy {

// Names a call that intentions do not allow. A sidecar reports it to its agent inside the sentence of its problem file,
// in the form that sidecars of earlier releases write too.
struct RefusedCall {
  std::string source, destination;

  std::string text() const { return concat({kMark, source, " ", destination, "`"}); }

  static std::optional<RefusedCall> find_in(std::string_view problem) {
    const size_t mark = problem.find(kMark);
    if (mark == std::string_view::npos) return std::nullopt;

    problem.remove_prefix(mark + kMark.size());
    const size_t space = problem.find(' '), end = problem.find('`');
    if (end == std::string_view::npos || space > end) return std::nullopt;
    return RefusedCall{std::string(problem.substr(0, space)), std::string(problem.substr(space + 1, end - space - 1))};
  }

  static constexpr std::string_view kMark = "see `steppe intention check ";
};

}  // namespace steppe::proxy
