#pragma once

#include <string_view>

// The floor is the oldest release that this one works with in full (decision 0510).
namespace steppe::model {

// Raise it after each release. tools/tidy/tidy reads this line, and then names the branches that can go.
inline constexpr std::string_view kPreviousRelease = "0.3.0";

// Takes a program's version, such as "0.2.0" or "0.3.0+g1a2b3c4d". Every release reports one, so a text that is no version
// is that of a simulated node, and is not below the floor.
bool is_below_floor(std::string_view version);

}  // namespace steppe::model
