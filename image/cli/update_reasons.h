#pragma once

#include <string>
#include <vector>

#include "image/build/store.h"
#include "image/update/changes.h"

namespace steppe::cli {

// Debian's security tracker data, as the user names it.
struct SecurityData {
  std::string place;    // an absolute path, or an address with http:// or https://; empty: there is none
  std::string release;  // "trixie"; empty: the build host's
  std::string scratch;  // a directory for what is fetched
};

// Says of each change why: by the tracker, and by the package's changelog where that names no fix. The new packages are in the
// store. Data that was named and cannot be had is an error; a changelog that cannot is none.
Result<> find_reasons(std::vector<update::Change>& changes, const SecurityData& data, build::Store& store,
                      build::Workbench& bench, const build::Report& report);

// {"changes": [...], "version": ..., "build": BUILD}, with `build` as JSON; without the two where that is empty.
std::string update_json(const std::vector<update::Change>& changes, const std::string& version, std::string_view build);

}  // namespace steppe::cli
