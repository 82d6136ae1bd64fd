#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `image publish|list|remove` and `rollout …`: rows of the table of commands.
std::vector<Command> rollout_commands();
// `channel …`, in channel_commands.cc.
std::vector<Command> channel_commands();
// `machine profile …`, in profile_commands.cc.
std::vector<Command> profile_commands();

// image_commands.cc
io::Task<int> image_publish(Context& context, const Flags& flags);
io::Task<int> image_list(Context& context, const Flags& flags);
io::Task<int> image_remove(Context& context, const Flags& flags);

// Whether asking again may get another answer: no agent or leader is reached, or the one that was asked went away.
bool may_pass(const Error& error);

}  // namespace steppe::cli
