#include "agent/machine/rescue/start_orders.h"

#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <format>

#include "agent/server/core/servers.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/host_address.h"
#include "init/io/path_file.h"
#include "init/io/posix_disk.h"
#include "init/io/scope.h"
#include "init/machine/console/agent_socket.h"
#include "init/machine/restore_order.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::rescue {
namespace {

constexpr int kMostFirstServers = 16;

io::Task<void> keep_result(io::Task<Result<>> work, Result<>& result) { result = co_await std::move(work); }

Result<> run_to_end(const std::function<io::Task<Result<>>(io::Loop&)>& work) {
  STEPPE_TRY(const auto loop, io::EpollLoop::create(1));
  Result<> result;
  io::start_root(*loop, keep_result(work(*loop), result), [&] { loop->stop(); });
  loop->run();
  return result;
}

io::Task<bool> recovery_was_cut_off(io::Loop& loop, std::string server_dir) {
  if (io::kind_of_path(server_dir) != io::PathKind::kDirectory) co_return false;

  const auto directory = io::open_posix_directory(loop, server_dir, io::DiskCalls::kInline);
  if (!directory.ok()) co_return false;

  const auto identity = co_await server::read_identity(**directory);
  co_return identity.ok() && identity->has_value() && (*identity)->recovering;
}

// The order goes first, so that a recovery which cannot begin does not keep the agent from starting.
io::Task<Result<>> recover_server(io::Loop& loop, std::unique_ptr<server_files::ServerFiles> files,
                                  const kernel::Beneath& orders, std::string data_dir) {
  const bool ordered = orders.stat(kRecoveryOrder).ok();
  STEPPE_CO_TRY_VOID(orders.remove_tree(kRecoveryOrder));
  if (!ordered && !co_await recovery_was_cut_off(loop, data_dir + "/server")) co_return Result<>();

  STEPPE_CO_TRY_VOID(co_await files->recover_server(data_dir));
  std::fputs("==> The quorum is recovered: this server is now the cluster's only one\n", stderr);
  co_return Result<>();
}

io::Task<Result<>> restore_server(io::Loop& loop, std::unique_ptr<server_files::ServerFiles> files,
                                  server_files::ServerFiles::RestoreOrder order, std::string data_dir) {
  STEPPE_CO_TRY(const server_files::ServerFiles::PreparedRestore restore,
                co_await files->prepare_restore(std::move(order)));

  (void)::mkdir(data_dir.c_str(), 0711);  // The next step reports a failure.
  STEPPE_CO_TRY(const kernel::Beneath data, kernel::Beneath::at(data_dir));
  STEPPE_CO_TRY_VOID(data.remove_tree("server.new"));
  STEPPE_CO_TRY_VOID(co_await restore.write(data_dir + "/server.new"));

  if (data.stat("server").ok())
    STEPPE_CO_TRY_VOID(data.move("server", data, std::format("server.before-restore-{}", loop.wall().unix_ns)));
  STEPPE_CO_TRY_VOID(data.move("server.new", data, "server"));

  // This write also makes the renames durable.
  co_return enrollment::write_enrollment(data_dir, restore.own);
}

struct NamedServer {
  std::string http, rpc;
};

Result<NamedServer> read_named_server(const std::string& console_directory) {
  const std::string path = std::format("{}/{}", console_directory, console::kNamedServerFile);
  STEPPE_TRY(const std::string text, io::read_path(path, Bytes::kib(1)));

  const std::vector<std::string_view> lines = split(text, '\n');
  STEPPE_TRY(const io::HostAddress api, io::HostAddress::parse(lines[0], 4646));
  return NamedServer{api.text(), lines.size() > 1 ? std::string(lines[1]) : io::HostAddress{api.host, 4647}.text()};
}

void put_first(google::protobuf::RepeatedPtrField<std::string>& addresses, const std::string& first) {
  std::vector<std::string> ordered{first};
  for (const std::string& address : addresses) {
    if (address != first && std::ssize(ordered) < kMostFirstServers) ordered.push_back(address);
  }
  addresses.Assign(ordered.begin(), ordered.end());
}

}  // namespace

Result<> recover_if_ordered(server_files::MakeServerFiles files, const std::string& console_directory,
                            const std::string& data_dir) {
  const Result<kernel::Beneath> orders = kernel::Beneath::at(console_directory);
  if (!orders.ok()) return {};

  return run_to_end([&](io::Loop& loop) { return recover_server(loop, files(loop), *orders, data_dir); })
      .wrap("recover the quorum");
}

Result<> remember_named_server(const std::string& console_directory, const std::string& data_dir) {
  const Result<NamedServer> named = read_named_server(console_directory);
  if (!named.ok()) return {};
  Result<schema::Enrollment> own = enrollment::read_enrollment(data_dir);
  if (!own.ok()) return {};

  // The order goes first, so that a full disk costs only one start.
  STEPPE_TRY(const kernel::Beneath orders, kernel::Beneath::at(console_directory));
  STEPPE_TRY_VOID(orders.remove_tree(console::kNamedServerFile));

  put_first(*own->mutable_first_servers()->mutable_http(), named->http);
  put_first(*own->mutable_first_servers()->mutable_rpc(), named->rpc);
  return enrollment::write_enrollment(data_dir, *own);
}

machine::JoinToken with_named_server(const std::string& console_directory, machine::JoinToken token) {
  const Result<NamedServer> named = read_named_server(console_directory);
  if (!named.ok()) return token;

  token.addresses.insert(token.addresses.begin(), named->http);
  token.addresses.resize(std::min(token.addresses.size(), machine::JoinToken::kMostAddresses));
  return token;
}

Result<> restore_if_ordered(server_files::MakeServerFiles files, const std::string& data_dir,
                            const enrollment::Applicant& who, const Secret& first_token) {
  const std::filesystem::path place = std::filesystem::path(data_dir).parent_path() / "config";
  if (io::kind_of_path(place / machine::kRestoreKey) == io::PathKind::kMissing) return {};

  STEPPE_TRY(const kernel::Beneath config, kernel::Beneath::at(place));
  STEPPE_TRY(const std::string key_file, config.read(machine::kRestoreKey, Bytes::mib(2)));
  if (const std::string header = machine::restore_key_header(first_token); key_file.starts_with(header)) {
    server_files::ServerFiles::RestoreOrder order{.snapshot = place / machine::kRestoreSnapshot, .server = &who};
    order.admin_token = first_token;
    STEPPE_TRY(order.recovery_keys, server_files::parse_recovery_keys(key_file.substr(header.size())));
    STEPPE_TRY_VOID(run_to_end([&](io::Loop& loop) { return restore_server(loop, files(loop), order, data_dir); }));
    std::fputs("==> The cluster is restored from the snapshot of the set-up page\n", stderr);
  } else if (!key_file.empty()) {
    return {};
  }

  // The order ends durably before the agent runs: a second restore would undo what was written since.
  STEPPE_TRY_VOID(config.write(machine::kRestoreKey, {}, 0600, kernel::Beneath::Sync::kYes));
  STEPPE_TRY_VOID(config.remove_tree(machine::kRestoreSnapshot));
  return config.remove_tree(machine::kRestoreKey);
}

}  // namespace steppe::rescue
