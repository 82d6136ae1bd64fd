#include "agent/server/enrollment/public_addresses.h"

#include <algorithm>
#include <format>

#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/state/tables/tables.h"
#include "init/io/host_address.h"
#include "init/machine/machine_config.h"

namespace steppe::server {
namespace {

constexpr std::string_view kPublicAddressesRow = "api";
constexpr int kMaxPublicAddresses = 4;

}  // namespace

schema::ClusterServers public_addresses(const state::Snapshot& snapshot) {
  return tables::kPublicAddresses.find(snapshot, kPublicAddressesRow).value_or(schema::ClusterServers());
}

io::Task<endpoint::Outcome<uint64_t>> store_public_addresses(Core& core, schema::ClusterAddressRequest request) {
  if (!cluster_authority(core.store.snapshot()))
    co_return endpoint::bad_request("only members learn addresses: `steppe cluster adopt` makes the agents members");

  schema::ClusterServers row;
  for (const std::string& text : request.addresses()) {
    const Result<io::HostAddress> address = io::HostAddress::parse(text, 4646);
    if (!address.ok() || !machine::check_server(text).ok())
      co_return endpoint::bad_request(
          std::format("\"{:.80}\" is no address: expected HOST or HOST:PORT, without https://", text));
    if (!std::ranges::contains(row.public_http(), address->text())) row.add_public_http(address->text());
  }
  if (row.public_http_size() > kMaxPublicAddresses)
    co_return endpoint::bad_request(std::format("a cluster has at most {} public addresses", kMaxPublicAddresses));

  ItemBatch batch;
  if (row.public_http().empty()) batch.erase(tables::kPublicAddresses, kPublicAddressesRow);
  else batch.put(tables::kPublicAddresses, kPublicAddressesRow, row);
  co_return co_await batch.commit(core);
}

}  // namespace steppe::server
