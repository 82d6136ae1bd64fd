#pragma once

#include <type_traits>
#include <utility>

namespace steppe {

// The value of a Result, or a default-constructed one in place of an error that the caller has no use for.
template <class R>
auto or_default(R&& result) {
  using T = typename std::remove_cvref_t<R>::value_type;
  return result.has_value() ? T(*std::forward<R>(result)) : T{};
}

}  // namespace steppe
