#pragma once

#include <set>
#include <string>
#include <vector>

#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_hooks/deferred_restart.h"
#include "agent/client/templates/dependency.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

// What the `change_mode` of templates that changed together asks for. A restart makes the rest needless.
struct TemplateChanges {
  bool restart = false;
  bool lists_own_service = false;  // withdrawing it for a restart would change the templates again
  bool renews_credentials = false;  // The restart does not wait for the update lock.
  std::set<std::string> signals;
  std::vector<schema::ChangeScript> scripts;
  Duration splay{};

  void add(const schema::Template& changed);
};

io::Task<void> carry_out_changes(TaskHookContext context, TemplateChanges changes, DeferredRestart& restarts,
                                 std::stop_token stop);

// Whether the answers to `dependencies` show a service of this task.
bool lists_own_service(const TaskInput& input, const std::set<Dependency>& dependencies);

}  // namespace steppe::client
