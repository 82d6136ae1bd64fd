#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// Tells the owner of a cluster from before pinned images of the setting, until it is set either way.
namespace steppe::conditions {

// Whether the setting was never made, and one of the first thousand jobs names an image by its tag.
bool has_unpinned_tags(const state::Snapshot& snapshot);
void examine_image_settings(const state::Snapshot& snapshot, Findings& out);

}  // namespace steppe::conditions
