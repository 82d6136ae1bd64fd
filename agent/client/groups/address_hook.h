#pragma once

#include <memory>

#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

class NodeNetworks;
class StartGate;

// Lets an allocation of groups that stay together take over the address of the one that it replaces, since programs such
// as nginx look a name up only once. It waits for that allocation to end, and frees its network. Null for other jobs.
std::unique_ptr<AllocHook> make_address_hook(const AllocHookContext& context, const AllocInput& input, StartGate& gate,
                                             NodeNetworks* networks);

}  // namespace steppe::client
