#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/value.pb.h"

// Reads and builds the API's JSON by paths such as "Config.JWKSURL". The path "" is the value itself. Pure.
namespace steppe::cli::declared {

using Json = schema::Value;

bool is_absent(const Json& value);  // or null

// Returns an absent value if there is none.
const Json& at(const Json& tree, std::string_view path);
// Makes the objects on the way.
Json& slot(Json& tree, std::string_view path);

std::vector<Json> items_at(const Json& tree, std::string_view path);
std::vector<std::string> texts_at(const Json& tree, std::string_view path);
std::map<std::string, Json> entries_at(const Json& tree, std::string_view path);

Json json_text(std::string_view text);
Json json_texts(const std::vector<std::string>& texts);
Json json_with(std::string_view path, Json value);

}  // namespace steppe::cli::declared
