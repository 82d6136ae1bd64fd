#pragma once

#include <string>
#include <string_view>

#include "agent/cli/core/flags.h"
#include "init/base/result.h"

namespace steppe::cli {

// What a file describes to the API: a variable, a namespace. In HCL its names are those of the API's JSON in lower case
// with underscores: `modify_index` is "ModifyIndex".
struct SpecFile {
  std::string path;  // "-": standard input
  std::string_view type;  // of api_types.cc
  bool json = false;
};
// As the API's JSON. Errors name file, line and what is not known there.
Result<std::string> read_spec(const SpecFile& file);

}  // namespace steppe::cli
