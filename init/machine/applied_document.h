#pragma once

#include <optional>
#include <string>
#include <vector>

#include "init/base/result.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::machine {

// The document that was applied over the machine's API: on the state partition, and, where that cannot be written, in memory until the
// end of this power-on. One in memory counts before one on the partition, which is older. Below a root that is "/" but in tests; all calls block.
inline constexpr std::string_view kAppliedName = "steppe.hcl";
// In the run directory: the one of which the agent's configuration was made. What needs a reboot counts as it says until then. Not there: none.
inline constexpr std::string_view kStartedName = "started.hcl";

// A directory that can be written now, with what people are shown for its file, and whether that outlives a reboot.
struct AppliedPlace {
  kernel::Beneath directory;
  std::string shown;  // "/state/config/steppe.hcl"
  bool stays = false;
};
// The better one first; none: a machine without a place to keep anything.
std::vector<AppliedPlace> applied_places(const std::string& root);

struct AppliedDocument {
  std::string shown, text;
  bool stays = false;
};
// Durable before it returns, in the first of the places that takes it. Another `name` is for a file that belongs to the document.
Result<AppliedDocument> keep_applied(const std::vector<AppliedPlace>& places, const std::string& text, std::string_view name = kAppliedName);
// What is kept; nullopt when nothing was applied.
Result<std::optional<AppliedDocument>> read_applied(const std::string& root);

}  // namespace steppe::machine
