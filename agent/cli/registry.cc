#include <algorithm>
#include <format>
#include <iterator>

#include "agent/cli/acl/commands.h"
#include "agent/cli/address/commands.h"
#include "agent/cli/alloc/commands.h"
#include "agent/cli/backup/commands.h"
#include "agent/cli/cluster/commands.h"
#include "agent/cli/command_names.h"
#include "agent/cli/compose/commands.h"
#include "agent/cli/compose/docker_words.h"
#include "agent/cli/container/commands.h"
#include "agent/cli/content/commands.h"
#include "agent/cli/core/advice.h"
#include "agent/cli/core/saved_contexts.h"
#include "agent/cli/data/commands.h"
#include "agent/cli/core/denial.h"
#include "agent/cli/debug/commands.h"
#include "agent/cli/declared/commands.h"
#include "agent/cli/files/commands.h"
#include "agent/cli/health/commands.h"
#include "agent/cli/ingress/commands.h"
#include "agent/cli/intention/commands.h"
#include "agent/cli/intention/connect_commands.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/machine/commands.h"
#include "agent/cli/node/commands.h"
#include "agent/cli/operator/commands.h"
#include "agent/cli/rollout/rebalance_command.h"
#include "agent/cli/secure/commands.h"
#include "agent/cli/tenancy/commands.h"
#include "agent/cli/volume/commands.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/power/power_commands.h"
#include "agent/cli/rollout/netboot_commands.h"
#include "agent/cli/rollout/rollout_commands.h"
#include "agent/cli/word_order.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::cli {

namespace {

// In the order of their names: a group stands before its subcommands.
std::vector<Command> make_commands() {
  std::vector<Command> all;
  add_acl_commands(all);
  add_alloc_commands(all);
  add_backup_commands(all);
  add_content_commands(all);
  add_cluster_commands(all);
  add_compose_commands(all);
  add_container_commands(all);
  add_data_commands(all);
  add_debug_command(all);
  add_files_commands(all);
  add_health_command(all);
  add_notify_commands(all);
  add_address_commands(all);
  add_ingress_commands(all);
  add_intention_commands(all);
  add_connect_commands(all);
  add_job_commands(all);
  add_machine_commands(all);
  add_node_commands(all);
  add_operator_commands(all);
  add_secure_commands(all);
  add_tenancy_commands(all);
  add_volume_commands(all);
  for (Command& command : all) {
    const bool asks_agent = command.run != nullptr && command.run != machine_configure && command.run != machine_validate;
    if (command.name.starts_with("machine ") && asks_agent) command.flags.push_back({"node", kText, "the machine of this node, by name or id"});
  }
  std::ranges::move(channel_commands(), std::back_inserter(all));
  std::ranges::move(declared_commands(), std::back_inserter(all));
  std::ranges::move(netboot_commands(), std::back_inserter(all));
  std::ranges::move(power_commands(), std::back_inserter(all));
  std::ranges::move(profile_commands(), std::back_inserter(all));
  std::ranges::move(rollout_commands(), std::back_inserter(all));
  all.push_back(rebalance_command());
  std::ranges::sort(all, {}, &Command::name);
  return all;
}

}  // namespace

std::span<const Command> commands() {
  static const std::vector<Command> all = make_commands();
  return all;
}

const std::vector<Spec>& common_flags() {
  static const std::vector<Spec> flags{{"address", kText, "the agent, http://127.0.0.1:4646 by default; STEPPE_ADDR, NOMAD_ADDR"},
                                       {"region", kText, "region; STEPPE_REGION, NOMAD_REGION"},
                                       {"namespace", kText, "namespace; STEPPE_NAMESPACE, NOMAD_NAMESPACE"},
                                       {"token", kText, "token; STEPPE_TOKEN, NOMAD_TOKEN"},
                                       {"accept", kList, "agree to a harm: its kind, or its ID as the refusal gives it"},
                                       {"no-color", kSwitch, "no colours; NOMAD_CLI_NO_COLOR"},
                                       {"force-color", kSwitch, "colours even without a terminal"},
                                       {"ca-cert", kText, "for https: file with the authorities to trust; STEPPE_CACERT, NOMAD_CACERT"},
                                       {"ca-path", kText, "directory of such files; STEPPE_CAPATH, NOMAD_CAPATH"},
                                       {"client-cert", kText, "certificate to show; STEPPE_CLIENT_CERT, NOMAD_CLIENT_CERT"},
                                       {"client-key", kText, "its key; STEPPE_CLIENT_KEY, NOMAD_CLIENT_KEY"},
                                       {"tls-server-name", kText, "name that the agent's certificate must have; STEPPE_TLS_SERVER_NAME, NOMAD_TLS_SERVER_NAME"},
                                       {"tls-skip-verify", kSwitch, "trust every certificate (insecure); STEPPE_SKIP_VERIFY, NOMAD_SKIP_VERIFY"},
                                       {"insecure", kSwitch, "the same"}};
  return flags;
}

namespace {

// Of Nomad's, so that nobody looks for a typing error.
constexpr std::string_view kNotBuilt[] = {
    "check", "deployment unblock", "operator client-state",
    "operator utilization", "setup"};

// Nomad's -yes only skips Nomad's questions, and scripts that have it know none of our harms.
Consent::Yes takes_yes_as_consent(const Command& command) {
  const bool counts = is_own_command(command.name) && std::ranges::contains(command.flags, "yes", &Spec::name);
  return counts ? Consent::Yes::kCounts : Consent::Yes::kDoesNotCount;
}

// The words that one may write behind these words: names of subcommands or, behind none, of commands.
std::vector<std::string_view> words_behind(std::string_view group) {
  std::vector<std::string_view> names;
  if (group.empty()) names.emplace_back("agent");
  for (const Command& command : commands()) {
    if (group.empty()) {
      if (command.name.find(' ') == std::string_view::npos) names.push_back(command.name);
      if (!command.alias.empty()) names.push_back(command.alias);
    } else if (command.name.starts_with(std::string(group) + " ")) {
      names.push_back(command.name.substr(group.size() + 1));
    }
  }
  return names;
}

// The word among `known` that means what `word` does in other programs.
std::string_view synonym_among(std::string_view word, const std::vector<std::string_view>& known) {
  constexpr std::string_view kSynonyms[] = {"list ls status", "status info inspect show get read describe",
                                            "delete remove rm purge deregister stop destroy", "restart reboot",
                                            "create add new apply put set", "logs log"};
  for (const std::string_view line : kSynonyms) {
    const std::vector<std::string_view> words = split(line, ' ');
    const auto found = std::ranges::find_first_of(words, known);
    if (found != words.end() && std::ranges::contains(words, word)) return *found;
  }
  return {};
}

// The group's own commands come first, and then those elsewhere: "steppe restart" is "steppe alloc restart".
std::string meant_command(std::string_view group, std::string_view word) {
  const std::string prefix = group.empty() ? "" : std::string(group) + " ";
  const std::vector<std::string_view> own = words_behind(group);
  std::string_view near = group.empty() ? std::string_view() : synonym_among(word, own);
  if (near.empty()) near = hcl::nearest_name(word, own);
  if (!near.empty()) return prefix + std::string(near);

  const std::string ending = " " + std::string(word);
  for (const std::string& start : {prefix, std::string()}) {
    for (const Command& command : commands()) {
      if (command.run != nullptr && command.name.starts_with(start) && command.name.ends_with(ending))
        return std::string(command.name);
    }
  }
  return "";
}

}  // namespace

std::string no_such_command(std::string_view program, std::string_view group, std::string_view word) {
  const std::string name = std::string(program) + (group.empty() ? "" : " ") + std::string(group);
  const std::string wanted = std::string(group) + (group.empty() ? "" : " ") + std::string(word);
  if (std::ranges::contains(kNotBuilt, wanted)) return std::format("{} {}: Nomad has this command, this version does not yet", name, word);
  std::string out = std::format("{}: no such {} \"{}\"", name, group.empty() ? "command" : "subcommand", printable(word));
  const std::string meant = meant_command(group, word);
  if (!meant.empty()) out += std::format("; did you mean \"{} {}\"?", program, meant);
  return out + "\n\n" + (group.empty() ? help_of_all(program) : help_of_group(group, program));
}

Found find_command(const std::vector<std::string>& words) {
  Found best;
  std::string name;
  for (size_t count = 1; count <= std::min<size_t>(4, words.size()); ++count) {
    if (words[count - 1].starts_with("-")) break;
    name += (count > 1 ? " " : "") + words[count - 1];
    for (const Command& command : commands()) {
      if (names_command(name, command.name) || (count == 1 && command.alias == name)) best = {&command, count};
    }
  }
  return best;
}

io::Task<int> run_command(Context& context, std::string program, std::vector<std::string> words) {
  context.set_program(program);
  context.set_line(words);
  // `machine -node NODE VERB` is `machine VERB -node NODE`.
  std::vector<std::string> aim;
  if (words.size() > 2 && words[0] == "machine" && (words[1] == "-node" || words[1].starts_with("-node="))) {
    const auto end = words.begin() + (words[1] == "-node" ? 3 : 2);
    aim.assign(words.begin() + 1, end);
    words.erase(words.begin() + 1, end);
  }
  respell_docker_words(words, commands(), common_flags());
  const Found found = find_command(words);
  if (found.command == nullptr) {
    context.ui().error(words.empty() ? help_of_all(program) : no_such_command(program, "", words[0]));
    co_return 127;
  }
  const Command& command = *found.command;
  context.set_command(std::string(command.name));
  context.ui().set_plain_refusals(is_own_command(command.name));
  words.erase(words.begin(), words.begin() + static_cast<ptrdiff_t>(found.words));
  if (command.run != nullptr) words.insert(words.begin(), aim.begin(), aim.end());
  const std::vector<Spec> specs = with(common_flags(), command.flags);
  const OrderedWords ordered = put_options_first(command.name, specs, words);
  const bool help = ordered.asks_for_help;
  if (command.run == nullptr) {
    if (!words.empty() && !words[0].starts_with("-")) {
      context.ui().error(no_such_command(program, command.name, words[0]));
      co_return 1;
    }
    context.ui().line(help_of_group(command.name, program));
    co_return help ? 0 : 1;
  }
  if (help) {
    context.ui().line(help_of(command, program));
    co_return 0;
  }
  Result<Flags> flags = Flags::parse(specs, ordered.words);
  if (!flags.ok()) {
    context.ui().error(flags.error().message() + "\n" + help_of(command, program));
    co_return 1;
  }
  // Requests are JSON, which would replace such bytes. Other arguments may be paths, or a program's own.
  for (const char* stored : {"description", "name", "message", "meta", "var"}) {
    if (!std::ranges::all_of(flags->list(stored), is_utf8)) co_return usage(context, std::format("-{} is not text in UTF-8: check the terminal's encoding", stored));
  }
  const auto of_template = std::ranges::find(command.flags, "t", &Spec::name);
  if (of_template != command.flags.end() && of_template->kind == kText && !flags->text("t").empty()) {
    // Of `job plan`, -json says what the file is.
    const char* json = std::ranges::contains(command.flags, "json-output", &Spec::name) ? "json-output" : "json";
    if (flags->on(json)) co_return usage(context, "Both json and template formatting are not allowed");
    context.set_output_template(flags->text("t"));
    flags->turn_on(json);
  }
  if (Result<> configured = context.configure(*flags); !configured.ok()) co_return fail(context, "initializing client", configured.error());
  Result<Consent> consent = Consent::of_command(*flags, takes_yes_as_consent(command));
  if (!consent.ok()) co_return usage(context, consent.error().message());
  context.consent() = std::move(*consent);
  if (is_destructive(command.name) && !flags->given("address") && wants_hints(context)) warn_of_other_cluster(context);
  if (command.name.starts_with("machine ") && flags->given("node") && !is_power_command(command)) {
    const Result<> aimed = co_await aim_at_machine(context, flags->text("node"));
    if (!aimed.ok()) co_return fail(context, "finding the node", aimed.error());
  }
  const int code = co_await command.run(context, *flags);
  if (code != 0) co_await explain_denial(context);
  co_return code;
}

}  // namespace steppe::cli
