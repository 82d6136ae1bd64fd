#include <format>

#include "agent/cli/core/show.h"
#include "agent/cli/job/commands.h"
#include "agent/cli/job/job_standby.h"
#include "agent/schema/homes.pb.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// Homes outlive their job, so its name is taken as typed.
std::string homes_path(const Flags& flags) {
  return std::format("/v1/job/{}/homes", http::percent_encode(flags.words()[0]));
}

void print_homes(Context& context, const schema::HomeListReply& reply) {
  std::vector<std::vector<std::string>> rows{{"Instance", "Node ID", "Node Name", "Status", "Data"}};
  for (const schema::Home& home : reply.homes()) {
    for (const schema::HomeCopy& copy : home.copies()) {
      std::vector<std::string> data;
      for (const schema::HomeData& one : copy.data()) data.emplace_back(trim(one.kind() + " " + one.name()));
      rows.push_back({home.name(), short_id(copy.node_id(), false), copy.node_name(), copy.status(), join(data, ", ")});
    }
  }
  context.ui().line(table(rows));
}

io::Task<int> change_homes(Context& context, const Flags& flags, std::string action) {
  if (flags.words().size() != 2) co_return misused(context, "This command takes two arguments: <job> <node>");

  schema::HomeChangeRequest request;
  request.set_job_id(flags.words()[0]);
  request.set_node(flags.words()[1]);
  request.set_action(std::move(action));
  request.set_instance(flags.text("instance"));

  schema::HomeListReply reply;
  const Result<> changed = co_await context.put_into(homes_path(flags), {}, request, &reply);
  if (!changed.ok()) co_return fail(context, "changing the job's homes", changed.error());
  print_homes(context, reply);
  co_return 0;
}

}  // namespace

io::Task<int> job_home_list(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, "This command takes one argument: <job>");

  schema::HomeListReply reply;
  const Result<> got = co_await context.get_into(homes_path(flags), {}, &reply);
  if (!got.ok()) co_return fail(context, "listing the job's homes", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "homes");

  if (reply.homes().empty()) context.ui().line(std::format("No node has data of job \"{}\"", flags.words()[0]));
  else print_homes(context, reply);
  print_standbys(context, co_await standbys_of_job(context, flags));
  co_return 0;
}

io::Task<int> job_home_release(Context& context, const Flags& flags) { return change_homes(context, flags, "release"); }

io::Task<int> job_home_keep(Context& context, const Flags& flags) { return change_homes(context, flags, "keep"); }

}  // namespace steppe::cli
