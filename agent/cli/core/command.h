#pragma once

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "agent/cli/core/api_data.h"
#include "agent/cli/core/context.h"
#include "agent/cli/core/flags.h"

namespace steppe::schema {
class Deployment;
class Node;
}

namespace steppe::cli {

// Exit codes of the commands: 0 done, 1 refused or failed; `job plan` 0 nothing to do, 1 changes, 255 error.
using Run = io::Task<int> (*)(Context& context, const Flags& flags);

struct Command {
  std::string_view name;       // "job run"
  std::string_view arguments;  // "<path>"
  std::string_view summary;    // one line
  std::vector<Flags::Spec> flags;
  Run run = nullptr;           // null: a group of commands
  std::string_view alias = {}; // another name, "run"
};

// All commands but `agent`, in the order of their names.
std::span<const Command> commands();
// Flags that every command which talks to an agent takes.
const std::vector<Flags::Spec>& common_flags();

std::string help_of(const Command& command, std::string_view program);
std::string help_of_all(std::string_view program);
// Commands whose names begin with `group` and a space.
std::string help_of_group(std::string_view group, std::string_view program);

// What is said of a word that is no command, or no subcommand of `group`: the nearest one there is, and the list.
std::string no_such_command(std::string_view program, std::string_view group, std::string_view word);

// The command that the words name (aliases too), and how many words that took; null when there is none.
struct Found {
  const Command* command = nullptr;
  size_t words = 0;
};
Found find_command(const std::vector<std::string>& words);

// Runs the command that `words` (without the program's name) ask for. What it prints goes to the context's Ui.
io::Task<int> run_command(Context& context, std::string program, std::vector<std::string> words);

// ---- Pieces that several commands share ----

using Spec = Flags::Spec;
inline constexpr auto kSwitch = Flags::Spec::Kind::kSwitch;
inline constexpr auto kText = Flags::Spec::Kind::kText;
inline constexpr auto kList = Flags::Spec::Kind::kList;

// The one object whose id begins with `prefix`, by a list endpoint. Errors name the object: "No job(s) with prefix or ID".
io::Task<Result<std::string>> find_alloc(Context& context, std::string prefix);
io::Task<Result<std::string>> find_node(Context& context, std::string prefix);
io::Task<Result<std::string>> find_eval(Context& context, std::string prefix);
io::Task<Result<std::string>> find_deployment(Context& context, std::string prefix);
// The node that the agent itself is.
io::Task<Result<std::string>> own_node(Context& context);
struct JobName {
  std::string id;
  std::string space;
};
// With a filter: the one of those that pass it.
io::Task<Result<JobName>> find_job(Context& context, std::string prefix, std::string filter = {});
// The job's last deployment, where it has one.
io::Task<Result<std::optional<schema::Deployment>>> latest_deployment(Context& context, JobName name);

// The query of a request in this namespace; "" leaves it to the server.
http::Query in_space(const std::string& space);

// The allocation that the first word names. With -job it names a job, of which any allocation will do, with -group any of
// that group: a running one first, then the newest.
io::Task<Result<std::string>> alloc_of(Context& context, const Flags& flags);
io::Task<Result<std::string>> alloc_of_job(Context& context, JobName name, std::string group);

// Follows an evaluation to its end as `job run` shows it, and the deployment that it belongs to: a placement that failed may
// succeed meanwhile. 2 when something was not placed, 1 on errors and for a deployment that did not succeed.
io::Task<int> monitor_eval(Context& context, std::string eval_id, bool verbose);
// Follows a deployment until nothing of it is left to do: 0 when it succeeded, 2 when a group found no room for as long as
// its progress deadline, else 1. One whose canaries nobody promotes goes on.
io::Task<int> monitor_deployment(Context& context, std::string id, bool verbose);
// The same without the line that says so.
io::Task<int> watch_deployment(Context& context, std::string id, bool verbose);

// `node status` of one node.
io::Task<int> show_node(Context& context, const Flags& flags, schema::Node node);

// After a list: how to get the rest of it, when the last answer was a page.
void tell_next_page(Context& context);

// Prints a message as pretty JSON and gives 0.
int print_json(Context& context, const google::protobuf::Message& message, std::string_view list_field = {});

// Passes a body on as it comes.
http::BodySink printer(Ui& ui, bool to_stderr);

// Prints the error in the form "Error <doing>: <why>" and gives 1.
int fail(Context& context, std::string_view doing, const Error& error);
int usage(Context& context, std::string_view what);
// The same for words and flags that the command does not take so, and where to read what it takes.
int misused(Context& context, std::string_view what);

// GET `path`, printed for -json and -t as Nomad's commands do, whatever server it is: read_api_data() has the types.
io::Task<int> print_api(Context& context, std::string_view doing, std::string path, http::Query query, std::string_view type);
// The same of an answer that is there already, and of data that was read for this command's use.
int print_data(Context& context, std::string_view json, std::string_view type);
int print_value(Context& context, const gotemplate::Value& data);
DataUse data_use(const Context& context);
// An answer for commands that need no more than its fields.
io::Task<Result<gotemplate::Value>> get_data(Context& context, std::string path, http::Query query, std::string_view type);

// A table of an answer's objects, sorted by the first column; `none` when there are none. A column is a title and a field.
struct ApiColumn {
  std::string_view title, field;
};
io::Task<int> print_list(Context& context, const Flags& flags, std::string_view doing, std::string path, std::string_view type,
                         std::vector<ApiColumn> columns, std::string_view none);
// Writes a file to begin with, and says so unless -quiet; never over one that is there.
int write_example(Context& context, const Flags& flags, const std::string& path, std::string_view text, std::string_view what);

inline constexpr std::string_view kNoArguments = "This command takes no arguments";

// Asks whoever is at standard input: true for "y" alone, false for any other line. An error when nobody answers.
io::Task<Result<bool>> confirm(Context& context, std::string question);

}  // namespace steppe::cli
