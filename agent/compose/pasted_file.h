#pragma once

#include <string>

#include "agent/compose/translate.h"

namespace steppe::compose {

// A project that consists of two texts, as in the web UI.
struct PastedFile {
  std::string compose, env;
  std::string name;  // of the project, unless the texts give one
};

// Reads no file. Refuses what needs the project's folder: builds, and binds that may be uploads. Its needs are notes.
Result<Translation> translate_pasted(const PastedFile& pasted, const TranslateOptions& recorded = {});

}  // namespace steppe::compose
