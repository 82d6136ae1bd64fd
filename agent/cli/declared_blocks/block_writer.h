#pragma once

#include <map>
#include <string>

#include "agent/cli/declared_blocks/block_type.h"

// Writes objects of the API as HCL in which "${" is plain text. Pure.
namespace steppe::cli::declared {

// Both leave out defaults, and end in a newline.
std::string block_text(const BlockType& type, const Json& value);
std::string body_text(const BlockKeys& keys, const Json& value);

// The values by their keys, as in "rollout.window", without zeros. Equal declarations have equal fields. Write-only
// keys are left out, and a secret shows only that it is set.
std::map<std::string, std::string> shown_fields(const BlockKeys& keys, const Json& value);

std::string data_literal(std::string_view text);

}  // namespace steppe::cli::declared
