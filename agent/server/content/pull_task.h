#pragma once

#include <string>

#include "agent/schema/job.pb.h"

namespace steppe::content {

// What a node without an allocation needs to ask a registry about a task's image.
struct PullTask {
  schema::Task task;  // has the driver, and the keys of the config that a pull reads
  bool lacks_credentials = false;  // They have a variable that only an allocation knows.
};

PullTask pull_task_of(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task,
                      const std::string& image);

}  // namespace steppe::content
