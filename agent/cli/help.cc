#include "agent/cli/help.h"

#include <algorithm>
#include <format>

#include "agent/cli/core/command.h"

namespace steppe::cli {
namespace {

struct FirstCommand {
  std::string_view task, name, summary;
};
constexpr FirstCommand kFirstCommands[] = {
    {"Set up a cluster", "cluster init", "create a cluster on this host"},
    {"Set up a cluster", "cluster join", "add this host to a cluster"},
    {"Set up a cluster", "node status", "list nodes, or show one"},
    {"Set up a cluster", "ui", "open the web UI"},
    {"Run applications", "compose up", "run the Compose project in this folder"},
    {"Run applications", "job run", "run or update a job"},
    {"Run applications", "job status", "list jobs, or show one"},
    {"Run applications", "job stop", "stop a job"},
    {"Run applications", "var put", "store a secret"},
    {"Find a problem", "health", "show what is wrong, why, and what to do"},
    {"Find a problem", "alloc logs", "print a task's output"},
    {"Find a problem", "alloc exec", "run a command inside a task"},
};

// A test fails for a command that is missing here.
constexpr std::pair<std::string_view, std::string_view> kHelpSubjects[] = {
    {"Jobs", "job, compose, alloc, deployment, eval, scaling, container, content, fmt"},
    {"Network", "service, ingress, address, connect, intention"},
    {"Data", "var, volume, backup, plugin"},
    {"Monitoring", "health, status, log, notify, monitor, ui"},
    {"Cluster", "cluster, node, server, operator, system"},
    {"Access", "acl, login, context, namespace, quota, tls"},
    {"Machines", "machine, image, rollout, channel, netboot"},
    {"Agent", "agent, agent-info, config, version"},
};

constexpr Example kExamples[] = {
    {"alloc exec", "-job web sh", "Open a shell in an allocation of the job web"},
    {"alloc exec", "-task db 5fda9fcd ls -l /data", "Run a command in one task of an allocation"},
    {"alloc logs", "-f -job web", "Follow the output of an allocation of the job web"},
    {"alloc logs", "-stderr -tail -n 50 5fda9fcd", "Print the last 50 lines of an allocation's standard error"},
    {"cluster apply", "-prune site", "Apply the folder site, and remove what it no longer declares"},
    {"cluster export", "site", "Write the cluster's jobs and settings to the new folder site"},
    {"cluster init", "", "As root, create a cluster and print its join tokens"},
    {"cluster init", "-advertise 10.0.0.1", "Choose which of this host's addresses the others use"},
    {"cluster join", "TOKEN", "As root, join with a token from `cluster init` or `cluster token create`"},
    {"cluster plan", "-out site.plan site",
     "See what the folder would change, and save that for `cluster apply -plan`"},
    {"cluster token create", "-role server -uses 1 -ttl 1h", "Admit one more server within an hour"},
    {"compose up", "", "Run the project in this folder, or update what has changed"},
    {"compose up", "-node-pool sensors -every-node", "Run it on every device of a pool"},
    {"health", "", "Check the whole cluster"},
    {"health", "-job web", "Find out why the job web does not run"},
    {"ingress enable", "-email ops@example.org", "Serve HTTPS, with certificates from Let's Encrypt"},
    {"job plan", "web.nomad.hcl", "See what an edit would change"},
    {"job run", "web.nomad.hcl", "Run a job, and wait until it is healthy"},
    {"job run", "-detach -var tag=1.2 web.nomad.hcl", "Set one of the file's variables, and do not wait"},
    {"job status", "", "List the jobs"},
    {"job status", "web", "Show a job and its allocations"},
    {"job stop", "web", "Stop a job, which `job start` can run again"},
    {"job stop", "-purge web", "Stop it and delete its versions"},
    {"log search", "-job web -since 1h -i error", "Find the last hour's errors in all allocations of a job"},
    {"node drain", "-enable c1", "Move the allocations off the node c1"},
    {"node drain", "-disable c1", "Let it take allocations again"},
    {"node status", "", "List the nodes"},
    {"node status", "c1", "Show a node and what it runs"},
    {"operator snapshot save", "cluster.snapshot", "Back up the cluster's state, without the data in volumes"},
    {"ui", "-authenticate", "Open the web UI and sign in"},
    {"ui", "-authenticate -show-url", "Print that link, for a browser on another computer"},
    {"var put", "nomad/jobs/web password=@password.txt", "Store a file's content as a secret of the job web"},
    {"var put", "-force nomad/jobs/web user=shop password=sesame", "Replace all items of that variable"},
    {"volume create", "data.hcl", R"(Create a volume from a file with the lines type = "host" and name = "data")"},
};

Row help_row(std::string_view name, std::string_view text) { return {std::format("    {}", name), std::string(text)}; }

std::string option_table(const std::vector<Spec>& specs) {
  std::vector<Row> rows;
  rows.reserve(specs.size());
  for (const Spec& spec : specs)
    rows.push_back(help_row(std::format("-{}{}", spec.name, spec.kind == kSwitch ? "" : "=<value>"), spec.help));
  return table(rows);
}

std::string example_section(const Command& command, std::string_view program) {
  std::string out;
  for (const Example& example : kExamples) {
    if (example.command != command.name) continue;
    out += std::format("\n    # {}\n    {} {}{}{}\n", example.effect, program, command.name,
                       example.words.empty() ? "" : " ", example.words);
  }
  return out.empty() ? out : "\nExamples:" + out;
}

std::string program_usage(std::string_view program) {
  return std::format("Usage: {} [-version] [-help] <command> [args]\n", program);
}

}  // namespace

std::span<const Example> examples() { return kExamples; }

std::string help_of(const Command& command, std::string_view program) {
  std::string out =
      std::format("Usage: {} {} [options] {}\n\n  {}\n", program, command.name, command.arguments, command.summary);
  out += example_section(command, program);
  if (!command.flags.empty()) out += "\nOptions:\n" + option_table(command.flags) + "\n";
  return out + "\nGeneral options:\n" + option_table(common_flags());
}

std::string help_of_all(std::string_view program) {
  const auto line = [](std::string_view name, std::string_view text) {
    return std::format("    {:<13}  {}\n", name, text);
  };

  std::string out = program_usage(program);
  std::string_view task;
  for (const FirstCommand& command : kFirstCommands) {
    if (command.task != task) out += std::format("\n{}:\n", command.task);
    task = command.task;
    out += line(command.name, command.summary);
  }

  out += "\nCommands by subject:\n";
  for (const auto& [subject, names] : kHelpSubjects) out += line(subject, names);
  return out + std::format("\n`{0} <command> -help` explains one, and `{0} -help -all` lists them all.", program);
}

std::string command_index(std::string_view program) {
  std::vector<Row> rows;
  rows.push_back(help_row("agent", "run an agent"));
  for (const Command& command : commands()) {
    if (!command.name.contains(' ')) rows.push_back(help_row(command.name, command.summary));
    if (!command.alias.empty() && !command.alias.contains('-'))
      rows.push_back(help_row(command.alias, std::format("the same as {}", command.name)));
  }

  std::ranges::sort(rows);
  return program_usage(program) + "\nCommands:\n" + table(rows);
}

std::string help_of_group(std::string_view group, std::string_view program) {
  const std::string prefix = std::string(group) + " ";
  std::vector<Row> rows;
  for (const Command& command : commands()) {
    if (command.name.starts_with(prefix)) rows.push_back(help_row(command.name.substr(prefix.size()), command.summary));
  }
  return std::format("Usage: {} {} <subcommand> [options] [args]\n\nSubcommands:\n{}", program, group, table(rows));
}

}  // namespace steppe::cli
