#pragma once

#include "init/base/result.h"
#include "init/hcl/source.h"

namespace steppe::schema {
class Job;
}  // namespace steppe::schema

namespace steppe::cli {

// Refuses the entries of `ports` that would keep a task from starting, each with its line in `file`. The servers
// refuse them too, but know no lines. Pure.
Result<> check_listed_ports(const schema::Job& job, const hcl::Source& file);

}  // namespace steppe::cli
