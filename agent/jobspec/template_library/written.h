#pragma once

#include <string>

#include "agent/lib/gotemplate/value.h"
#include "init/base/result.h"

namespace steppe::gotemplate {

// Values as documents. Maps are written in the order of their keys.
std::string to_yaml(const Value& value);  // block style, without the last line's end
Result<std::string> to_toml(const Value& value);  // kInvalid for what TOML cannot hold: only a map is a document

}  // namespace steppe::gotemplate
