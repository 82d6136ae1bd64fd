#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/ui.h"
#include "agent/schema/rollout.pb.h"

// Rollouts and their plans, as people read them. No newline at the end. Pure.
namespace steppe::cli {

enum class Detail : uint8_t { kShort, kAll };  // short: of long lists, what needs attention

// A table under its title; nothing without rows. `rows` begins with the columns' names.
std::string titled_table(std::string_view title, std::vector<Row> rows, Detail detail);

std::string rollout_status_text(const schema::Rollout& rollout);  // "paused: node-2: …"
std::string node_counts_text(const schema::Rollout& rollout);  // "2 done, 3 pending"
std::string turn_text(const schema::RolloutNode& node);  // "draining: waits for web"
std::string show_rollout(const schema::RolloutReply& reply, int64_t now_ns, Detail detail);
std::string show_rollout_plan(const schema::RolloutPlanReply& plan, Detail detail);

}  // namespace steppe::cli
