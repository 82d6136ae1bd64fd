#include "agent/model/floor/floor.h"

#include "agent/model/version.h"

namespace steppe::model {

bool is_below_floor(std::string_view version) {
  if (version.empty()) return false;

  static const Version floor = Version::parse(kPreviousRelease, VersionSyntax::kLenient).value();
  const Result<Version> own = Version::parse(version, VersionSyntax::kLenient);
  return own.ok() && own->segments < floor.segments;
}

}  // namespace steppe::model
