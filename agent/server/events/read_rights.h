#pragma once

#include <cstdint>
#include <string_view>

#include "agent/endpoint/dispatcher.h"

namespace steppe::server {

// The kinds of rows that search and the event stream show, by the right that each needs.
enum class Readable : uint8_t { kJobs, kNodes, kNodePools, kNamespaced, kAnything };

// Whether the caller may ask for this kind at all, in the request's namespace. Each row is still judged by itself.
// kNamespaced stands for variables and namespaces, whose rights go by path and name.
bool may_ask_for(const endpoint::Call& call, Readable kind);

// `read-job` in `space`.
bool may_read_jobs(const endpoint::Call& call, std::string_view space);

}  // namespace steppe::server
