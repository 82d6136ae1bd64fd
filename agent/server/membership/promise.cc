#include "agent/server/membership/promise.h"

#include <algorithm>

#include "agent/schema/cluster.pb.h"
#include "agent/server/core/record_file.h"

namespace steppe::server {
namespace {

constexpr const char* kPromiseFile = "promise";

// The founder itself, or else the server that has its address now. Null: neither answered.
const SeenServer* in_place_of(const ServerInfo& founder, const std::vector<SeenServer>& seen) {
  const SeenServer* found = nullptr;
  for (const SeenServer& one : seen) {
    if (one.info.id == founder.id) return &one;
    if (one.info.rpc_address == founder.rpc_address) found = &one;
  }
  return found;
}

}  // namespace

bool Promise::is_void(const std::string& own_id, const std::vector<SeenServer>& seen) const {
  const SeenServer* first = in_place_of(leader(), seen);
  if (first != nullptr && first->info.id == leader().id) {
    if (first->cluster_id.empty()) return !first->stays;
    return first->cluster_id != cluster_id && find_server(first->known, own_id) == nullptr;
  }
  return std::ranges::all_of(founders, [&](const ServerInfo& founder) {
    const SeenServer* now = in_place_of(founder, seen);
    return founder.id == own_id || (now != nullptr && now->cluster_id.empty());
  });
}

io::Task<Result<Promise>> read_promise(io::Directory& directory, std::string own_id) {
  schema::ServerFoundRequest file;
  STEPPE_CO_TRY_VOID(co_await read_record(directory, kPromiseFile, file));
  Promise promise{.cluster_id = file.cluster_id(), .founders = {}};
  for (const schema::ServerRecord& founder : file.founders()) promise.founders.push_back(server_info(founder));
  co_return find_server(promise.founders, own_id) == nullptr ? Promise() : promise;
}

io::Task<Result<>> write_promise(io::Directory& directory, Promise promise) {
  if (!promise.held()) {
    const Result<> removed = co_await directory.remove(kPromiseFile);
    if (!removed.ok() && removed.error().code() != Code::kNotFound) co_return removed;
    co_return co_await directory.sync();
  }
  schema::ServerFoundRequest file;
  file.set_cluster_id(promise.cluster_id);
  for (const ServerInfo& founder : promise.founders) fill_record(founder, *file.add_founders());
  co_return (co_await write_record(directory, kPromiseFile, file)).wrap("store the promise to found a cluster");
}

}  // namespace steppe::server
