#include "agent/client/standby/copy_holders.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/client/standby/copy_files.h"
#include "agent/services/providers/http_peer.h"
#include "init/io/posix_net.h"

namespace steppe::client {
namespace {

constexpr const char* kHolderFile = "holder";
constexpr Bytes kLargestHolderFile = Bytes::mib(1);
constexpr Duration kHolderCallLimit = std::chrono::seconds(3);

// (blocks)
Result<> store_holder(const std::string& directory, const schema::CopyHolder& holder) {
  if (holder.instances().empty()) return copy_files::remove_path(directory + "/" + kHolderFile);

  STEPPE_TRY_VOID(copy_files::make_subdirectory(directory, copy_files::kMoment));
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  const std::string bytes = holder.SerializeAsString();
  if (tree.read(kHolderFile, kLargestHolderFile).value_or("") == bytes) return {};
  return tree.write(kHolderFile, as_bytes(bytes), 0600, kernel::Beneath::Sync::kYes);
}

// (blocks) Returns them by the name of their directory.
Result<std::map<std::string, schema::CopyHolder>> read_holders(const std::string& root) {
  std::map<std::string, schema::CopyHolder> holders;
  const Result<kernel::Beneath> all = kernel::Beneath::at(root);
  if (!all.ok() && all.error().code() == Code::kNotFound) return holders;
  if (!all.ok()) return all.error();

  STEPPE_TRY(const auto entries, all->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    const Result<std::string> bytes = all->read(entry.name + "/" + kHolderFile, kLargestHolderFile);
    schema::CopyHolder holder;
    if (bytes.ok() && holder.ParseFromString(*bytes)) holders[entry.name] = std::move(holder);
  }
  return holders;
}

}  // namespace

void CopyHolders::identify_by(std::string certificate, std::string key) {
  tls_.certificate = std::move(certificate);
  tls_.key = std::move(key);
}

io::Task<Result<>> CopyHolders::note(std::string directory, schema::CopyHolder holder, std::stop_token stop) {
  auto store = std::bind_front(store_holder, std::move(directory), std::move(holder));
  co_return co_await disk_.run(std::move(store), {.stop = std::move(stop)});
}

io::Task<Result<>> CopyHolders::ask(std::string copy, schema::CopyHolder holder, std::stop_token stop) {
  const ClientContext& context = node_.client->context;
  const std::unique_ptr<io::Network> network = io::make_posix_network(node_.loop);
  providers::HttpPeer peer(node_.loop, *network, context.rng,
                           {.url = holder.url(), .tls = tls_, .headers = {}, .direct = true});

  http::Request request{.method = "GET", .path = std::format("/v1/client/standby/{}/{}", copy, context.node->id())};
  const auto answer = co_await peer.call(std::move(request), io::Deadline::in(node_.loop, kHolderCallLimit, stop));
  const std::string who = std::format("node {}, which has its standby copy,", holder.node_name());
  if (!answer.ok()) co_return answer.error().wrap(who + " does not answer");
  if (answer->status != 200) co_return Error(Code::kDenied, who + " may have taken over");
  co_return Result<>();
}

io::Task<Result<>> CopyHolders::check_not_failed_over(schema::Allocation alloc, std::stop_token stop) {
  STEPPE_CO_TRY(const auto holders, co_await disk_.run(std::bind_front(read_holders, root_), {.stop = stop}));
  const auto is_its = [&](const schema::InstanceName& one) {
    return one.namespace_() == alloc.namespace_() && one.job_id() == alloc.job_id() && one.name() == alloc.name();
  };
  for (const auto& [copy, holder] : holders) {
    if (std::ranges::any_of(holder.instances(), is_its)) STEPPE_CO_TRY_VOID(co_await ask(copy, holder, stop));
  }
  co_return Result<>();
}

}  // namespace steppe::client
