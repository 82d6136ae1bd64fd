#pragma once

#include "agent/model/validate.h"

namespace steppe::server {

// Checks the job's `schedule` blocks, and makes their groups keep hours. Any thread.
void admit_schedules(schema::Job& job, model::Verdict& verdict);

}  // namespace steppe::server
