#include "agent/cli/alloc/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

constexpr Spec kJobOnNode{"node", kText, "the argument is a job: its allocation on the node of this name or id"};

std::vector<Command> alloc_view_rows() {
  return {
      {"alloc", "", "inspect and control allocations, the running instances of jobs"},
      {"alloc checks",
       "<allocation>",
       "show the last results of health checks",
       {kVerbose, kJson, kTemplate},
       alloc_checks},
      {"alloc pause",
       "<allocation> [task]",
       "override the schedule of a task",
       {kVerbose, kTask, {"state", kText, "pause (default), run or scheduled"}, {"status", kSwitch, "show the state"}},
       alloc_pause},
      {"alloc list",
       "",
       "list the allocations of all jobs",
       {kVerbose, kJson, kTemplate, kFilter, kPerPage, kPageToken},
       alloc_list},
      {"alloc status",
       "[allocation]",
       "show an allocation and its tasks",
       {kVerbose, kJson, kTemplate, {"short", kSwitch, "only the outline"}, {"stats", kSwitch, "resource usage"}, kUi},
       alloc_status,
       "alloc-status"},
  };
}

std::vector<Command> alloc_exec_rows() {
  const std::vector<Spec> task{
      kJob, kTask, kGroup, {"user", kText, "in a container: user[:group] instead of the task's"}};
  const std::vector<Spec> session = with(task, {kJobOnNode,
                                                {"i", kSwitch, "pass standard input (default true)"},
                                                {"t", kSwitch, "use a terminal (default: when there is one)"}});
  return {
      {"alloc exec", "<allocation> <command> [args...]", "run a command inside a task",
       with(session, {{"e", kText, "escape character, kept for compatibility"}}), alloc_exec, "exec"},
      {"alloc debug", "<allocation> [command] [args...]", "run a shell from another image beside a container",
       with(session, {{"image", kText, "the image with the tools (default busybox:stable)"},
                      {"failed", kSwitch, "on the files of the last failed attempt, though the task runs again"}}),
       alloc_debug},
      {"alloc cp", "<source> <destination>", "copy files to or from <allocation>:<path> in a task", task, alloc_copy},
      {"alloc port-forward",
       "<allocation> [local-port:]<port>",
       "reach a port of an allocation from this computer",
       {kJob, kJobOnNode, kGroup},
       alloc_port_forward},
  };
}

std::vector<Command> alloc_fs_rows() {
  const std::vector<Spec> tail{{"n", kText, "how many lines from the end"},
                               {"c", kText, "how many bytes from the end"},
                               {"tail", kSwitch, "only the end"},
                               {"f", kSwitch, "follow"}};
  return {
      {"alloc fs", "<allocation> [path]", "look at an allocation's files",
       with({kVerbose,
             kJob,
             kJobOnNode,
             kGroup,
             {"H", kSwitch, "sizes in bytes"},
             {"stat", kSwitch, "show the file's properties"}},
            tail),
       alloc_fs, "fs"},
      {"alloc logs", "<allocation> [task]", "print a task's output",
       with({kVerbose,
             kJob,
             kJobOnNode,
             kTask,
             kGroup,
             {"stderr", kSwitch, "standard error"},
             {"stdout", kSwitch, "standard output (default)"}},
            tail),
       alloc_logs, "logs"},
  };
}

std::vector<Command> alloc_status_rows() {
  return {
      {"alloc restart",
       "<allocation> [task]",
       "restart tasks where they are",
       {kVerbose, kTask, {"all-tasks", kSwitch, "also those that have ended"}},
       alloc_restart},
      {"alloc signal",
       "<allocation> [task]",
       "send a signal to tasks",
       {kVerbose, kTask, {"s", kText, "the signal, SIGKILL by default"}},
       alloc_signal},
      {"alloc stop",
       "<allocation>",
       "stop an allocation and place it anew",
       {kDetach, kVerbose, {"no-shutdown-delay", kSwitch, "do not wait for the shutdown delay"}},
       alloc_stop},
  };
}

}  // namespace

void add_alloc_commands(std::vector<Command>& all) {
  add_rows(all, alloc_view_rows());
  add_rows(all, alloc_exec_rows());
  add_rows(all, alloc_fs_rows());
  add_rows(all, alloc_status_rows());
}

}  // namespace steppe::cli
