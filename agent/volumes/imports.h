#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/volumes/homes.h"

// A node records an imported named volume as a home without a job, whose copy is `restored`. The record ends when a
// service starts to write there, or the volume is deleted. Pure, and for any thread.
namespace steppe::volumes {

// The ids of the nodes that have this named volume without a writer, the latest record first. Empty unless one of them
// has it from an import.
std::vector<std::string> nodes_with_import(const state::Snapshot& snapshot, std::string_view space,
                                           const std::string& volume);

// The homes without a job that a move has brought to the newest copy of `writer`, each without that copy. The target
// of a move has no record of them, so it cannot end them itself.
std::vector<schema::Home> imports_taken_by(const state::Snapshot& snapshot, const schema::Home& writer);

}  // namespace steppe::volumes
