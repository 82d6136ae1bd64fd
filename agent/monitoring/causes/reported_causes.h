#pragma once

#include <string>

#include "agent/schema/task_cause.h"

namespace steppe::schema {
class CheckState;
class TaskEvent;
}  // namespace steppe::schema

// Reads the causes that nodes report. Some events have none, so their texts are recognised
// here, and nowhere else. Add none: a new cause travels as data.
namespace steppe::conditions {

const std::string& event_text(const schema::TaskEvent& event);
schema::TaskCause cause_of(const schema::TaskEvent& event);

// A check's output: what the agent observed, and what the task wrote. Only the first may leave the cluster.
struct CheckAnswer {
  std::string result, body;
  int64_t refused_port = 0;
};
CheckAnswer answer_of(const schema::CheckState& check);

// Returns what the task wrote in a check's `text`, whose first `observed` bytes are the agent's.
std::string check_body(std::string_view text, size_t observed);

}  // namespace steppe::conditions
