#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/cli/declared_base/kind.h"
#include "agent/cli/declared_blocks/json_tree.h"

// Requests whose bodies and answers are plain JSON. A route is a path with an optional query.
namespace steppe::cli::declared::kinds {

using Step = io::Task<Result<>>;
using Rows = std::vector<Json>;

// Puts the member's value in the place of each "{Member}". An empty last segment is dropped.
std::string route_of(std::string_view pattern, const Json& value);

// Returns an absent value if the servers lack the object or the feature.
io::Task<Result<Json>> fetch_json(Session& session, std::string route);
// Makes one round trip of the fetches of that route for each value. An empty pattern stands for none.
io::Task<Context::ReadAhead> fetch_ahead(Session& session, std::string_view pattern, std::span<const Json> values);
io::Task<Result<Json>> put_json(Session& session, std::string route, Json body);
Step delete_at(Session& session, std::string route);

Result<Json> parse_json(std::string_view text);
// With its secrets.
Result<Json> json_of(const google::protobuf::Message& message);

}  // namespace steppe::cli::declared::kinds
