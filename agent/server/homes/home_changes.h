#pragma once

#include <string>
#include <vector>

#include "agent/volumes/homes.h"
#include "init/base/clock.h"
#include "init/base/result.h"

// What reports, starts, the owner and the removal of nodes do to a home. Pure.
namespace steppe::server {

// The stored home with one record of this node merged in. Of the two versions of the node's copy, the one with the
// higher revision counts. `record` has exactly one copy.
schema::Home merge_record(const state::Snapshot& snapshot, const state::NodeView& node, const schema::Home& record);
// A node records each volume that it finds under a new name. If the volume has come with a home that no task will claim,
// this moves it to a record of that home, which so keeps its copy and its backups. Returns whether there was any.
bool adopt_arrived_homes(const state::Snapshot& snapshot, const std::string& node_id,
                         std::vector<schema::Home>& records);
// Notes the time if the merge has shown a new write by a task without a home, or by an import.
void note_visits(const state::Snapshot& snapshot, schema::Home& merged, WallTime now);
// The home as the node records it: with its own copy, or with none.
schema::Home record_for(const schema::Home& home, const std::string& node_id);

// Whether the claimant's node has other content at a host path that the instance has not changed at its home.
bool content_differs(const schema::Home& home, const schema::HomeReportRequest& request);
// Marks the data that the row expects on the claimant's node, which has no record of it and finds no files. Returns
// whether there is any. The node then holds the task back.
bool mark_missing_data(schema::Home& home, const schema::HomeReportRequest& request);
// Makes the claimant's node the home. `home` has the request's record merged in.
void grant_claim(const state::Snapshot& snapshot, schema::Home& home, const state::AllocView& claimant,
                 const schema::HomeReportRequest& request);
// Has the node hold the instance back until its data is restored or given up.
void await_restore(schema::Home& home);

// Whether an instance that is to run will want the sticky disk of this collected allocation.
bool wants_disk(const state::Snapshot& snapshot, const schema::CollectedDisk& disk);

// The homes of the job that the request changes, as they are afterwards. kInvalid or kNotFound says what to name.
Result<std::vector<schema::Home>> owners_choice(const state::Snapshot& snapshot, std::string_view space,
                                                const schema::HomeChangeRequest& request);

// Drops the copies on removed nodes. The newest stays while its job exists, while it shows that others are outdated, or
// while a copy or backup of it awaits the owner's word.
void drop_removed_nodes(const state::Snapshot& snapshot, schema::Home& home);

// Stores the home, and ends the instance's sticky claims on volumes of nodes that are its home no longer.
std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, schema::Home home);

}  // namespace steppe::server
