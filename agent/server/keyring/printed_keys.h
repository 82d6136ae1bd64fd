#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/base/secret.h"

// A recovery key is printed from a server's files, without its agent. The command leaves an empty file beside them, by
// which the server knows that its snapshots can be opened after its loss. Both functions block.
namespace steppe::server {

Result<> mark_key_as_printed(const std::string& server_dir, const Secret& key);
bool was_key_printed(const std::string& server_dir, std::string_view key_id);

}  // namespace steppe::server
