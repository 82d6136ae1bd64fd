#pragma once

#include <memory>

#include "init/base/log.h"

namespace steppe::agent {

// Passes records on to `next`, but a warning or error that repeats only once in ten seconds. Of those with one message and
// different fields, such as one for each of thousands of nodes, fifty pass. How many were left out is logged with the first
// record after those ten seconds, or when the sink is destroyed.
std::shared_ptr<log::Sink> count_repeated_warnings(std::shared_ptr<log::Sink> next);

}  // namespace steppe::agent
