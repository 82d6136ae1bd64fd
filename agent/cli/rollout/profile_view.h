#pragma once

#include <string>

#include "agent/cli/rollout/rollout_view.h"
#include "agent/schema/profile.pb.h"

// Shows profiles and their plans to people, without a newline at the end. Pure.
namespace steppe::cli {

std::string show_profile_plan(const schema::ProfilePlanReply& plan, Detail detail);
std::string show_profile(const schema::ProfileStatus& status, int64_t now_ns, Detail detail);
std::string show_profiles(const schema::ProfileListReply& list);

}  // namespace steppe::cli
