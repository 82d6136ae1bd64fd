#include "agent/client/container_tools/container_tools.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/schema/alloc.pb.h"
#include "drivers/api/failed_layers.h"
#include "init/base/ids.h"

namespace steppe::client {

using endpoint::Failure;
using endpoint::Outcome;

bool is_recovering(const Client& client) {
  return std::ranges::any_of(client.allocs(), [](const auto& entry) { return entry.second->recovering(); });
}

Outcome<std::string> namespace_of(const std::string& named, const endpoint::Call& call) {
  std::string space = named.empty() ? "default" : named;
  if (space.size() > 128 || !std::ranges::all_of(space, [](unsigned char c) { return std::isalnum(c) || c == '-'; }))
    return endpoint::bad_request(std::format("\"{}\" is not the name of a namespace", space.substr(0, 128)));

  if (!call.identity().sees_namespace(space))
    return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kReadJob}, space));
  return space;
}

void ContainerTools::serve(endpoint::Dispatcher& dispatcher) {
  serve_images(dispatcher, *this);
  serve_tag_lookups(dispatcher, *this);
  serve_volumes(dispatcher, *this);
  serve_sessions(dispatcher, *this);
}

Outcome<> ContainerTools::require_settled() const {
  if (client.ready() && !client.left() && !is_recovering(client)) return {};
  return Failure(503, Code::kUnavailable, "the client is starting or stopping");
}

std::string ContainerTools::new_holder() const { return Uuid::random(client.context().rng).text(); }

Outcome<AllocRunner*> ContainerTools::find_alloc(const std::string& id, const endpoint::Call& call) {
  if (client.left()) return Failure(503, Code::kUnavailable, "the agent is stopping");

  AllocRunner* alloc = client.find(id);
  if (alloc == nullptr) {
    call.absent();
    return endpoint::not_found("alloc");
  }

  STEPPE_TRY_VOID(call.authorise(alloc->alloc().namespace_()));
  return alloc;
}

Outcome<TaskRunner*> ContainerTools::find_task(const std::string& alloc_id, const std::string& task,
                                               const endpoint::Call& call) {
  STEPPE_TRY(const AllocRunner* alloc, find_alloc(alloc_id, call));
  if (alloc->recovering()) return Failure(503, Code::kUnavailable, "the client is starting");

  if (TaskRunner* found = alloc->task(task)) return found;
  return Failure(404, Code::kNotFound, std::format("unknown task name \"{}\"", task));
}

io::Task<void> ContainerTools::sweep(std::stop_token stop) {
  for (;;) {
    const Result<> slept = co_await io::sleep_for(client.loop(), sweep_interval, stop);
    if (!slept.ok()) co_return;
    if (!require_settled().ok()) continue;

    std::set<std::string, std::less<>> allocs;
    for (const auto& [id, alloc] : client.allocs()) allocs.insert(id);
    const auto known = [&](std::string_view id) { return allocs.contains(id); };

    const Result<> swept = co_await io::run_blocking(client.loop(), [&]() -> Result<> {
      STEPPE_TRY_VOID(drivers::sweep_failed_layers(host.data_root(), client.loop().wall(), known));
      return host.image_store().forget_ended(known);
    });
    if (!swept.ok())
      client.context().logger.warn("files of ended containers are not removed", {{"error", swept.error()}});
  }
}

}  // namespace steppe::client
