#pragma once

#include <optional>
#include <string>

#include "agent/compose/translate.h"

namespace steppe::compose {

// A project that consists of two texts, as in the web UI.
struct PastedFile {
  std::string compose, env;
  std::string name;  // of the project, unless the texts give one
  bool forces_name = false;  // `name` holds even then
};

// Reads no file. Refuses what needs the project's folder: builds, and binds that may be uploads.
Result<Translation> translate_pasted(const PastedFile& pasted, const TranslateOptions& recorded = {});

// Returns two texts that give `translation`, or nothing if the project needs more. Of .env they have only the entries that
// the project has looked up and needs.
std::optional<PastedFile> as_pasted_file(const Project& project, const TranslateOptions& options,
                                         const Translation& translation, Files& files);

}  // namespace steppe::compose
