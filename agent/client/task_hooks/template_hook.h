#pragma once

#include "agent/client/context/template_rules.h"
#include "agent/client/hooks/task_hook.h"
#include "agent/client/task_sources/task_sources.h"

namespace steppe::client {

// Renders a task's templates, and again when what they read changes. Null without any. `rules` outlive the hook.
//
//   before an attempt   each template in order; the task waits for variables that do not exist yet
//   while it runs       one query waits for all that they read. A template whose variables changed is rendered; if its
//                       text differs from the file, that is replaced and its change_mode applies. One that lacks a
//                       variable now, or fails, leaves its file as it is. Files are looked at every two seconds
std::unique_ptr<TaskHook> make_template_hook(const TaskHookContext& context, const TaskInput& input,
                                             std::shared_ptr<TaskSources> sources, const TemplateRules& rules);

}  // namespace steppe::client
