#pragma once

#include <cstdint>
#include <string_view>

#include "agent/endpoint/failure.h"

// A write with the parameter `cas` names the state that its author has read. 0 stands for an object that does not exist.
namespace steppe::endpoint {

// 409 for a write whose `cas` is out of date. `kind` is a noun, such as "policy".
Failure edit_conflict(std::string_view kind, uint64_t cas);

// Takes the place of a modify index for content that has none. It is never 0, and is exact as a number of JavaScript.
// Readers see it, so `content` must have no secret.
uint64_t revision_of(std::string_view content);

}  // namespace steppe::endpoint
