#pragma once

#include "init/upgrade/delta/delta.h"
#include "init/upgrade/esp/machine_slots.h"

namespace steppe::esp {

// Applies a delta to an image in a slot or to an extension of this machine. `paths.base` is the digest of that file.
// It takes the lock of the slots, and writes nothing but `paths.target`. kNotFound: no file has that digest.
Result<> rebuild(const Places& places, const delta::Paths& paths, Bytes size);

}  // namespace steppe::esp
