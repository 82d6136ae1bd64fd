#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/schema/conditions.pb.h"

namespace steppe::cli {

// kAlsoPending is for a command that is about to end: it includes those that have only just appeared.
enum class Conditions : uint8_t { kActive, kAlsoPending };

// They only add to a command's output. There are none if the servers do not give them, or the program runs as `nomad`.
io::Task<std::vector<schema::Condition>> job_conditions(Context& context, JobName job, Conditions which);
io::Task<std::vector<schema::Condition>> node_conditions(Context& context, std::string node_id);
Context::Read read_of_node_conditions(std::string node_id);

// The cause, what it quotes, and the next step. Each line but the first begins with `indent`.
std::string show_condition(const schema::Condition& condition, std::string_view indent);
// The section "Problems" of a status command, if there are any.
void print_problems(Context& context, const std::vector<schema::Condition>& conditions);

}  // namespace steppe::cli
