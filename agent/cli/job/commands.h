#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class JobRegisterReply;
}

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_job_commands(std::vector<Command>& all);

io::Task<int> job_run(Context& context, const Flags& flags);
io::Task<int> job_validate(Context& context, const Flags& flags);
io::Task<int> job_plan(Context& context, const Flags& flags);
io::Task<int> job_list(Context& context, const Flags& flags);
io::Task<int> job_status(Context& context, const Flags& flags);
io::Task<int> job_stop(Context& context, const Flags& flags);
io::Task<int> job_history(Context& context, const Flags& flags);
io::Task<int> job_inspect(Context& context, const Flags& flags);
io::Task<int> job_revert(Context& context, const Flags& flags);
void tell_moved_images(Context& context, const schema::JobRegisterReply& reply);  // job_redeploy.cc
io::Task<int> job_redeploy(Context& context, const Flags& flags);
io::Task<int> job_init(Context& context, const Flags& flags);
io::Task<int> job_allocs(Context& context, const Flags& flags);
io::Task<int> job_deployments(Context& context, const Flags& flags);
io::Task<int> job_eval(Context& context, const Flags& flags);
io::Task<int> job_periodic_force(Context& context, const Flags& flags);
io::Task<int> deployment_fail(Context& context, const Flags& flags);
io::Task<int> deployment_pause(Context& context, const Flags& flags);
io::Task<int> deployment_promote(Context& context, const Flags& flags);
io::Task<int> deployment_resume(Context& context, const Flags& flags);
io::Task<int> job_promote(Context& context, const Flags& flags);
io::Task<int> job_start(Context& context, const Flags& flags);
io::Task<int> job_dispatch(Context& context, const Flags& flags);
io::Task<int> job_action(Context& context, const Flags& flags);
io::Task<int> job_scale(Context& context, const Flags& flags);
io::Task<int> job_scaling_events(Context& context, const Flags& flags);
io::Task<int> job_restart(Context& context, const Flags& flags);
io::Task<int> scaling_policy_list(Context& context, const Flags& flags);
io::Task<int> scaling_policy_info(Context& context, const Flags& flags);
io::Task<int> job_tag_apply(Context& context, const Flags& flags);
io::Task<int> job_tag_unset(Context& context, const Flags& flags);
io::Task<int> job_home_list(Context& context, const Flags& flags);
io::Task<int> job_home_release(Context& context, const Flags& flags);
io::Task<int> job_home_accept(Context& context, const Flags& flags);
io::Task<int> job_home_keep(Context& context, const Flags& flags);

}  // namespace steppe::cli
