#pragma once

#include "agent/lib/gotemplate/value.h"
#include "init/base/clock.h"

namespace steppe::gotemplate {

// The functions that consul-template adds to Go's, with the names and the order of arguments that jobs know: texts, lists
// and maps, JSON, YAML and TOML, numbers, hashes, `scratch`, and those of Sprig as `sprig_NAME`. Pure: `now` is what
// `timestamp` tells. Each call makes a new scratch, so a template gets a table of its own.
Functions consul_template_functions(WallTime now);

// A time.Time in UTC: `.Format "2006-01-02"`, `.Unix`, `.Year`.
Value time_value(WallTime time);

}  // namespace steppe::gotemplate
