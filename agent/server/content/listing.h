#pragma once

#include <vector>

#include "agent/server/content/needs.h"

namespace steppe::content {

// Returns a namespace's tags, its images without a tag, its kept pulls and its artifacts, by name. Pure.
std::vector<schema::ContentItem> items_of(const state::Snapshot& snapshot, std::string_view space);

// Returns the namespaces that have content.
std::vector<std::string> namespaces_with_content(const state::Snapshot& snapshot);

}  // namespace steppe::content
