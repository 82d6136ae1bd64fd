#pragma once

#include <string>
#include <string_view>

#include "image/spec/spec.h"

namespace steppe::build {

// How apt-get indextargets is asked for the build host's sources ("Created-By: Packages").
inline constexpr std::string_view kSourceFormat = "$(REPO_URI) $(RELEASE) $(COMPONENT) $(SIGNED_BY)";

// What packages come from beside those sources, in the form of sources.list(5): `archive.components` of each that has the component main, and the
// security updates of Debian's archive, which lie beside it (mirror.example.org/debian, mirror.example.org/debian-security) unless the spec says
// where. `sources` is what apt printed of the host's. kNotFound says what the spec has to name. Pure.
Result<std::string> more_sources(std::string_view sources, const spec::Archive& archive);

}  // namespace steppe::build
