#pragma once

#include <string>
#include <vector>

#include "agent/volumes/homes.h"
#include "init/base/result.h"

// What reports, starts, the owner and the removal of nodes do to a home. Pure.
namespace steppe::server {

// The stored home with one record of this node merged in. Of the two versions of the node's copy, the one with the
// higher generation counts. `record` has exactly one copy.
schema::Home merge_record(const state::Snapshot& snapshot, const state::NodeView& node, const schema::Home& record);
// The home as the node records it: with its own copy, or with none.
schema::Home record_for(const schema::Home& home, const std::string& node_id);

// Makes the claimant's node the home. `home` has the request's record merged in.
void grant_claim(schema::Home& home, const state::AllocView& claimant, const schema::HomeReportRequest& request);

// The homes of the job that the request changes, as they are afterwards. kInvalid or kNotFound says what to name.
Result<std::vector<schema::Home>> owners_choice(const state::Snapshot& snapshot, std::string_view space,
                                                const schema::HomeChangeRequest& request);

// Drops the copies on removed nodes. The newest stays for as long as it shows that others are outdated.
void drop_removed_nodes(const state::Snapshot& snapshot, schema::Home& home);

// Stores the home, and ends the instance's sticky claims on volumes of nodes that are its home no longer.
std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const schema::Home& home);

}  // namespace steppe::server
