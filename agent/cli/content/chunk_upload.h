#pragma once

#include <string>

#include "agent/cli/content/upload.h"

namespace steppe::cli {

// Whether sending only its changed chunks is possible, and worth the further requests.
bool suits_chunk_upload(const LocalBlob& blob);

// Stores the blob as an artifact, and sends only the chunks that the namespace's artifact `base_digest` lacks. Returns
// how many bytes those were. After any failure, store_blob() is the way.
io::Task<Result<uint64_t>> store_changed_chunks(Context& context, http::Query place, const LocalBlob& blob,
                                                std::string file_name, std::string base_digest);

}  // namespace steppe::cli
