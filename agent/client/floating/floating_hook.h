#pragma once

#include <memory>

#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

class FloatingAddresses;

// Has the allocation contend for its floating address, and delays its stop while a successor prepares to take over.
// `checks` is the hook whose report says whether its checks pass, and may be null. Returns null if neither the group
// nor one that it moves with has an address.
std::unique_ptr<AllocHook> make_floating_hook(const AllocHookContext& context, const AllocInput& input,
                                              FloatingAddresses* addresses, const AllocHook* checks);

}  // namespace steppe::client
