#pragma once

#include <cstdint>

#include "agent/endpoint/caller.h"

// Which calls leave a record. A method's row decides, so that a new one cannot be forgotten:
//
//   the row                                              its calls
//   has no HTTP route, and is for nodes or servers       leave none
//   is a write                                           are changes, unless it is listed as one that only plans
//   needs alloc-exec                                     are shells
//   is listed as one that answers with secrets           are reads of secrets
//   any other                                            leave one when they are refused
namespace steppe::changes {

enum class Treatment : uint8_t { kNone, kRefusalOnly, kSecret, kShell, kChange };

Treatment treatment_of(endpoint::Method method);
// Is lower for a request that changes nothing, such as a dry run, a renewal or a middle piece of an upload.
Treatment treatment_of(endpoint::Method method, const endpoint::Message& request, const endpoint::Peer& peer);

}  // namespace steppe::changes
