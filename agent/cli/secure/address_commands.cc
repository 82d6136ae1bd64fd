// `cluster address`: the public addresses of the servers' API.
#include <algorithm>
#include <format>

#include "agent/cli/secure/commands.h"
#include "agent/schema/enrollment.pb.h"

namespace steppe::cli {
namespace {

io::Task<Result<schema::ClusterAddressRequest>> fetch_public_addresses(Context& context) {
  schema::ClusterAuthorityReply reply;
  STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/cluster/ca", {}, &reply));

  schema::ClusterAddressRequest present;
  *present.mutable_addresses() = reply.servers().public_http();
  co_return present;
}

}  // namespace

Step cluster_address_list(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(const schema::ClusterAddressRequest present, co_await fetch_public_addresses(context));
  if (flags.on("json")) {
    print_json(context, present, "addresses");
    co_return Result<>();
  }

  if (present.addresses().empty()) context.ui().line("No public addresses");
  for (const std::string& address : present.addresses()) context.ui().line(address);
  co_return Result<>();
}

Step cluster_address_add(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(schema::ClusterAddressRequest request, co_await fetch_public_addresses(context));
  request.add_addresses(flags.words()[0]);
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/addresses", {}, request, nullptr));

  context.ui().line(
      "Members that are online learn this address now, and the others when they return.\n"
      "Keep their old address working until all have been online.");
  co_return Result<>();
}

Step cluster_address_remove(Context& context, const Flags& flags) {
  STEPPE_CO_TRY(schema::ClusterAddressRequest request, co_await fetch_public_addresses(context));
  const std::string& address = flags.words()[0];
  const auto is_named = [&](const std::string& known) { return known == address || known == address + ":4646"; };
  const auto found = std::ranges::find_if(request.addresses(), is_named);
  if (found == request.addresses().end())
    co_return Error(Code::kNotFound,
                    std::format("\"{}\" is not in `{} cluster address list`", address, context.program()));

  request.mutable_addresses()->erase(found);
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/cluster/addresses", {}, request, nullptr));
  context.ui().line("Members forget this address, unless they have joined by it.");
  co_return Result<>();
}

}  // namespace steppe::cli
