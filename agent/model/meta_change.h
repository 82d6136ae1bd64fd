#pragma once

#include <string_view>

#include "init/base/result.h"

namespace steppe::schema {
class Value;
}

namespace steppe::model {

// Checks one change of a node's meta. Keys are names in constraints, as in ${meta.rack.row}. A null removes its key.
Result<> check_meta_change(std::string_view key, const schema::Value& value);

}  // namespace steppe::model
