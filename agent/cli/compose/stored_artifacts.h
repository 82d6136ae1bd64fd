#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "agent/cli/core/command.h"
#include "agent/schema/content.pb.h"

// Reads the seeds and uploads that the namespace's content has.
namespace steppe::cli {

// Returns nothing if no server has it.
io::Task<Result<std::optional<schema::ContentBlob>>> find_artifact(Context& context, std::string digest);
// Calls `take` with each piece, until that fails.
io::Task<Result<>> read_artifact(Context& context, const schema::ContentBlob& blob,
                                 std::function<Result<>(std::string_view)> take);

}  // namespace steppe::cli
