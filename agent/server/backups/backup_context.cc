#include "agent/server/backups/backup_context.h"

#include "agent/lib/cipher/cipher.h"
#include "agent/model/alloc_status.h"
#include "agent/schema/codec.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/snapshots/directory_store.h"
#include "agent/server/volumes/move_link.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/restic/gateway.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/restic/version.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kResticLimit = std::chrono::hours(24), kBriefStepLimit = std::chrono::seconds(30);
constexpr Duration kUnlockLimit = std::chrono::seconds(10);
// A node ends a run about which it has not been asked for a minute.
constexpr Duration kNodeSilenceLimit = std::chrono::seconds(45);

}  // namespace

BackupContext::BackupContext(Core& of_server, endpoint::Caller& nodes, io::Network& network, std::string server_dir,
                             std::function<SnapshotContent()> capture)
    : core(of_server),
      capture_state(std::move(capture)),
      volumes_(of_server),
      network_(network),
      server_dir_(std::move(server_dir)) {
  volumes_.nodes = &nodes;
  core.has_foreign_backups = std::bind_front(&BackupContext::has_foreign_backups, this);
}

BackupContext::~BackupContext() { core.has_foreign_backups = nullptr; }

// An instance that has had a home or a backup in this cluster has lost its files by the owner's word.
io::Task<Result<bool>> BackupContext::has_foreign_backups(std::string home_key) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto settings = tables::kBackupSettings.find(snapshot, kBackupSettingsRow);
  if (!settings || settings->taken_over_at() == 0 || snapshot.item(tables::kHomes, home_key)) co_return false;

  const volumes::DataSet set = volumes::data_set(snapshot, home_key);
  if (std::ranges::any_of(set.repositories, &schema::BackupRepository::has_latest)) co_return false;

  // A project's backups are under the name of one of its services.
  const schema::InstanceName& first = set.instance;
  std::set<std::string> instances{std::string(split(home_key, '\0').back())};
  if (const auto view = snapshot.job(first.namespace_(), first.job_id()); view && !set.whole_jobs.empty()) {
    const schema::Job job = view->decode();
    for (const schema::TaskGroup& group : job.task_groups())
      instances.insert(model::alloc_name(job.id(), group.name(), 0));
  }

  STEPPE_CO_TRY(const BackupTarget target, stored_target());
  STEPPE_CO_TRY(const auto store, open_store(target, io::Deadline::in(core.loop, kUnlockLimit)));
  for (const std::string& instance : instances) {
    const std::string path = restic::home_repository(first.namespace_(), first.job_id(), instance);
    STEPPE_CO_TRY(const auto backups, co_await store->files_below(path + "/snapshots"));
    if (!backups.empty()) co_return true;
  }
  co_return false;
}

Result<BackupTarget> BackupContext::stored_target() {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto item = snapshot.item(tables::kBackupSettings, kBackupSettingsRow);
  if (!item) return {Code::kNotFound, "no backups are set up: run `steppe backup setup`"};

  STEPPE_TRY(const Keyring::Opened opened, core.keyring->open_item(tables::kBackupSettings, *item));
  BackupTarget target;
  target.index = tables::kBackupSettings.row_index(snapshot, kBackupSettingsRow);
  if (!target.settings.ParseFromString(opened.shown) || !target.keys.ParseFromString(opened.secret.reveal()))
    return {Code::kCorrupt, "the settings of backups are damaged: set them up again, with their secret"};
  return target;
}

Result<std::unique_ptr<SnapshotStore>> BackupContext::open_store(const BackupTarget& target, io::Deadline deadline) {
  const std::string& where = target.settings.target();
  if (where.starts_with('/'))
    return make_directory_store(directories_.try_emplace(where, core.loop).first->second, where, server_dir_, deadline);

  schema::SnapshotSchedule bucket;
  bucket.set_target(where);
  bucket.set_endpoint(target.settings.endpoint());
  bucket.set_region(target.settings.region());
  bucket.set_ca_certificate(target.settings.ca_certificate());
  bucket.set_access_key_id(target.keys.access_key_id());
  bucket.set_secret_access_key(target.keys.secret_access_key());
  bucket.set_session_token(target.keys.session_token());

  const std::string server = bucket.endpoint() + " " + bucket.region() + " " + bucket.ca_certificate();
  if (std::exchange(connected_to_, server) != server) connections_ = std::make_shared<providers::KeptConnections>();
  return make_s3_store(core.loop, network_, core.rng, core.find_service, bucket, std::move(deadline), connections_);
}

std::shared_ptr<RepositoryAccess> BackupContext::open(const BackupTarget& target, std::string path, Rights rights) {
  return std::make_shared<RepositoryAccess>(std::bind_front(&BackupContext::open_store, this, target), std::move(path),
                                            rights);
}

io::Task<Result<bool>> BackupContext::has_repository(const BackupTarget& target, std::string path,
                                                     std::stop_token stop) {
  STEPPE_CO_TRY(const auto store, open_store(target, io::Deadline::in(core.loop, kBriefStepLimit, std::move(stop))));
  STEPPE_CO_TRY(const auto config, co_await store->read(path + "/config", 0, 1));
  if (config) co_return true;

  STEPPE_CO_TRY(const auto superseded, co_await store->read(path + "/" + restic::kSupersededConfig, 0, 1));
  co_return superseded.has_value();
}

// The name of a repository has a dot, so none is called "volumes" or "files".
io::Task<Result<std::vector<std::string>>> BackupContext::repository_paths(const BackupTarget& target,
                                                                           std::stop_token stop) {
  std::vector<std::string> paths{restic::kClusterRepository};
  for (std::vector<std::string> unread{"homes"}; !unread.empty();) {
    const std::string directory = std::move(unread.back());
    unread.pop_back();

    STEPPE_CO_TRY(const auto store, open_store(target, io::Deadline::in(core.loop, kBriefStepLimit, stop)));
    STEPPE_CO_TRY(const std::vector<std::string> names, co_await store->directories_in(directory));
    for (const std::string& name : names) {
      const std::string path = std::format("{}/{}", directory, name);
      if (directory == "homes" || name == "volumes" || name == "files") unread.push_back(path);
      else paths.push_back(path);
    }
  }
  co_return paths;
}

io::Task<Result<bool>> BackupContext::is_on_server_disk(const BackupTarget& target, std::stop_token stop) {
  STEPPE_CO_TRY(const auto store, open_store(target, io::Deadline::in(core.loop, kBriefStepLimit, std::move(stop))));
  co_return co_await store->is_on_server_disk();
}

io::Task<void> BackupContext::close(std::shared_ptr<RepositoryAccess> access) {
  const Result<> closed = co_await access->close(io::Deadline::in(core.loop, kUnlockLimit));
  if (!closed.ok()) core.log.warn("a lock of restic stays until it is stale", {{"error", closed.error()}});
}

io::Task<Result<>> BackupContext::check_restic(std::stop_token stop) const {
  Result<> usable = co_await restic::check_installed(core.loop, std::move(stop));
  co_return std::move(usable).wrap("server " + core.settings.name);
}

io::Task<Result<std::string>> BackupContext::run_here(const BackupTarget& target, std::string path, Rights rights,
                                                      restic::Run run, std::stop_token stop) {
  STEPPE_CO_TRY_VOID(restic::find_program().wrap("server " + core.settings.name));
  STEPPE_CO_TRY(run.password, restic::password_of(Secret(target.keys.secret()), path));
  run.scratch = scratch();

  const std::shared_ptr<RepositoryAccess> access = open(target, std::move(path), rights);
  Result<std::string> output =
      co_await restic::run_on(core.loop, core.rng, std::bind_front(&RepositoryAccess::handle, access), std::move(run),
                              io::Deadline::in(core.loop, kResticLimit, std::move(stop)));
  co_await close(access);
  // A server that has become the leader since the setup may have an older restic.
  if (!output.ok() && output.error().code() == Code::kIo) STEPPE_CO_TRY_VOID(co_await check_restic({}));
  co_return output;
}

io::Task<Result<std::vector<schema::Backup>>> BackupContext::list(const BackupTarget& target, std::string path,
                                                                  std::stop_token stop) {
  STEPPE_CO_TRY(const bool exists, co_await has_repository(target, path, stop));
  if (!exists) co_return std::vector<schema::Backup>();

  restic::Run run{.arguments = {"snapshots", "--json", "--no-lock"}};
  STEPPE_CO_TRY(const std::string json, co_await run_here(target, path, Rights::kRead, std::move(run), stop));
  co_return restic::parse_backups(json);
}

restic::Runner BackupContext::reader(const BackupTarget& target, std::string path, std::stop_token stop) {
  return [this, &target, path = std::move(path), stop = std::move(stop)](restic::Run run) {
    return run_here(target, path, Rights::kRead, std::move(run), stop);
  };
}

io::Task<Result<schema::MomentManifest>> BackupContext::manifest_of(const BackupTarget& target, std::string path,
                                                                    std::string id, std::stop_token stop) {
  restic::Run run{.arguments = {"dump", "--quiet", "--no-lock", id, std::string(volumes::kManifestFile)}};
  STEPPE_CO_TRY(const std::string json, co_await run_here(target, path, Rights::kRead, std::move(run), stop));
  schema::MomentManifest manifest;
  STEPPE_CO_TRY_VOID(schema::read_json(json, &manifest).wrap("the backup's manifest"));
  co_return manifest;
}

io::Task<Result<schema::BackupProgress>> BackupContext::follow(schema::BackupOrder order, std::stop_token stop) {
  const MonoTime end = core.loop.now() + kResticLimit;
  for (MonoTime heard = core.loop.now(); core.loop.now() < end;) {
    schema::BackupProgress progress;
    const endpoint::Outcome<> asked =
        co_await volumes_.call_node(endpoint::Method::kClientBackupOrder, order, progress, stop, kBriefStepLimit);
    if (asked.ok() && progress.done()) co_return progress;
    // The leader's own node answers a call that is stopped as if its wait had run out.
    if (stop.stop_requested()) co_return Error(Code::kCancelled, "the run of restic was stopped");
    if (asked.ok()) {
      order.set_poll(true);
      heard = core.loop.now();
      continue;
    }

    const bool gone = node_is_gone(core.store.snapshot(), order.node_id());
    if (!is_passing(asked.error())) co_return Error(asked.error());
    if (gone || core.loop.now() - heard > kNodeSilenceLimit) {
      core.log.warn("a node has stopped answering during a run of restic", {{"error", asked.error().message()}});
      co_return Error(asked.error().code(), "it has stopped answering");
    }
    // A dump must not be loaded twice, by an agent that has restarted.
    if (order.action() == schema::BackupOrder::LOAD && asked.error().code() != Code::kUnavailable) order.set_poll(true);
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(core.loop, std::chrono::seconds(1), stop));
  }
  co_return Error(Code::kTimeout, "restic has not ended within a day");
}

io::Task<Result<schema::BackupProgress>> BackupContext::run_on_node(const BackupTarget& target,
                                                                    std::shared_ptr<RepositoryAccess> access,
                                                                    schema::BackupOrder order, std::stop_token stop,
                                                                    std::string run_name) {
  const bool outlasts_term = !run_name.empty();
  if (!outlasts_term) run_name = hex(as_bytes(cipher::random_key(core.rng).reveal()));

  std::map<std::string, Ticket> issued;
  const auto issue = [&](auto& holder, const std::shared_ptr<RepositoryAccess>& opened) -> Result<> {
    STEPPE_TRY(const Secret password, restic::password_of(Secret(target.keys.secret()), opened->path()));
    holder.set_password(password.reveal());

    // No repository has a space in its path, so this is no repository's password.
    const std::string name =
        std::format("ticket {} {} {} {}", issued.size(), order.node_id(), opened->path(), run_name);
    STEPPE_TRY(const Secret ticket, restic::password_of(Secret(target.keys.secret()), name));
    holder.set_ticket(ticket.reveal());
    issued[holder.ticket()] = {order.node_id(), opened, access->path()};
    return {};
  };
  STEPPE_CO_TRY_VOID(issue(order, access));
  for (schema::BackupSource& source : *order.mutable_sources())
    STEPPE_CO_TRY_VOID(issue(source, open(target, source.path(), Rights::kRead)));

  tickets_.insert(issued.begin(), issued.end());
  Result<schema::BackupProgress> done = co_await follow(order, std::move(stop));
  for (const auto& [name, ticket] : issued) tickets_.erase(name);
  if (!done.ok() && (core.leader || !outlasts_term)) {
    // Else the node holds its directories until it misses the leader's calls.
    order.set_action(schema::BackupOrder::STOP);
    schema::BackupProgress progress;
    (void)co_await volumes_.call_node(endpoint::Method::kClientBackupOrder, order, progress, {},
                                      std::chrono::seconds(2));
  }
  co_return std::move(done).wrap("node " + node_for_people(core.store.snapshot(), order.node_id()));
}

io::Task<Result<>> BackupContext::probe(std::string node_id, std::stop_token stop) {
  schema::BackupOrder order;
  order.set_node_id(std::move(node_id));
  schema::BackupProgress progress;
  const endpoint::Outcome<> asked = co_await volumes_.call_node(endpoint::Method::kClientBackupOrder, order, progress,
                                                                std::move(stop), std::chrono::seconds(5));
  if (!asked.ok()) co_return Error(asked.error());
  co_return Result<>();
}

std::shared_ptr<RepositoryAccess> BackupContext::access_for(const std::string& ticket,
                                                            const std::string& node_id) const {
  const auto found = tickets_.find(ticket);
  return found != tickets_.end() && found->second.node_id == node_id ? found->second.access : nullptr;
}

void BackupContext::describe_node_run(schema::BackupRepository& repository) const {
  for (const auto& [name, ticket] : tickets_) {
    if (ticket.row_path != repository.path()) continue;
    repository.set_read_bytes(repository.read_bytes() + ticket.access->read_bytes());
    if (ticket.access->last_step_failed) repository.set_activity("waiting for the target");
  }
}

io::Task<Result<>> BackupContext::change(std::string path, Edit edit) {
  const auto make = [&](const state::Snapshot& snapshot) -> endpoint::Outcome<Writes> {
    auto stored = tables::kBackupRepositories.find_or_new(snapshot, path);
    if (stored.index == 0) return Error(Code::kNotFound, "the settings of backups have changed");

    Writes writes;
    STEPPE_TRY_VOID(edit(snapshot, stored.row, writes));
    writes.push_back(tables::kBackupRepositories.put(path, stored.row, stored.index));
    return writes;
  };
  const endpoint::Outcome<> done = co_await core.data.change(make);
  co_return done.ok() ? Result<>() : Error(done.error());
}

}  // namespace steppe::server
