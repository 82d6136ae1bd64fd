#include "agent/cli/rollout/rollout_commands.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/cli/core/command.h"
#include "agent/cli/core/input_file.h"
#include "agent/cli/operator/cluster_settings.h"
#include "agent/cli/rollout/rebalance_command.h"
#include "agent/cli/rollout/rollout_settings.h"
#include "agent/cli/rollout/rollout_view.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kLookAtRolloutAgain = std::chrono::seconds(1);
// The agent that is asked has its turn, too, and a trial that fails takes a quarter of an hour.
constexpr Duration kPatienceWithAgent = std::chrono::minutes(30);

// The one word is a file if it ends in .hcl or is "-", and else the image.
Result<schema::RolloutStartRequest> rollout_request(const Flags& flags) {
  if (flags.words().size() > 1)
    return Error(Code::kInvalid, "This command takes one argument, behind its flags: <image or file.hcl>");
  schema::RolloutStartRequest request;
  const std::string word = flags.words().empty() ? "" : flags.words()[0];
  if (word.ends_with(".efi")) {
    return Error(Code::kInvalid,
                 std::format("A rollout takes a published image: `steppe image publish {}` comes first", word));
  }
  if (word == "-" || lower(word).ends_with(".hcl")) {
    STEPPE_TRY(const std::string text, read_input_file(word, Bytes::mib(1), Input::kText));
    STEPPE_TRY(*request.mutable_spec(), parse_rollout_file(word, text));
  } else {
    request.mutable_spec()->set_image(word);
  }
  STEPPE_TRY_VOID(take_rollout_flags(flags, *request.mutable_spec()));
  return request;
}

bool anybody_has_a_turn(const schema::RolloutReply& reply) {
  for (const char* state : {"leased", "draining", "staged", "rebooting", "trial", "soaking"}) {
    const auto is_in_it = [&](const schema::RolloutNode& node) { return node.state() == state && !node.set_aside(); };
    if (std::ranges::any_of(reply.nodes(), is_in_it)) return true;
  }
  return false;
}

// Gives the exit code, once there is nothing more to wait for.
std::optional<int> end_of_following(const schema::RolloutReply& reply) {
  const schema::Rollout& rollout = reply.rollout();
  if (rollout.awaits_edge() && (rollout.turning_back() || rollout.nodes().contains("done")))
    return rollout.turning_back() ? 2 : 0;
  if (rollout.status() == "running" || anybody_has_a_turn(reply)) return std::nullopt;
  return rollout.status() == "complete" ? 0 : 2;
}

// Says each change until the rollout ends or stands still. 0: it is complete, 2: it is not. With -json it prints only
// the last state.
io::Task<int> follow_rollout(Context& context, const Flags& flags, std::string id) {
  std::map<std::string, std::string> said;  // by node
  uint64_t index = 0;
  std::optional<MonoTime> silent_since;
  while (true) {
    http::Query query;
    query.add("index", std::to_string(index));
    query.add("wait", "10s");
    schema::RolloutReply reply;
    const Result<> got = co_await context.get_into("/v1/rollout/" + id, std::move(query), &reply);
    const auto say = [&](const std::string& what) {
      if (!flags.on("json")) context.ui().line(date(context.now_ns()) + "  " + printable(what));
    };
    if (!got.ok()) {
      if (!silent_since && may_pass(got.error())) say("no answer for now; the rollout goes on without this command");
      if (!silent_since) silent_since = context.loop().now();
      if (!may_pass(got.error()) || context.loop().now() - *silent_since > kPatienceWithAgent) {
        co_return fail(context, "following the rollout", got.error());
      }
    } else {
      silent_since.reset();
      const schema::Rollout& rollout = reply.rollout();
      for (const schema::RolloutNode& node : reply.nodes()) {
        const std::string now = turn_text(node);
        if (std::exchange(said[node.node_id()], now) != now && node.state() != "pending") say(node.name() + ": " + now);
      }
      const std::string status = rollout_status_text(rollout);
      if (std::exchange(said[""], status) != status) say("rollout " + status);
      index = rollout.modify_index();
      if (const std::optional<int> code = end_of_following(reply)) {
        if (flags.on("json")) co_return std::max(print_json(context, reply), *code);

        context.ui().line("\n" + show_rollout(reply, context.now_ns(), Detail::kShort));
        if (rollout.awaits_edge())
          context.ui().line("\nThe rollout stays open. The remaining nodes are updated when they can be.");
        co_await follow_rebalance_of(context, id);
        if (*code == 0) co_await tell_of_finalize(context);
        co_return *code;
      }
    }
    (void)co_await io::sleep_for(context.loop(), kLookAtRolloutAgain, {});
  }
}

io::Task<int> rollout_plan(Context& context, const Flags& flags) {
  const Result<schema::RolloutStartRequest> request = rollout_request(flags);
  if (!request.ok()) co_return usage(context, request.error().message());
  schema::RolloutPlanReply reply;
  const Result<> done = co_await context.put_into("/v1/rollouts/plan", {}, *request, &reply);
  if (!done.ok()) co_return fail(context, "planning the rollout", done.error());
  if (flags.on("json")) co_return print_json(context, reply);
  context.ui().line(show_rollout_plan(reply, flags.on("verbose") ? Detail::kAll : Detail::kShort));
  co_return 0;
}

io::Task<int> begin_rollout(Context& context, const Flags& flags, std::string path,
                            const google::protobuf::Message& request) {
  schema::RolloutReply reply;
  const Result<> done = co_await context.put_into(path, {}, request, &reply);
  if (!done.ok()) co_return fail(context, "starting the rollout", done.error());
  const schema::Rollout& rollout = reply.rollout();
  if (flags.on("json") && flags.on("detach")) co_return print_json(context, reply);
  if (flags.on("json")) co_return co_await follow_rollout(context, flags, rollout.id());

  context.ui().line(
      printable(std::format("Rollout {} of {} has begun: {}. The cluster carries it out, with or without this command.",
                            short_id(rollout.id(), false), rollout.version(), node_counts_text(rollout))));
  if (flags.on("detach")) co_return 0;
  co_return co_await follow_rollout(context, flags, rollout.id());
}

io::Task<int> rollout_start(Context& context, const Flags& flags) {
  const Result<schema::RolloutStartRequest> request = rollout_request(flags);
  if (!request.ok()) co_return usage(context, request.error().message());
  co_return co_await begin_rollout(context, flags, "/v1/rollouts", *request);
}

io::Task<int> rollout_catch_up(Context& context, const Flags& flags) {
  schema::RolloutCatchUpRequest request;
  request.mutable_nodes()->Assign(flags.words().begin(), flags.words().end());
  co_return co_await begin_rollout(context, flags, "/v1/rollouts/catch-up", request);
}

std::string rollout_path(const Flags& flags) {
  return "/v1/rollout/" + (flags.words().empty() ? "latest" : http::percent_encode(flags.words()[0]));
}

io::Task<int> rollout_status(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return usage(context, "This command takes one argument or none: [rollout]");
  schema::RolloutReply reply;
  const Result<> got = co_await context.get_into(rollout_path(flags), {}, &reply);
  if (!got.ok()) co_return fail(context, "querying the rollout", got.error());
  if (flags.on("monitor")) co_return co_await follow_rollout(context, flags, reply.rollout().id());
  if (flags.on("json")) co_return print_json(context, reply);
  context.ui().line(show_rollout(reply, context.now_ns(), flags.on("verbose") ? Detail::kAll : Detail::kShort));
  if (reply.rollout().status() == "complete") co_await tell_of_finalize(context);
  co_return 0;
}

// pause, resume and abort.
io::Task<int> rollout_change(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return usage(context, "This command takes one argument or none: [rollout]");
  const std::string verb = context.command().substr(context.command().find(' ') + 1);
  http::Query query;
  if (flags.on("revert")) query.add("revert", "true");
  const Result<http::Response> done =
      co_await context.request("PUT", rollout_path(flags) + "/" + verb, std::move(query));
  schema::RolloutReply reply;
  const Result<> read = done.ok() ? read_answer(done->body, &reply) : Result<>(done.error());
  if (!read.ok()) co_return fail(context, "changing the rollout", read.error());
  context.ui().line(printable(
      std::format("Rollout {} is {}", short_id(reply.rollout().id(), false), rollout_status_text(reply.rollout()))));
  co_return 0;
}

io::Task<int> rollout_history(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, kNoArguments);
  schema::RolloutListReply reply;
  const Result<> got = co_await context.get_into("/v1/rollouts", {}, &reply, "Rollouts");
  if (!got.ok()) co_return fail(context, "listing rollouts", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "rollouts");
  std::vector<Row> rows{{"ID", "Image", "Digest", "Status", "Nodes", "Started"}};
  for (const schema::Rollout& one : reply.rollouts()) {
    rows.push_back({short_id(one.id(), flags.on("verbose")), one.version(), one.digest().substr(0, 12), one.status(),
                    node_counts_text(one), age(one.create_time(), context.now_ns(), flags.on("verbose"))});
  }
  context.ui().line(rows.size() == 1 ? "No rollouts" : table(rows));
  co_return 0;
}

io::Task<int> rollout_machines(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, kNoArguments);
  schema::MachineListReply reply;
  const Result<> got = co_await context.get_into("/v1/machines", {}, &reply, "Machines");
  if (!got.ok()) co_return fail(context, "listing machines", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "machines");
  std::ranges::sort(*reply.mutable_machines(), {}, &schema::MachineStub::name);
  std::vector<Row> rows{{"Node ID", "Name", "Status", "Image", "Digest", "Trial", "Arch", "Hardware", "Firmware"}};
  for (const schema::MachineStub& one : reply.machines()) {
    const schema::MachineReport& report = one.report();
    rows.push_back({short_id(one.node_id(), flags.on("verbose")), one.name(), one.status(), report.version(),
                    report.digest().substr(0, 12), report.trial() ? "yes" : "no", report.arch(), one.hardware(),
                    report.hardware().firmware()});
  }
  context.ui().line(rows.size() == 1 ? "No node is a machine that runs an image" : table(rows));
  co_return 0;
}

}  // namespace

bool may_pass(const Error& error) {
  return error.code() != Code::kInvalid && error.code() != Code::kDenied && error.code() != Code::kNotFound;
}

std::vector<Command> rollout_commands() {
  const Spec json{"json", kSwitch, "print JSON"}, verbose{"verbose", kSwitch, "full ids and more details"};
  std::vector<Spec> of_plan = rollout_flags(), of_start = rollout_flags();
  of_plan.insert(of_plan.end(), {json, verbose});
  of_start.insert(of_start.end(), {json, {"detach", kSwitch, "return at once"}});
  return {
      {"image", "", "images of the cluster; other subcommands (build, inspect, ...) go to the builder, steppe-image"},
      {"image list", "", "list those that are published", {json, verbose}, image_list},
      {"image publish",
       "<path>",
       "check a signed image (NAME.efi) and keep it on the servers, for rollouts",
       {json},
       image_publish},
      {"image remove", "<image>", "take one off the servers", {}, image_remove},
      {"rollout", "", "replace the image of the cluster's machines, one after the other"},
      {"rollout abort",
       "[rollout]",
       "end it: nodes that have begun their update finish it",
       {{"revert", kSwitch, "and take the nodes that are done back to the image they had"}},
       rollout_change},
      {"rollout catch-up",
       "[<node>...]",
       "repeat the last complete one for machines that have missed it",
       {json, {"detach", kSwitch, "return at once"}},
       rollout_catch_up},
      {"rollout history", "", "list rollouts", {json, verbose}, rollout_history},
      {"rollout machines", "", "list machines with their images and hardware", {json, verbose}, rollout_machines},
      {"rollout pause", "[rollout]", "update no further nodes", {}, rollout_change},
      {"rollout plan", "<image or file.hcl>", "show which node would go when, and what would move", of_plan,
       rollout_plan},
      {"rollout resume",
       "[rollout]",
       "go on, also with hardware that failed, and without nodes that are lost",
       {},
       rollout_change},
      {"rollout start", "<image or file.hcl>", "begin one, and follow it: ends with 2 unless it completes", of_start,
       rollout_start},
      {"rollout status",
       "[rollout]",
       "show one, by default the latest",
       {json, verbose, {"monitor", kSwitch, "follow it"}},
       rollout_status},
  };
}

}  // namespace steppe::cli
