// `job home copy` and `job home failover`.
#include "agent/cli/job/job_standby.h"

#include <algorithm>
#include <format>

#include "agent/cli/job/commands.h"
#include "agent/ingress/ingress_job.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr Duration kStandbyPollPeriod = std::chrono::milliseconds(100);
constexpr Duration kStandbyOutageLimit = std::chrono::minutes(1);

std::string standby_route(const Flags& flags, std::string_view verb) {
  return std::format("/v1/job/{}/{}", http::percent_encode(flags.words()[0]), verb);
}

schema::StandbyChangeRequest standby_request(const Flags& flags) {
  schema::StandbyChangeRequest request;
  request.set_job_id(flags.words()[0]);
  request.set_instance(flags.text("instance"));
  return request;
}

std::string age_of_copy(const Context& context, int64_t copied_at) {
  const Duration age(std::max<int64_t>(0, context.now_ns() - copied_at));
  return format_duration(std::chrono::duration_cast<std::chrono::seconds>(age));
}

std::string flaws_of_copy(const schema::Standby& standby) {
  std::vector<std::string> flaws;
  if (!standby.damage().empty()) flaws.push_back("damaged: " + standby.damage());
  for (const schema::LeftOutVolume& part : standby.moment().left_out()) {
    const std::string has = part.copied_at() == 0 ? "is left out" : "is as of " + date(part.copied_at());
    flaws.push_back(std::format("{} {} {}: {}", part.data().kind(), part.data().name(), has, part.error()));
  }
  return join(flaws, "; ");
}

void print_losses(Context& context, const schema::StandbyReply& reply) {
  for (const schema::Standby& standby : reply.standbys()) {
    if (!standby.has_loss()) continue;
    const auto loss = std::chrono::ceil<std::chrono::seconds>(Duration(standby.loss()));
    std::string text = standby.loss() == 0 ? "nothing" : std::format("up to {} of writes", format_duration(loss));
    if (standby.loss() != 0 && standby.unchanged()) text += ". The last refresh found no change";
    context.ui().line(printable(std::format("A failover of {} would lose {}", standby.set_name(), text)));
  }
}

void print_notes(Context& context, const schema::StandbyReply& reply) {
  for (const schema::Standby& standby : reply.standbys()) {
    if (standby.stretched_interval() != 0) {
      context.ui().line(printable(
          std::format("{} is copied only every {}, since that has paused its tasks for {}", standby.set_name(),
                      format_duration(Duration(standby.stretched_interval())),
                      format_duration(std::chrono::ceil<std::chrono::milliseconds>(Duration(standby.paused()))))));
    }
    const auto& skipped = standby.moment().skipped_files();
    if (!skipped.empty())
      context.ui().line(printable("Device files are left out: " + join({skipped.begin(), skipped.end()}, ", ")));
  }
}

void print_generations(Context& context, const schema::StandbyReply& reply) {
  std::vector<std::vector<std::string>> rows{{"ID", "Instance", "Node Name", "Taken", "Kept Until", "Kept For"}};
  for (const schema::Standby& standby : reply.standbys()) {
    for (const schema::Generation& kept : standby.generations()) {
      std::vector<std::string> names;
      for (const schema::MomentVolume& volume : kept.moment().volumes()) {
        if (std::ranges::contains(kept.kept_for(), volume.directory())) names.push_back(volume.data().name());
      }
      rows.push_back({kept.moment().id().substr(0, 8), standby.set_name(), kept.node_name(),
                      date(kept.moment().taken_at()),
                      kept.kept_until() == 0 ? "it is copied again" : date(kept.kept_until()), join(names, ", ")});
    }
  }
  if (rows.size() == 1) return;

  context.ui().line("\n" + context.ui().bold("Kept Generations"));
  context.ui().line(table(rows));
}

// Returns the instance's row once `is_over` says so, or nothing if it has none any more. Elections do not end the wait.
io::Task<Result<std::optional<schema::Standby>>> follow_standby(Context& context, const Flags& flags, std::string name,
                                                                std::function<bool(const schema::Standby&)> is_over) {
  for (MonoTime answered = context.loop().now();;) {
    schema::StandbyReply reply;
    const Result<> got = co_await context.get_into(standby_route(flags, "standby"), {}, &reply);
    if (!got.ok() && context.loop().now() - answered > kStandbyOutageLimit) co_return got.error();

    if (got.ok()) {
      answered = context.loop().now();
      const auto is_it = [&](const schema::Standby& one) { return one.instance().name() == name; };
      const auto row = std::ranges::find_if(reply.standbys(), is_it);
      if (row == reply.standbys().end()) co_return std::optional<schema::Standby>();
      if (is_over(*row)) co_return std::optional(*row);
    }
    co_await context.await_news(kStandbyPollPeriod);
  }
}

io::Task<Result<>> await_copy(Context& context, const Flags& flags, schema::Standby requested) {
  const std::string& name = requested.instance().name();
  const auto is_served = [&](const schema::Standby& row) {
    return row.served_requests() >= requested.requests() || row.requests() < requested.requests();
  };
  STEPPE_CO_TRY(const auto row, co_await follow_standby(context, flags, name, is_served));
  if (!row || row->requests() < requested.requests())
    co_return Error(Code::kCancelled, name + ": the request has ended");
  if (!row->fault().empty()) co_return Error(Code::kIo, name + ": " + row->error());

  const auto paused = std::chrono::ceil<std::chrono::milliseconds>(Duration(row->paused()));
  context.ui().line(
      printable(std::format("Copied {} to node {}: sent {} of {}, paused for {} ms", row->set_name(), row->node_name(),
                            size_text(row->sent_bytes()), size_text(row->moment().disk_bytes()), paused.count())));
  if (const std::string flaws = flaws_of_copy(*row); !flaws.empty()) co_return Error(Code::kIo, flaws);
  co_return Result<>();
}

io::Task<Result<>> await_failover(Context& context, const Flags& flags, schema::Standby begun) {
  const std::string& name = begun.instance().name();
  std::string shown;
  const auto is_over = [&](const schema::Standby& row) {
    const schema::Failover& failover = row.failover();
    if (failover.id() != begun.failover().id() || failover.status() != "running") return true;
    if (!failover.error().empty() && std::exchange(shown, failover.error()) != failover.error())
      context.ui().line(printable(std::format("==> {}: {}", name, shown)));
    return false;
  };
  STEPPE_CO_TRY(const auto row, co_await follow_standby(context, flags, name, is_over));
  if (!row || row->failover().id() != begun.failover().id())
    co_return Error(Code::kUncertain, name + ": the failover's record has ended. `job home list` shows the home");
  if (row->failover().status() != "complete")
    co_return Error(Code::kIo, std::format("{}: {}. Its home is unchanged", name, row->failover().error()));

  context.ui().line(
      printable(std::format("The home of {} is now node {}", begun.set_name(), row->failover().node_name())));
  for (const std::string& note : row->failover().notes()) context.ui().line(printable(note));
  if (begun.instance().namespace_() == ingress::kNamespace && begun.instance().job_id() == ingress::kJob)
    context.ui().line(
        std::format("Point your names to the address in `{} ingress status`, if it has changed", context.program()));
  co_return Result<>();
}

// False: the owner has said no.
io::Task<Result<bool>> show_and_confirm(Context& context, const Flags& flags, schema::StandbyChangeRequest request) {
  request.set_dry_run(true);
  schema::StandbyReply planned;
  STEPPE_CO_TRY_VOID(co_await context.put_into(standby_route(flags, "failover"), {}, request, &planned));

  for (const schema::Standby& standby : planned.standbys()) {
    context.ui().line(
        printable(std::format("The copy of {} on node {} is {} old ({}). It has the files of node {}, "
                              "and nothing that was written later",
                              standby.set_name(), standby.node_name(), age_of_copy(context, standby.copied_at()),
                              date(standby.copied_at()), standby.moment().node_name())));
    if (const std::string flaws = flaws_of_copy(standby); !flaws.empty()) context.ui().warn(printable(flaws));
    if (standby.fault() != "source-unfit" && request.choice().generation().empty())
      context.ui().warn("Its home still counts as up. If it is, `steppe node drain -enable -move-data` loses nothing");
  }
  if (flags.on("yes")) co_return true;

  const Result<bool> sure = co_await confirm(context, "Start on that copy?");
  co_return sure.ok() ? sure : sure.error().wrap("give -yes");
}

}  // namespace

io::Task<schema::StandbyReply> standbys_of_job(Context& context, const Flags& flags) {
  schema::StandbyReply reply;
  (void)co_await context.get_into(standby_route(flags, "standby"), {}, &reply);  // The homes are listed without them.
  co_return reply;
}

void print_standbys(Context& context, const schema::StandbyReply& reply) {
  if (reply.standbys().empty()) return;

  std::vector<std::vector<std::string>> rows{{"Instance", "Node Name", "Age", "Size", "Problem"}};
  for (const schema::Standby& standby : reply.standbys()) {
    std::string problem = standby.error().empty() ? flaws_of_copy(standby) : standby.error();
    if (standby.failover().status() == "running") problem = "failing over to node " + standby.failover().node_name();
    if (standby.failover().status() == "failed") problem = "failover failed: " + standby.failover().error();

    const bool exists = standby.has_moment();
    rows.push_back({standby.set_name(), standby.node_name(), exists ? age_of_copy(context, standby.copied_at()) : "",
                    exists ? size_text(standby.moment().disk_bytes()) : "", problem});
  }
  context.ui().line("\n" + context.ui().bold("Standby Copies"));
  context.ui().line(table(rows));
  print_losses(context, reply);
  print_notes(context, reply);
  print_generations(context, reply);
}

io::Task<int> job_home_copy(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");

  const schema::StandbyChangeRequest request = standby_request(flags);
  schema::StandbyReply reply;
  const Result<> asked = co_await context.put_into(standby_route(flags, "standby"), {}, request, &reply);
  if (!asked.ok()) co_return fail(context, "copying the job's data", asked.error());

  int status = 0;
  for (const schema::Standby& standby : reply.standbys()) {
    const Result<> copied = co_await await_copy(context, flags, standby);
    if (!copied.ok()) status = fail(context, "copying the job's data", copied.error());
  }
  co_return status;
}

io::Task<int> job_home_failover(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");

  schema::StandbyChangeRequest request = standby_request(flags);
  request.set_replace(flags.on("replace"));
  if (!flags.text("generation").empty()) request.mutable_choice()->set_generation(flags.text("generation"));
  if (flags.on("accept-damage")) request.mutable_choice()->set_damaged(true);
  const Result<bool> sure = co_await show_and_confirm(context, flags, request);
  if (!sure.ok()) co_return fail(context, "failing over", sure.error());
  if (!*sure) {
    context.ui().line("Nothing was changed");
    co_return 1;
  }

  schema::StandbyReply reply;
  const Result<> asked = co_await context.put_into(standby_route(flags, "failover"), {}, request, &reply);
  if (!asked.ok()) co_return fail(context, "failing over", asked.error());

  int status = 0;
  for (const schema::Standby& standby : reply.standbys()) {
    const Result<> done = co_await await_failover(context, flags, standby);
    if (!done.ok()) status = fail(context, "failing over", done.error());
  }
  co_return status;
}

}  // namespace steppe::cli
