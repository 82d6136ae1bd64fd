#pragma once

#include <memory>

#include "agent/fetch/cluster_content.h"
#include "agent/fetch/fetcher.h"

namespace steppe::content {

// Returns a fetcher that gets the file of a steppe:// source from `content`, and has `unpacker` place it. It passes all
// other sources on. `content` outlives it.
std::unique_ptr<client::ArtifactFetcher> with_uploaded_artifacts(std::unique_ptr<client::ArtifactFetcher> unpacker,
                                                                 client::ClusterContent& content);

}  // namespace steppe::content
