#pragma once

#include "agent/client/containers/node_images.h"
#include "agent/client/hooks/alloc_hook.h"

namespace steppe::client {

// Lets the node collect the images that an allocation's tasks have pulled, once none of them runs. Null for a group without
// containers, and without `images`.
std::unique_ptr<AllocHook> make_image_use_hook(const AllocInput& input, NodeImages* images);

}  // namespace steppe::client
