#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/changes/services.h"
#include "agent/schema/rpc.pb.h"

// What the commands share that act on a project's job, and need only its name from the files.
namespace steppe::cli {

inline constexpr Duration kStartLimit = std::chrono::minutes(10);

// Returns the job of the project that the flags name. kNotFound if there is none.
io::Task<Result<schema::Job>> deployed_job(Context& context, const Flags& flags);

// Returns the tasks of these services, or for none those of all. kNotFound lists the job's services.
Result<compose::Names> tasks_named(const schema::Job& job, const std::vector<std::string>& services);
compose::Names groups_with_tasks(const schema::Job& job, const compose::Names& tasks);

// Is empty before the node has reported it.
const schema::TaskState& state_of_task(const schema::AllocListStub& alloc, const std::string& task);
// Whether the task has ended well, and nothing else runs in its allocation.
bool has_completed(const schema::AllocListStub& alloc, const std::string& task);

// Asks the servers to look the task's tag up again, unless it names a digest.
void follow_tag(const schema::TaskGroup& group, const schema::Task& task, schema::JobRegisterRequest& request);
io::Task<Result<>> purge_project(Context& context, std::string name);
// Registers an edited copy of the stored job, with its file and its digests. Fails if the job has changed meanwhile.
io::Task<Result<schema::JobRegisterReply>> resubmit_job(Context& context, schema::JobRegisterRequest request);

// Reads -timeout, in seconds.
Result<std::optional<Duration>> kill_timeout_of(const Flags& flags);

// Waits until these groups have ended on their nodes, and kills what runs after `timeout`. Returns all of the job's
// allocations. With no groups named, it waits for all, also for those that an earlier version had.
io::Task<Result<schema::JobAllocationsReply>> await_stop(Context& context, const schema::Job& job,
                                                         compose::Names groups, std::optional<Duration> timeout);

// If this fails, the task's own grace period still ends it.
io::Task<Result<>> kill_task(Context& context, std::string alloc_id, std::string task);

// Returns the evaluation when it has run, or the one that has done its work.
io::Task<Result<schema::Evaluation>> await_evaluation(Context& context, std::string eval_id);
// Waits until each task of the allocations that an evaluation places has started or failed.
io::Task<Result<>> await_placed(Context& context, std::string eval_id);

// Waits for those services of the groups that are starting. Fails with the name of one that is unhealthy or does not start.
enum class HealthChecks : uint8_t { kHeed, kIgnore };
io::Task<Result<>> await_healthy(Context& context, const schema::Job& job, compose::Names groups, HealthChecks checks);

// Runs another command. Each option is -NAME=VALUE.
io::Task<int> delegate(Context& context, Run command, std::vector<std::string> options,
                       std::vector<std::string> operands);

}  // namespace steppe::cli
