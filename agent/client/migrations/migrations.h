#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "init/base/log.h"
#include "init/base/result.h"

// Brings the files that an earlier release has left on a node into today's form, before the client starts. The file
// "migrations" of the state directory has the version of the last migration that is done.
namespace steppe::client::migrations {

struct Node {
  std::string state_dir, alloc_dir;
  std::vector<uint32_t> alloc_dir_users;
  std::map<std::string, std::string> environment;  // the agent's
  log::Logger logger;
};

struct Migration {
  uint32_t version = 0;  // its place in the list, from 1
  std::string_view name;
  // Its changes are on the disk when it returns. It runs again after a power cut at any point. The previous release must
  // be able to run on the result.
  Result<> (*run)(const Node&) = nullptr;
  std::string_view fixture;  // a data directory in tests/data that needs it
};

std::span<const Migration> all();

// (blocks) Stops at the first failure. The agent's next start goes on from there.
Result<> run_pending(const Node& node);

}  // namespace steppe::client::migrations
