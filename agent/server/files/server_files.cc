#include "agent/server/files/server_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <optional>

#include "agent/lib/filter/filter.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/hosts/restored_server.h"
#include "agent/server/keyring/key_keeper.h"
#include "agent/server/keyring/printed_keys.h"
#include "agent/server/membership/recovery.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/state/packed.h"
#include "agent/state/store.h"
#include "agent/state/writer.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_disk.h"
#include "init/json/writer.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::agent {
namespace {

constexpr size_t kReadAtOnce = 1 << 20;
constexpr size_t kShownAtOnce = 64 << 10;

struct SnapshotInFile {
  schema::SnapshotFileHead head;
  uint64_t size = 0;
  std::vector<state::PersistReader::Counted> counted;
  std::unique_ptr<state::Writer> state;
};

io::Task<Result<SnapshotInFile>> read_snapshot(io::Loop& loop, std::string path) {
  std::error_code failed;
  const std::filesystem::path whole = std::filesystem::absolute(path, failed);
  const std::string parent = whole.parent_path().string();
  if (failed || !std::filesystem::is_directory(parent, failed))
    co_return Error(Code::kNotFound, std::format("{}: there is no such directory", parent));
  STEPPE_CO_TRY(const auto directory, io::open_posix_directory(loop, parent, io::DiskCalls::kInline));
  STEPPE_CO_TRY(const auto file, co_await directory->open(whole.filename().string(), io::OpenMode::kRead));
  SnapshotInFile out;
  server::SnapshotFileReader reader;
  state::PersistReader state;
  std::string bytes(kReadAtOnce, '\0');
  while (true) {
    STEPPE_CO_TRY(const size_t count, co_await file->read_at(out.size, std::as_writable_bytes(std::span(bytes))));
    if (count == 0) break;
    out.size += count;
    STEPPE_CO_TRY(const auto slices, reader.feed(as_bytes(bytes).first(count)));
    for (const std::string& slice : slices) {
      STEPPE_CO_TRY(const std::string unpacked, state::unpack_slice(slice));
      STEPPE_CO_TRY_VOID(state.feed(as_bytes(unpacked)));
    }
  }
  STEPPE_CO_TRY_VOID(reader.finish());
  out.counted = state.counted();
  STEPPE_CO_TRY(out.state, state.finish());
  out.head = reader.head();
  co_return out;
}

// Rows as a JSON object of lists, handed on as it grows.
class StateText {
 public:
  StateText(std::string filter, http::BodySink sink) : filter_(std::move(filter)), sink_(std::move(sink)) {}

  void begin() { writer_.begin_object(); }
  io::Task<Result<>> end() {
    writer_.end_object();
    text_.push_back('\n');
    return sink_(text_);
  }

  // `each` calls what it is given with every message of the type.
  template <class M, class Each>
  io::Task<Result<>> list(std::string_view name, Each each) {
    std::optional<filter::Filter> filter;
    if (!filter_.empty()) {
      auto made = filter::Filter::make(filter_, *M::descriptor());
      if (made.ok()) filter = *std::move(made);
      else refusal_ = made.error();
      fits_ = fits_ || filter;
    }
    writer_.key(name);
    writer_.begin_array();
    const auto show = [&](const M& message) {
      if (!filter_.empty() && (!filter || !filter->matches(message).value_or(false))) return;
      schema::write_json(message, &writer_);
    };
    each(show);
    writer_.end_array();
    if (text_.size() >= kShownAtOnce) STEPPE_CO_TRY_VOID(co_await sink_(std::exchange(text_, {})));
    co_return Result<>();
  }
  // An expression that suits none of the lists.
  Result<> judge() const { return filter_.empty() || fits_ ? Result<>() : Result<>(*refusal_); }

 private:
  std::string filter_;
  http::BodySink sink_;
  std::string text_;
  json::Writer writer_{&text_, json::Style::kPretty};
  std::optional<Error> refusal_;
  bool fits_ = false;
};

constexpr auto kForward = state::Order::kForward;

io::Task<Result<>> show_all(const state::Snapshot& state, StateText& text) {
  text.begin();
  STEPPE_CO_TRY_VOID(co_await text.list<schema::Allocation>("Allocs", [&](const auto& show) {
    state.each_alloc({}, kForward,
                     [&](const state::AllocView& alloc) { return show(alloc.decode(state::WithJob::kYes)), true; });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::Deployment>("Deployments", [&](const auto& show) {
    state.each_deployment({}, kForward, [&](const state::DeploymentView& one) { return show(one.decode()), true; });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::Evaluation>("Evals", [&](const auto& show) {
    state.each_eval({}, kForward, [&](const state::EvalView& eval) { return show(eval.decode()), true; });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::JobSummary>("JobSummaries", [&](const auto& show) {
    state.each_job({}, kForward, [&](const state::JobView& job) { return show(job.summary()), true; });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::Job>("JobVersions", [&](const auto& show) {
    state.each_job({}, kForward, [&](const state::JobView& job) {
      for (const state::JobVersionView& version : state.job_versions(job.ns(), job.id())) show(version.decode());
      return true;
    });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::Job>("Jobs", [&](const auto& show) {
    state.each_job({}, kForward, [&](const state::JobView& job) { return show(job.decode()), true; });
  }));
  STEPPE_CO_TRY_VOID(co_await text.list<schema::NodePool>("NodePools", [&](const auto& show) {
    state.each_node_pool({}, kForward, [&](const schema::NodePool& pool) { return show(pool), true; });
  }));
  co_return co_await text.list<schema::Node>("Nodes", [&](const auto& show) {
    state.each_node({}, kForward, [&](const state::NodeView& node) { return show(node.decode()), true; });
  });
}

// A server's directories, held against any agent.
struct ServerPlace {
  kernel::Fd lock;
  std::unique_ptr<io::Directory> directory, raft_directory;
};

bool is_directory(const std::string& path) {
  std::error_code failed;
  return std::filesystem::is_directory(path, failed);
}

Result<ServerPlace> lock_place(io::Loop& loop, const std::string& data_dir) {
  std::error_code failed;
  const std::string whole = std::filesystem::absolute(data_dir, failed).string();
  const std::string server = whole + "/server";
  if (!is_directory(server + "/raft"))
    return Error(Code::kNotFound, std::format("{}: no server's data there; give the agent's data_dir", data_dir));
  ServerPlace place;
  auto lock = kernel::lock_file(whole + "/lock");
  if (!lock.ok()) {
    const bool busy = lock.error().code() == Code::kUnavailable;
    return std::move(lock).error().wrap(busy ? std::format("an agent uses {}: stop it first", data_dir) : data_dir);
  }
  place.lock = *std::move(lock);
  STEPPE_TRY(place.directory, io::open_posix_directory(loop, server, io::DiskCalls::kInline));
  STEPPE_TRY(place.raft_directory, io::open_posix_directory(loop, server + "/raft", io::DiskCalls::kInline));
  return place;
}

io::Task<Result<>> write_restored(io::Loop& loop, std::shared_ptr<server::RestoredServer> server, std::string path) {
  std::error_code failed;
  std::filesystem::create_directories(path + "/raft", failed);
  if (!failed) std::filesystem::permissions(path, std::filesystem::perms::owner_all, failed);
  if (failed) co_return Error::from_errno(failed.value(), "mkdir " + path);

  STEPPE_CO_TRY(const auto directory, io::open_posix_directory(loop, path, io::DiskCalls::kInline));
  STEPPE_CO_TRY(const auto raft_directory, io::open_posix_directory(loop, path + "/raft", io::DiskCalls::kInline));
  co_return co_await server->write(loop, *directory, *raft_directory);
}

}  // namespace

io::Task<Result<server_files::ServerFiles::SnapshotSummary>> LocalServerFiles::inspect_snapshot(std::string path) {
  STEPPE_CO_TRY(const SnapshotInFile file, co_await read_snapshot(loop_, std::move(path)));
  SnapshotSummary out{.created_ns = file.head.created_ns(),
                      .index = file.head.index(),
                      .term = file.head.term(),
                      .cluster_id = file.head.cluster_id(),
                      .region = file.head.region(),
                      .program = file.head.program(),
                      .cluster_version = file.head.cluster_version(),
                      .file_bytes = file.size,
                      .rows = {}};
  for (const state::PersistReader::Counted& one : file.counted)
    out.rows.push_back({std::string(one.kind), one.records, one.bytes});
  std::ranges::stable_sort(out.rows, std::greater(), &Rows::bytes);
  co_return out;
}

io::Task<Result<>> LocalServerFiles::show_snapshot(std::string path, std::string filter, http::BodySink sink) {
  STEPPE_CO_TRY(SnapshotInFile file, co_await read_snapshot(loop_, std::move(path)));
  state::Store store;
  store.install(std::move(file.state));
  // An expression that suits none of the lists leaves them all empty: nothing was printed yet when it is refused.
  StateText text(std::move(filter), std::move(sink));
  STEPPE_CO_TRY_VOID(co_await show_all(store.snapshot(), text));
  STEPPE_CO_TRY_VOID(text.judge());
  STEPPE_CO_TRY_VOID(
      co_await text.list<schema::SnapshotFileHead>("SnapshotMeta", [&](const auto& show) { show(file.head); }));
  co_return co_await text.end();
}

io::Task<Result<std::vector<std::string>>> LocalServerFiles::recovery_keys(std::string data_dir) {
  std::error_code failed;
  const std::string place = std::filesystem::absolute(data_dir, failed).string() + "/server";
  if (!std::filesystem::is_directory(place, failed))
    co_return Error(Code::kNotFound, std::format("{}: no server keeps its data there", place));
  STEPPE_CO_TRY(const auto directory, io::open_posix_directory(loop_, place, io::DiskCalls::kInline));
  STEPPE_CO_TRY(const std::vector<Secret> keys, co_await server::read_recovery_keys(*directory));
  std::vector<std::string> out;
  out.reserve(keys.size());
  for (const Secret& key : keys) {
    out.push_back(base64(as_bytes(key.reveal())));
    (void)server::mark_key_as_printed(place, key);  // A full or read-only disk must still give its key.
  }
  co_return out;
}

io::Task<Result<server_files::ServerFiles::Standing>> LocalServerFiles::look_at_server(std::string data_dir) {
  STEPPE_CO_TRY(const ServerPlace place, lock_place(loop_, data_dir));
  STEPPE_CO_TRY(const auto server,
                co_await server::StoppedServer::open(loop_, rng_, *place.directory, *place.raft_directory));
  const state::Snapshot state = server->snapshot();
  const server::ServerIdentity& identity = server->identity();
  Standing out{.cluster_id = identity.cluster_id,
               .last_index = server->last_index(),
               .last_term = server->last_term(),
               .uncertain = server->uncertain(),
               .jobs = state.job_count(),
               .nodes = state.node_count(),
               .allocs = state.alloc_count(),
               .members = {}};
  std::vector<server::ServerInfo> members = server::stored_servers(state);
  if (members.empty()) members = identity.servers;
  for (const server::ServerInfo& one : members)
    out.members.push_back({one.name, one.rpc_address, one.id, one.id == identity.id});
  co_await server->close();
  co_return out;
}

io::Task<Result<std::string>> LocalServerFiles::recover_server(std::string data_dir) {
  STEPPE_CO_TRY(const ServerPlace place, lock_place(loop_, data_dir));
  STEPPE_CO_TRY(const auto server,
                co_await server::StoppedServer::open(loop_, rng_, *place.directory, *place.raft_directory));
  const Result<> recovered = co_await server->recover();
  co_await server->close();
  if (!recovered.ok()) co_return Error(recovered.error());
  co_return server->identity().cluster_id;
}

io::Task<Result<server_files::ServerFiles::PreparedRestore>> LocalServerFiles::prepare_restore(RestoreOrder order) {
  using Purpose = server::RestoredServer::Purpose;
  STEPPE_CO_TRY(SnapshotInFile file, co_await read_snapshot(loop_, order.snapshot));
  const auto restored = std::make_shared<server::RestoredServer>(rng_, std::move(file.state), file.head.region());
  STEPPE_CO_TRY_VOID(restored->unlock(order.recovery_keys));

  PreparedRestore prepared;
  prepared.old_cluster = restored->old_cluster();
  prepared.pushed_files = content::pushed_digests(restored->snapshot());
  const Purpose purpose = order.drill ? Purpose::kDrill : Purpose::kReplacement;
  if (order.replaces_member) restored->allow_replacing_client();
  STEPPE_CO_TRY(prepared.own, restored->take_over(*order.server, purpose, loop_.wall()));
  STEPPE_CO_TRY_VOID(restored->hold_jobs_with_data());
  if (!order.admin_token.empty())
    STEPPE_CO_TRY_VOID(restored->add_admin_token("restore on " + order.server->name, order.admin_token, loop_.wall()));
  prepared.write = std::bind_front(write_restored, std::ref(loop_), restored);
  co_return prepared;
}

std::unique_ptr<server_files::ServerFiles> make_server_files(io::Loop& loop) {
  return std::make_unique<LocalServerFiles>(loop, io::system_rng());
}

}  // namespace steppe::agent
