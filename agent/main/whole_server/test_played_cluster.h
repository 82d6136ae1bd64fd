#pragma once

#include <gtest/gtest.h>

#include <format>

#include "agent/model/group_data.h"
#include "agent/schema/backup_repositories.pb.h"
#include "agent/schema/content.pb.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"
#include "agent/schema/sessions.pb.h"
#include "agent/schema/standby.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/keyring.h"
#include "agent/state/settings/cluster_settings.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/standby.h"
#include "tests/cluster/servers.h"

namespace steppe::agent {

// One simulated server with all duties, an ingress, and backups that fail at once. The test plays the nodes. Site
// number N is a node, and a job with a service and a volume that only this node has.
class PlayedCluster {
 public:
  using Method = endpoint::Method;
  using Meta = std::map<std::string, std::string>;

  explicit PlayedCluster(uint64_t seed) : servers_(seed, 1) {
    start();
    run_for(std::chrono::seconds(5));
    // No played node can take a copy, so each would be tried again as time passes, which no change causes.
    write(cluster_settings::writes_for(snapshot(), {{&cluster_settings::kStandbyCopies, 0}}));
    for (const char* name : {"steppe", "other"}) {
      schema::NamespaceView space;
      space.set_name(name);
      write({tables::kNamespaces.put(name, space)});
    }
    submit_empty_job({"steppe", "ingress"});
    set_up_backups();
  }

  server::Core& core() { return servers_[0].replica().core(); }
  state::Snapshot snapshot() { return core().store.snapshot(); }
  const conditions::Monitor& monitor() { return servers_[0].program()->whole->monitor(); }
  void run_for(Duration time) { servers_.loop.run_for(time); }

  // Returns at the start of the next term.
  void restart() {
    servers_[0].stop();
    start();
  }

  void write(std::vector<schema::ItemWrite> rows) {
    server::ItemBatch batch;
    for (schema::ItemWrite& row : rows) batch.add(std::move(row));
    commit(schema::LOG_ITEMS, batch.command());
  }

  static std::string node_id(int site) { return std::format("{0:08x}-0000-4000-8000-{0:012x}", site + 1); }
  static state::JobName job_name(int site) { return {site % 2 == 0 ? "default" : "other", std::format("job{}", site)}; }

  void add_site(int site) {
    register_node(site, "10.1.0.1");
    submit(site, {{"steppe_verdict", "device"}});
    run_for(std::chrono::milliseconds(100));
    run_allocs(site);
    report_service(site, job_name(site).id, "", "passing");
    put_home(site);
  }

  void register_node(int site, const std::string& address) {
    schema::NodeRegisterRequest request;
    schema::Node& node = *request.mutable_node();
    node.set_id(node_id(site));
    node.set_secret_id(node.id());
    node.set_name(std::format("node{}", site));
    node.set_datacenter("dc1");
    node.set_status("ready");
    node.set_node_pool("default");
    (*node.mutable_attributes())["unique.network.ip-address"] = address;
    (*node.mutable_drivers())["mock_driver"].set_detected(true);
    (*node.mutable_drivers())["mock_driver"].set_healthy(true);
    (*node.mutable_host_volumes())[job_name(site).id].set_path("/data");
    node.mutable_node_resources()->mutable_cpu()->set_cpu_shares(4000);
    node.mutable_node_resources()->mutable_memory()->set_memory_mb(4000);
    node.mutable_node_resources()->mutable_disk()->set_disk_mb(100'000);
    call<Method::kNodeRegister>(request);
  }

  void set_node_status(int site, const std::string& status) {
    schema::LogNodeStatus command;
    command.set_node_id(node_id(site));
    command.set_status(status);
    commit(schema::LOG_NODE_STATUS, command);
  }

  void purge_node(int site) {
    schema::LogNodeDeregister command;
    command.add_node_ids(node_id(site));
    commit(schema::LOG_NODE_DEREGISTER, command);
  }

  void pause_scheduler() { configure_scheduler(true); }
  void resume_scheduler() { configure_scheduler(false); }

  void fail_alloc(int site) {
    schema::LogAllocClientUpdate command;
    schema::Allocation& report = *command.add_allocs();
    report.set_id(snapshot().allocs_by_node(*NodeId::parse(node_id(site))).at(0).id().text());
    report.set_node_id(node_id(site));
    report.set_client_status("failed");
    commit(schema::LOG_ALLOC_CLIENT_UPDATE, command);
  }

  void submit_empty_job(const state::JobName& name) { call<Method::kJobRegister>(plain_job(name, 0)); }

  void run_ingress() {
    call<Method::kJobRegister>(plain_job({"steppe", "ingress"}, 1));
    run_for(std::chrono::milliseconds(100));
  }

  // Returns how a relay ends that the site's node opens.
  endpoint::Failure open_relay(int site, const std::string& secret, const std::string& alloc_id, int64_t port) {
    schema::IngressRelayRequest request;
    request.set_node_id(node_id(site));
    request.set_secret_id(secret);
    request.set_instance_alloc_id(alloc_id);
    request.set_port(port);

    std::optional<endpoint::Failure> end;
    io::start_root(servers_.loop, read_stream(Method::kIngressRelay, request, end), [] {});
    EXPECT_TRUE(servers_.run_until([&] { return end.has_value(); }, std::chrono::minutes(1)));
    return end.value_or(Error(Code::kTimeout, "it has not ended"));
  }

  void submit(int site, const Meta& meta) {
    schema::JobRegisterRequest request = plain_job(job_name(site), 1);
    request.mutable_job()->mutable_meta()->insert(meta.begin(), meta.end());
    schema::TaskGroup& group = *request.mutable_job()->mutable_task_groups(0);
    schema::VolumeRequest& volume = (*group.mutable_volumes())["data"];
    volume.set_name("data");
    volume.set_type("host");
    volume.set_source(job_name(site).id);

    schema::VolumeMount& mount = *group.mutable_tasks(0)->add_volume_mounts();
    mount.set_volume("data");
    mount.set_destination("/data");
    call<Method::kJobRegister>(request);
  }

  void purge_job(const state::JobName& name) {
    schema::JobDeregisterRequest request;
    request.mutable_write()->set_namespace_(name.space);
    request.set_job_id(name.id);
    request.set_purge(true);
    call<Method::kJobDeregister>(request);
  }

  // New allocations run and are healthy, and stopped ones complete.
  void run_allocs(int site) {
    const state::Snapshot state = snapshot();
    schema::LogAllocClientUpdate command;
    for (const state::AllocView& alloc : state.allocs_by_node(*NodeId::parse(node_id(site)))) {
      if (alloc.client_terminal() || (!alloc.terminal() && alloc.healthy())) continue;
      schema::Allocation& report = *command.add_allocs();
      report.set_id(alloc.id().text());
      report.set_node_id(node_id(site));
      report.set_client_status(alloc.terminal() ? "complete" : "running");
      report.mutable_deployment_status()->set_healthy(true);
    }
    if (!command.allocs().empty()) commit(schema::LOG_ALLOC_CLIENT_UPDATE, command);
  }

  void report_service(int site, const std::string& name, const std::string& tag, const std::string& status) {
    const state::Snapshot state = snapshot();
    for (const state::AllocView& alloc : state.allocs_by_node(*NodeId::parse(node_id(site)))) {
      if (alloc.terminal()) continue;
      schema::ServiceSet set;
      set.set_id(alloc.id().text());
      set.set_node_id(node_id(site));
      set.set_namespace_(job_name(site).space);
      set.set_job_id(job_name(site).id);

      schema::ServiceInstance& service = *set.add_services();
      service.set_id(set.id());
      service.set_name(name);
      service.set_provider("nomad");
      service.set_port(8000 + site);
      service.add_tags(tag);
      service.add_checks()->set_status(status);
      write({tables::kServices.put(set.id(), set)});
    }
  }

  void erase_home(int site) { write(volumes::home_writes(snapshot(), empty_home(site))); }

  void put_home(int site) {
    schema::Home home = empty_home(site);
    schema::HomeCopy& copy = *home.add_copies();
    copy.set_node_id(node_id(site));
    copy.set_revision(snapshot().index());
    schema::HomeData& data = *copy.add_data();
    data.set_kind(model::kHostVolume);
    data.set_name(home.job_id());
    data.set_path("/data");

    // The previous site has an older copy.
    if (site > 0 && snapshot().node(*NodeId::parse(node_id(site - 1))))
      home.add_copies()->set_node_id(node_id(site - 1));
    write(volumes::home_writes(snapshot(), home));
  }

  void ask_for_standby(int site) {
    schema::Standby standby;
    *standby.mutable_instance() = volumes::instance_of(empty_home(site));
    standby.set_requests(1);
    write({tables::kStandbys.put(volumes::home_key(empty_home(site)), standby)});
  }

  void ask_for_backup(int site) {
    auto row = tables::kBackupRepositories.find(snapshot(), server::repository_of(empty_home(site)).path());
    if (!row) return;
    row->set_requested_at(core().loop.wall().unix_ns);
    write({tables::kBackupRepositories.put(row->path(), *row)});
  }

  void put_session(int site) {
    schema::KvSession session;
    session.set_id(node_id(site));
    session.set_node_id(node_id(site));
    session.add_node_checks("serfHealth");
    write({tables::kSessions.put(session.id(), session)});
  }

  schema::ContentBlob blob_of(int site) {
    schema::ContentBlob blob;
    blob.set_namespace_(job_name(site).space);
    blob.set_digest(std::format("sha256:{:064x}", site));
    blob.set_stored_at(core().loop.wall().unix_ns);
    return blob;
  }

  void set_up_backups() {
    schema::BackupSettings settings;
    settings.set_target("s3://");
    EXPECT_TRUE(server::complete_backup_settings(settings).ok());
    write({*core().keyring->seal_item(tables::kBackupSettings, server::kBackupSettingsRow, settings.SerializeAsString(),
                                      ""),
           tables::kBackupWriter.put(server::kBackupSettingsRow, "")});
  }

 private:
  // No node falls silent, and no garbage is collected.
  void start() {
    cluster::SimServer::Options options{.expects = 1};
    options.seams.settings = [](server::Settings& settings) {
      settings.heartbeats.min_ttl = settings.heartbeats.after_election = settings.gc.interval = std::chrono::hours(24);
      settings.suspects.after = {};
    };
    EXPECT_TRUE(servers_[0].start(options)) << servers_[0].failure;
    EXPECT_NE(servers_.wait_for_leader(), nullptr);
  }

  void configure_scheduler(bool is_paused) {
    schema::LogSchedulerConfig command;
    command.mutable_config()->set_pause_eval_broker(is_paused);
    commit(schema::LOG_SCHEDULER_CONFIG, command);
  }

  static schema::JobRegisterRequest plain_job(const state::JobName& name, int64_t count) {
    schema::JobRegisterRequest request = cluster::small_job(name.id);
    request.mutable_write()->set_namespace_(name.space);
    request.mutable_job()->set_namespace_(name.space);
    request.mutable_job()->mutable_task_groups(0)->set_count(count);
    request.mutable_job()->mutable_task_groups(0)->mutable_update()->set_progress_deadline(0);
    return request;
  }

  static schema::Home empty_home(int site) {
    schema::Home home;
    home.set_namespace_(job_name(site).space);
    home.set_job_id(job_name(site).id);
    home.set_task_group("web");
    home.set_name(home.job_id() + ".web[0]");
    return home;
  }

  template <Method M>
  void call(const typename endpoint::Messages<M>::Request& request) {
    const auto reply = servers_[0].call<M>(request);
    EXPECT_TRUE(reply.ok()) << reply.error().message();
  }

  io::Task<void> read_stream(Method method, const endpoint::Message& request, std::optional<endpoint::Failure>& end) {
    const endpoint::CallContext context{.home = &servers_.loop, .peer = {.role = endpoint::CertificateRole::kClient}};
    const auto stream = co_await servers_[0].router().open(method, request, context);
    if (!stream.ok()) end = stream.error();
    else if (const auto first = co_await (*stream)->receive({}); !first.ok()) end = first.error();
  }

  io::Task<void> propose(uint32_t type, const google::protobuf::Message& command) {
    const auto done = co_await core().commands.propose(type, command);
    EXPECT_TRUE(done.ok() || done.error().code() == Code::kExists) << done.error().message();
  }

  void commit(uint32_t type, const google::protobuf::Message& command) {
    bool done = false;
    io::start_root(servers_.loop, propose(type, command), [&] { done = true; });
    EXPECT_TRUE(servers_.run_until([&] { return done; }, std::chrono::minutes(1)));
  }

  cluster::SimServers servers_;
};

}  // namespace steppe::agent
