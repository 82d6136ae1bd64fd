#include "agent/server/logs/failure_output.h"

#include <format>

#include "agent/schema/logs.pb.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

std::optional<FailureOutput> failure_output(Core& core, const state::Snapshot& snapshot, std::string_view alloc_id,
                                            std::string_view task) {
  const auto item = snapshot.item(tables::kTaskFailures, std::format("{}/{}", alloc_id, task));
  if (!item) return std::nullopt;

  const Result<Keyring::Opened> opened = core.keyring->open_item(tables::kTaskFailures, *item);
  schema::TaskFailure failure;
  if (!opened.ok() || !failure.ParseFromString(opened->secret.reveal())) return std::nullopt;
  return FailureOutput{{failure.time()}, failure.standard_output(), failure.standard_error()};
}

}  // namespace steppe::server
