#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "agent/client/context/client_context.h"

// `ephemeral_disk { migrate = true }` between nodes. The servers tell the new alloc's node a token; with that it asks the old
// one's node, through the servers, as nodes only dial. The old node answers once the tasks have ended. The disk comes by
// disk_mirror.h.
namespace steppe::client {

// Makes a directory for `previous` on this node, as if it had run here, and says what has come. After an error there
// is none. The other node may be silent for ClientContext::disk_patience at a time.
io::Task<Result<FetchedDisk>> fetch_disk(ClientContext& context, DiskFetch what, std::stop_token stop);

}  // namespace steppe::client
