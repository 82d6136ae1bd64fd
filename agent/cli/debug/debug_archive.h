#pragma once

#include <map>
#include <string>

#include "agent/cli/core/context.h"

namespace steppe::cli {

// Collects answers of the API, and packs them without their secrets.
class DebugArchive {
 public:
  explicit DebugArchive(Context& context) : context_(context) {}

  // Keeps the answer as NAME.json. A failure is also noted in the archive.
  io::Task<Result<>> capture(std::string name, std::string path, http::Query query = {});
  // Returns "null" if it was not captured.
  std::string_view answer(const std::string& name) const;
  size_t failures() const { return failures_.size(); }

  // Returns a compressed tar archive whose files are in `folder`.
  std::string pack(const std::string& folder) const;

 private:
  Context& context_;
  std::map<std::string, std::string> answers_, failures_;
};

}  // namespace steppe::cli
