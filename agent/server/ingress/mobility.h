#pragma once

#include <string>

#include "agent/ingress/route_table.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"

// What lets the ingress change its node unnoticed: its address, and a copy of each certificate. Pure.
namespace steppe::ingress {

// Empty if its job asks for none.
std::string floating_address_of_ingress(const state::Snapshot& snapshot);

// Asks for a new standby copy if `rows` have a certificate that `before` lacks.
void copy_new_certificates(const state::Snapshot& snapshot, const Rows& rows, const Rows& before,
                           server::ItemBatch& batch);

}  // namespace steppe::ingress
