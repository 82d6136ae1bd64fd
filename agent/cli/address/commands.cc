#include "agent/cli/address/commands.h"

#include <format>

#include "agent/schema/addresses.pb.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kOneAddress = "This command takes one argument: <ip>";

io::Task<int> floating_add(Context& context, const Flags& flags) {
  if (flags.words().size() != 1) co_return misused(context, kOneAddress);
  const std::string space = context.options().space.empty() ? "default" : context.options().space;
  const Result<std::string> address = co_await declare_address(context, flags.words()[0], space);
  if (!address.ok()) co_return fail(context, "adding the address", address.error());

  context.ui().line(
      std::format("A group in the namespace {} gets it by: meta {{ steppe_address = \"{}\" }}", space, *address));
  co_return 0;
}

io::Task<int> floating_list(Context& context, const Flags& flags) {
  if (!flags.words().empty()) co_return misused(context, kNoArguments);
  const std::string space = flags.given("namespace") ? context.options().space : "*";
  schema::AddressListReply reply;
  const Result<> got = co_await context.get_into("/v1/addresses", in_space(space), &reply, "Addresses");
  if (!got.ok()) co_return fail(context, "listing the addresses", got.error());
  if (flags.on("json")) co_return print_json(context, reply, "addresses");

  std::vector<Row> rows{{"Address", "Namespace", "Job", "Node", "State"}};
  for (const schema::AddressStatus& one : reply.addresses()) {
    const std::string state = one.problem().empty() ? one.state() : one.state() + ": " + one.problem();
    rows.push_back({one.address(), one.namespace_(), one.job_id(), one.node_name(), state});
  }
  context.ui().line(reply.addresses().empty() ? "No floating addresses" : table(rows));
  co_return 0;
}

io::Task<int> floating_remove(Context& context, const Flags& flags) {
  if (flags.words().size() != 1 || flags.words()[0].empty()) co_return misused(context, kOneAddress);
  const auto removed =
      co_await context.request("DELETE", "/v1/addresses/" + http::percent_encode(flags.words()[0]), {});
  if (!removed.ok()) co_return fail(context, "removing the address", removed.error());

  context.ui().line("Removed " + flags.words()[0]);
  co_return 0;
}

}  // namespace

io::Task<Result<std::string>> declare_address(Context& context, std::string address, std::string space) {
  schema::AddressAddRequest request;
  request.set_address(std::move(address));
  request.set_for_namespace(std::move(space));
  schema::AddressReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/addresses", {}, request, &reply));
  co_return reply.declared().address();
}

void add_address_commands(std::vector<Command>& all) {
  all.push_back({"address", "", "floating addresses, which follow a job from node to node"});
  all.push_back(
      {"address add", "<ip>", "declare a free address of the local network for a namespace", {}, floating_add});
  all.push_back({"address list",
                 "",
                 "list them, with the nodes that hold them",
                 {{"json", kSwitch, "print JSON"}},
                 floating_list});
  all.push_back({"address remove", "<ip>", "forget one that no job uses", {}, floating_remove});
}

}  // namespace steppe::cli
