#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace steppe::ui {

// One file of the built UI.
struct Asset {
  std::string_view path;  // "index.html", "assets/NAME-HASH.js"
  std::string_view content_type;
  size_t size;  // uncompressed
  std::string_view gzip;
};

// The build generates the definition (embed.js).
std::span<const Asset> assets();

}  // namespace steppe::ui
