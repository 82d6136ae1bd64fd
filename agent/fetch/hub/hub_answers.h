#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/fetch/http_get.h"
#include "init/base/result.h"

// Reads what the Hub's API answers, as the library huggingface_hub does in hf_api.py and utils/_http.py. Pure.
namespace steppe::hub {

// Of /api/models/REPOSITORY/revision/REVISION.
Result<std::string> read_commit(std::string_view answer);

struct ListedFile {
  std::string path;
  uint64_t size = 0;
  std::string blob_id;  // git's SHA-1
  // Only a file in large file storage (LFS) has a SHA-256 here. A gated model shows asterisks to those without access.
  std::string lfs_sha256;
};
// Of one page of /api/models/REPOSITORY/tree/COMMIT. Folders are left out.
Result<std::vector<ListedFile>> read_listing(std::string_view answer);

// Returns the query of the next page from a Link header, with its "?", or "" after the last page.
std::string next_page_query(std::string_view link);

enum class Token : uint8_t { kAbsent, kSent };
// Returns what a refusal means and what to do about it, or "" if its status says enough. Quotes nothing of the answer.
std::string explain_refusal(int status, const client::HttpHeaders& headers, Token token);

}  // namespace steppe::hub
