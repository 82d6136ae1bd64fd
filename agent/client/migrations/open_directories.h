#pragma once

#include "agent/client/migrations/migrations.h"

namespace steppe::client::migrations {

// Closes the allocations' directories that releases before 0.2.0 left open to every user. Tasks that still run there
// without isolation keep their access.
Result<> close_open_directories(const Node& node);

}  // namespace steppe::client::migrations
