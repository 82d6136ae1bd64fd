#include "agent/cli/power/power_commands.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/cli/core/input_file.h"
#include "agent/cli/core/shared_flags.h"
#include "agent/cli/core/terminal.h"
#include "agent/model/advice/command_line.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/power.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/saved_text.h"
#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Bytes kMaxPasswordFile = Bytes::kib(4);

Result<std::string> power_path(const Flags& flags) {
  if (flags.words().size() + (flags.given("node") ? 1 : 0) != 1 || (!flags.words().empty() && flags.words()[0].empty()))
    return {Code::kInvalid, "This command takes one argument: <machine>"};
  return "/v1/power/" + http::percent_encode(flags.words().empty() ? flags.text("node") : flags.words()[0]);
}

io::Task<Result<std::string>> read_password(Context& context, std::string path) {
  std::string text;
  if (path != "-") {
    STEPPE_CO_TRY(text, read_secret_file("-password-file", path, kMaxPasswordFile, Input::kBytes));
  }
  for (std::array<std::byte, 256> piece; path == "-" && !text.contains('\n') && text.size() < kMaxPasswordFile.count;) {
    STEPPE_CO_TRY(const size_t size, co_await read_input(context.loop(), 0, piece, {}));
    if (size == 0) break;
    text += as_text({piece.data(), size});
  }

  STEPPE_CO_TRY(text, decode_text("-password-file", text));
  text.resize(std::min(text.find_first_of("\r\n"), text.size()));
  if (text.empty()) co_return Error(Code::kInvalid, "its first line is empty");
  co_return text;
}

Result<schema::PowerControl> control_of(const Context& context, const Flags& flags) {
  const bool of_redfish = flags.given("redfish") || flags.given("user") || flags.given("password-file") ||
                          flags.given("system") || flags.given("pin");
  if (of_redfish == flags.given("job") || (of_redfish && flags.given("meta")))
    return {Code::kInvalid, "Name either a controller with -redfish, -user and -password-file, or a job with -job"};

  schema::PowerControl control;
  if (of_redfish) {
    schema::RedfishControl& redfish = *control.mutable_redfish();
    redfish.set_url(flags.text("redfish"));
    redfish.set_username(flags.text("user"));
    redfish.set_system(flags.text("system"));
    redfish.set_pin(flags.text("pin"));
    return control;
  }

  schema::JobControl& job = *control.mutable_job();
  job.set_job_id(flags.text("job"));
  job.set_namespace_(context.options().space);
  for (const std::string& pair : flags.list("meta")) {
    const size_t equals = pair.find('=');
    if (equals == 0 || equals == std::string::npos) return {Code::kInvalid, "-meta takes KEY=VALUE, not " + pair};
    (*job.mutable_meta())[pair.substr(0, equals)] = pair.substr(equals + 1);
  }
  return control;
}

io::Task<int> power_set(Context& context, const Flags& flags) {
  const Result<std::string> path = power_path(flags);
  const Result<schema::PowerControl> control = control_of(context, flags);
  if (!path.ok() || !control.ok()) co_return misused(context, (path.ok() ? control.error() : path.error()).message());

  schema::PowerSetRequest request;
  *request.mutable_control() = *control;
  if (flags.given("password-file")) {
    const Result<std::string> password = co_await read_password(context, flags.text("password-file"));
    if (!password.ok()) co_return fail(context, "reading the password", password.error());
    request.set_password(*password);
  }

  schema::PowerReply reply;
  const Result<> done = co_await context.put_into(*path, {}, request, &reply);
  if (!done.ok()) co_return fail(context, "setting how the machine is switched", done.error());
  context.ui().line(printable(reply.summary()));
  co_return 0;
}

io::Task<int> power_remove(Context& context, const Flags& flags) {
  const Result<std::string> path = power_path(flags);
  if (!path.ok()) co_return misused(context, path.error().message());

  const Result<http::Response> answer = co_await context.request("DELETE", *path, {});
  schema::PowerReply reply;
  const Result<> done = answer.ok() ? read_answer(answer->body, &reply) : Result<>(answer.error());
  if (!done.ok()) co_return fail(context, "removing how the machine is switched", done.error());
  context.ui().line(printable(reply.summary()));
  co_return 0;
}

std::string means_of(const schema::PowerStub& machine) {
  const schema::PowerControl& control = machine.control();
  if (control.has_redfish()) return control.redfish().url() + control.redfish().system();
  if (control.has_job()) return std::format("{} in {}", control.job().job_id(), control.job().namespace_());
  return join({machine.wake().macs().begin(), machine.wake().macs().end()}, " ");
}

io::Task<int> power_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  schema::PowerListReply reply;
  const Result<> got = co_await context.get_into("/v1/power", {}, &reply, "Machines");
  if (!got.ok()) co_return fail(context, "listing the machines", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "machines");

  std::vector<Row> rows{{"Name", "Status", "Method", "By"}};
  for (const schema::PowerStub& one : reply.machines())
    rows.push_back({one.name(), one.status(), one.method(), means_of(one)});
  context.ui().line(reply.machines().empty() ? "No machines" : table(rows));
  co_return 0;
}

// Only the job knows whether the machine was switched.
io::Task<int> follow_power_job(Context& context, schema::PowerReply reply) {
  constexpr Duration kPatience = std::chrono::minutes(5);
  const std::string path = "/v1/job/" + http::percent_encode(reply.dispatched_job_id());
  const MonoTime deadline = context.loop().now() + kPatience;
  std::string outcome = "has not ended after " + format_duration(kPatience);

  while (context.loop().now() < deadline) {
    const Result<gotemplate::Value> job = co_await get_data(context, path, in_space(reply.namespace_()), "Job");
    if (!job.ok()) co_return fail(context, "following the job", job.error());
    if (text_in(*job, "Status") != "dead") {
      co_await context.await_news(std::chrono::milliseconds(500));
      continue;
    }

    schema::JobAllocationsReply ran;
    const Result<> got =
        co_await context.get_into(path + "/allocations", in_space(reply.namespace_()), &ran, "Allocations");
    if (!got.ok()) co_return fail(context, "following the job", got.error());
    if (std::ranges::contains(ran.allocations(), "complete", &schema::AllocListStub::client_status)) {
      context.ui().line("The job has succeeded");
      co_return 0;
    }
    outcome = "has failed";
    break;
  }

  context.ui().error(std::format(
      "The job {}: see {}", outcome,
      CommandLine("job status").in(reply.namespace_()).operand(reply.dispatched_job_id()).quoted(context.program())));
  co_return 2;
}

io::Task<int> show_switched(Context& context, const Flags& flags, Result<http::Response> answer) {
  schema::PowerReply reply;
  if (answer.ok() && answer->status / 100 != 2) answer = refusal(*answer);
  const Result<> done = answer.ok() ? read_answer(answer->body, &reply) : Result<>(answer.error());
  if (!done.ok()) co_return fail(context, "switching the machine", done.error());

  context.ui().line(printable(reply.summary()));
  if (reply.dispatched_job_id().empty() || flags.on("detach")) co_return 0;
  co_return co_await follow_power_job(context, std::move(reply));
}

io::Task<int> power_on(Context& context, const Flags& flags) {
  const Result<std::string> path = power_path(flags);
  if (!path.ok()) co_return misused(context, path.error().message());

  Result<http::Response> answer = co_await context.exchange("PUT", *path + "/on", {});
  co_return co_await show_switched(context, flags, std::move(answer));
}

io::Task<int> power_cycle(Context& context, const Flags& flags) {
  const Result<std::string> path = power_path(flags);
  if (!path.ok()) co_return misused(context, path.error().message());

  Result<http::Response> answer = co_await context.exchange("PUT", *path + "/cycle", {});
  co_return co_await show_switched(context, flags, std::move(answer));
}

}  // namespace

std::vector<Command> power_commands() {
  const Spec node{"node", kText, "the machine, in place of the argument"};
  const Spec detach{"detach", kSwitch, "do not wait for a job that switches it"};
  return {
      {"machine power", "", "how the cluster switches each machine on"},
      {"machine power list",
       "",
       "list the machines, and how each is switched on",
       {{"json", kSwitch, "print JSON"}},
       power_list},
      {"machine power remove", "<machine>", "forget its controller or job", {node}, power_remove},
      {"machine power set",
       "<machine>",
       "name the Redfish controller or the job that switches it",
       {node,
        {"redfish", kText, "the controller's address, https://HOST"},
        {"user", kText, "the controller's user"},
        {"password-file", kText, "a file whose first line is that user's password; - is standard input"},
        {"system", kText, "the id of the system, if the controller has several"},
        {"pin", kText, "the controller's key, sha256//BASE64 (default: the stored one, else the first that it shows)"},
        {"job", kText, "a parameterized job, which gets the meta action and machine"},
        {"meta", kList, "further meta for the job, KEY=VALUE"}},
       power_set},
      {"machine powercycle",
       "<machine>",
       "switch a machine off and on: by its controller or job, or else by its clock's alarm",
       {node, detach, kConsent},
       power_cycle},
      {"machine poweron",
       "<machine>",
       "switch a machine on: by its controller or job, or else by wake-on-LAN",
       {node, detach},
       power_on},
  };
}

}  // namespace steppe::cli
