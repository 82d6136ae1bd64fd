// The meta keys of groups: the input's lines are their values. What the checks accept must be readable.
#include <array>
#include <cstddef>
#include <cstdint>

#include "agent/model/group_checks/group_checks.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/groups/task_check.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace steppe;
  std::vector<std::string_view> lines = split({reinterpret_cast<const char*>(data), size}, '\n');
  lines.resize(5);
  for (const job_settings::Setting* setting : job_settings::kAll) (void)setting->parse(lines[0]);
  (void)job_settings::nearest(lines[0]);

  schema::Job job;
  job.set_type("service");
  (*job.mutable_meta())[job_settings::kTogether.key] = "true";
  for (const size_t index : std::array<size_t, 2>{0, 1}) {
    schema::TaskGroup& group = *job.add_task_groups();
    group.set_name(index == 0 ? "a" : "b");
    group.set_count(1);
    group.add_networks()->set_mode("bridge");
    (*group.mutable_meta())[job_settings::kAfter.key] = lines[index];
    (*group.mutable_meta())[job_settings::kNetworks.key] = lines[2];
    (*group.mutable_meta())[job_settings::kAliases.key] = lines[3];
    (*group.add_tasks()->mutable_meta())[job_settings::kCheck.key] = lines[4];
  }
  if (!model::check_group_keys(job).empty()) return 0;

  for (const schema::TaskGroup& group : job.task_groups()) {
    STEPPE_ASSERT(model::parse_dependencies(group).ok() && !model::names_of(group).empty());
    for (const std::string& word : model::task_check_of(group.tasks(0)).command.argv)
      STEPPE_ASSERT(model::with_secrets(word, [](std::string_view text) { return std::string(text); }) == word);
  }
  return 0;
}
