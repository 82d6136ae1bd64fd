#pragma once

#include "agent/content/store/copies.h"
#include "agent/server/content/collection.h"
#include "agent/server/core/item_batch.h"

namespace steppe::content {

// What the methods and the leader's duty share. Loop thread only.
struct StoreParts {
  StoreParts(server::Core& of_server, endpoint::Reach& reach)
      : core(of_server), files(of_server.settings.content_directory), copies(of_server, reach, files) {}

  // Commits the writes, in several entries if they are many, and returns the last index.
  io::Task<endpoint::Outcome<uint64_t>> commit(Writes writes);
  // Returns the write that lets collection begin, unless the row is there. A cluster that already has content without
  // that row has been restored.
  Writes collection_row_writes() const;

  server::Core& core;
  ServerFiles files;
  Copies copies;
  io::Permits row_changes{core.loop, 1};  // whoever changes a row by what other rows say
};

// Returns `stored` with the names and the manifest's fields of `added`.
schema::ContentBlob merged_row(std::optional<schema::ContentBlob> stored, const schema::ContentBlob& added);

}  // namespace steppe::content
