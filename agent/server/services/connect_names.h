#pragma once

#include <optional>
#include <string>

#include "agent/endpoint/failure.h"
#include "agent/schema/connect.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"

// Binds the names of Connect services to namespaces. While that is on, only a name's namespace gets its certificate, and
// the first namespace that runs a free name gets the name. A row has the name in lower case as its id, and the namespace
// as its value. The row "*" exists while binding is on. Pure.
namespace steppe::server {

bool is_connect_name(std::string_view name);

bool binds_names(const state::Snapshot& snapshot);
std::optional<std::string> namespace_of_name(const state::Snapshot& snapshot, std::string_view service);
void list_bindings(const state::Snapshot& snapshot, schema::ConnectStatusReply& reply);

// What must be committed before a workload in `space` gets that certificate. Refuses the name of another namespace.
endpoint::Outcome<ItemBatch> claim_name(const state::Snapshot& snapshot, std::string_view service,
                                        std::string_view space);
// What an operator's request writes. Turning binding on also binds the names that run.
endpoint::Outcome<ItemBatch> change_bindings(const state::Snapshot& snapshot,
                                             const schema::ConnectBindRequest& request);

}  // namespace steppe::server
