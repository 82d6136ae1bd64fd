#pragma once

#include "agent/lib/gotemplate/value.h"

namespace steppe::gotemplate {

// The functions that every template has (pkg.go.dev/text/template, "Functions"), but for `and` and `or`, which do not
// evaluate all that they are given.
const Functions& builtins();

// x[index]; the zero of a map's values for a key that it does not have.
Result<Value> index_of(const Value& value, const Value& index);
Result<bool> equal(const Value& a, const Value& b);
Result<bool> less(const Value& a, const Value& b);

}  // namespace steppe::gotemplate
