#pragma once

#include <optional>

#include "agent/client/updates/fallback.h"

// A node keeps the images and artifacts of the last version that has worked, until a later one has.
namespace steppe::client {

struct WayBack {
  std::string alloc_id = {};  // of the last allocation that has worked; empty if the node no longer has it
  std::optional<uint64_t> version = {};
};

// Has an entry for each instance that the node is to run, by instance_key().
std::map<std::string, WayBack> ways_back(const AllocRunners& allocs);
// Returns the same as NodeImages::keep_ways_back() takes it.
std::map<std::string, std::string> allocs_to_go_back_to(const AllocRunners& allocs);

}  // namespace steppe::client
