#include <format>

#include "agent/cli/machine/commands.h"
#include "agent/schema/machine.pb.h"
#include "init/io/wait.h"

namespace steppe::cli {
namespace {

constexpr Duration kAskForRepair = std::chrono::seconds(3), kWaitForRepair = std::chrono::hours(1);

io::Task<Result<schema::MachineInfoReply>> await_next_start(Context& context, const Flags& flags,
                                                            schema::MachineInfoReply before) {
  const MonoTime end = context.loop().now() + kWaitForRepair;
  while (context.loop().now() < end) {
    (void)co_await io::sleep_for(context.loop(), kAskForRepair, {});
    schema::MachineInfoReply now;
    const Result<> got = co_await context.get_into("/v1/machine/info", {}, &now);
    if (got.ok() && now.name() == before.name() && now.boot_id() != before.boot_id()) co_return now;

    // With its state partition back, the machine is the node that it was before the damage.
    if (!got.ok() && flags.given("node")) (void)co_await aim_at_machine(context, before.name());
  }
  co_return Error(Code::kTimeout, "the machine is not back yet: see its console, and later `steppe machine info`");
}

// Returns the command's exit status.
int print_repairs(Context& context, const schema::MachineInfoReply& info) {
  bool any = false, failed = false;
  for (const schema::MachineRepair& repair : info.repairs()) {
    if (repair.boot_id() != info.boot_id()) continue;
    any = true;
    failed = failed || repair.result() == "failed";

    context.ui().line(printable(std::format("/{} on {}: {}", repair.partition(), repair.device(), repair.result())));
    for (const std::string& line : repair.lines()) context.ui().line("  " + printable(line));
  }

  if (!any) context.ui().error("The machine is back, but has made no repair: see `steppe machine logs`.");
  if (failed) context.ui().error("If the disk is sound, `steppe machine wipe` makes the partitions new and empty.");
  return any && !failed ? 0 : 1;
}

}  // namespace

io::Task<int> machine_repair(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return usage(context, "This command takes no arguments");
  schema::MachineInfoReply before;
  const Result<> got = co_await context.get_into("/v1/machine/info", {}, &before);
  if (!got.ok()) co_return fail(context, "querying the machine", got.error());

  if (!flags.on("yes")) {
    const std::string question =
        std::format("{} reboots for a full repair of its partitions. Files that are damaged may be lost. Are you sure?",
                    printable(before.name()));
    const Result<bool> sure = co_await confirm(context, question);
    if (!sure.value_or(false)) co_return usage(context, "Nothing was repaired. -yes repairs without asking.");
  }

  schema::MachineEndReply reply;
  const Result<> ordered = co_await context.put_into("/v1/machine/repair", {}, schema::MachineEndRequest(), &reply);
  if (!ordered.ok()) co_return fail(context, "repairing the machine", ordered.error());
  context.ui().line(printable(reply.summary()));
  if (flags.on("detach")) co_return 0;

  const Result<schema::MachineInfoReply> after = co_await await_next_start(context, flags, std::move(before));
  if (!after.ok()) co_return fail(context, "waiting for the repair", after.error());
  co_return print_repairs(context, *after);
}

}  // namespace steppe::cli
