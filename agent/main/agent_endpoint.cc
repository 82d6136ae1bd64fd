#include "agent/main/agent_endpoint.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <thread>

#include "agent/jobspec/parse.h"
#include "agent/main/compose_endpoint.h"
#include "agent/main/ingress_endpoint.h"
#include "agent/model/canonicalize.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"
#include "agent/server/cluster_endpoint.h"
#include "init/base/text.h"
#include "init/base/version.h"
#include "init/io/epoll_loop.h"
#include "init/json/writer.h"

namespace steppe::agent {

using endpoint::Method;
using endpoint::Outcome;

Result<Settings> reload_settings(const Settings& settings) { return read_settings(settings.words, {}); }

void AgentEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add<Method::kAgentSelf>(loop_, [this](const auto& request, const Call& call, auto& reply) { return self(request, call, reply); });
  dispatcher.add<Method::kAgentHealth>(loop_, [this](const auto& request, const Call& call, auto& reply) { return health(request, call, reply); });
  dispatcher.add<Method::kJobParse>(loop_, [this](const auto& request, const Call& call, auto& reply) { return parse(request, call, reply); });
  serve_compose(loop_, parsing_, dispatcher);
  serve_ingress_file(loop_, dispatcher);
}

namespace {

void member(json::Writer& writer, std::string_view key, std::string_view value) {
  writer.key(key);
  writer.text(value);
}

void flag(json::Writer& writer, std::string_view key, bool value) {
  writer.key(key);
  writer.boolean(value);
}

// Texts, as Nomad's stats are.
void stat(json::Writer& writer, std::string_view key, uint64_t value) { member(writer, key, std::to_string(value)); }

std::string_view role_name(raft::Role role) {
  switch (role) {
    case raft::Role::kLeader: return "Leader";
    case raft::Role::kFollower: return "Follower";
    default: return "Candidate";
  }
}

// As Nomad prints its list of Raft members.
std::string configuration_text(const server::Replica& server) {
  std::string text;
  const raft::ConfState members = server.members();
  const auto add = [&](std::string_view suffrage, const std::vector<raft::PeerId>& ids) {
    for (const raft::PeerId id : ids) {
      const server::ServerInfo* info = server::find_raft_member(server.servers(), id);
      text += std::format("{}{{Suffrage:{} ID:{} Address:{}}}", text.empty() ? "" : " ", suffrage, info == nullptr ? std::to_string(id) : info->id,
                          info == nullptr ? "" : info->rpc_address);
    }
  };
  add("Voter", members.voters);
  add("Nonvoter", members.learners);
  return std::format("[{}]", text);
}

void write_raft_stats(json::Writer& writer, const server::Replica& server) {
  const raft::NodeMetrics metrics = server.metrics();
  const size_t voters = server.members().voters.size();
  writer.begin_object();
  member(writer, "state", role_name(metrics.engine.role));
  stat(writer, "term", metrics.engine.term);
  stat(writer, "last_log_index", metrics.engine.last_index);
  stat(writer, "last_log_term", metrics.engine.last_term);
  stat(writer, "commit_index", metrics.engine.commit);
  stat(writer, "applied_index", metrics.applied);
  stat(writer, "fsm_pending", metrics.engine.commit - std::min(metrics.engine.commit, metrics.applied));
  stat(writer, "last_snapshot_index", metrics.snapshot);
  stat(writer, "num_peers", voters == 0 ? 0 : voters - 1);
  stat(writer, "pending", metrics.pending);
  member(writer, "latest_configuration", configuration_text(server));
  member(writer, "logstore_backend", "steppe");
  // As its members show them; the log's own formats are no operator's choice.
  for (const char* version : {"protocol_version", "protocol_version_min", "protocol_version_max"}) member(writer, version, "3");
  if (metrics.engine.role == raft::Role::kLeader) member(writer, "last_contact", "0");
  stat(writer, "latest_configuration_index", 0);  // it is always the one in use
  writer.end_object();
}

void write_member_stats(json::Writer& writer, const server::Replica& server, bool encrypted) {
  const auto alive = static_cast<uint64_t>(std::ranges::count_if(server.servers(), [&](const server::ServerInfo& one) { return server.reaches(one); }));
  writer.begin_object();
  stat(writer, "members", server.servers().size());
  stat(writer, "failed", server.servers().size() - alive);
  stat(writer, "left", 0);  // who leaves is forgotten at once
  member(writer, "encrypted", encrypted ? "true" : "false");
  // Servers tell each other over their sessions: nothing waits to be spread.
  for (const char* queue : {"event_queue", "intent_queue", "query_queue"}) stat(writer, queue, 0);
  writer.end_object();
}

void write_runtime_stats(json::Writer& writer) {
  utsname system = {};
  uname(&system);
  const std::string_view machine(system.machine);
  writer.begin_object();
  member(writer, "arch", machine == "x86_64" ? "amd64" : machine == "aarch64" ? "arm64" : machine);
  member(writer, "kernel.name", lower(system.sysname));
  stat(writer, "cpu_count", static_cast<uint64_t>(std::max(1L, sysconf(_SC_NPROCESSORS_CONF))));
  stat(writer, "max_procs", std::thread::hardware_concurrency());
  member(writer, "version", std::format("steppe {}", program_version()));
  writer.end_object();
}

}  // namespace

// Those that the client works for.
std::vector<std::string> AgentEndpoint::known_servers() const {
  std::vector<std::string> servers;
  if (client_ != nullptr) servers = client_->standing().servers;
  const server::ServerInfo* leader = server_ == nullptr ? nullptr : server_->leader();
  if (servers.empty() && leader != nullptr) servers.push_back(leader->rpc_address);
  return servers;
}

void AgentEndpoint::write_stats(json::Writer& writer) const {
  writer.begin_object();
  if (server_ != nullptr) {
    const server::ServerInfo* leader = server_->leader();
    writer.key("nomad");
    writer.begin_object();
    member(writer, "server", "true");
    member(writer, "leader", server_->leading() ? "true" : "false");
    member(writer, "leader_addr", leader == nullptr ? "" : leader->rpc_address);
    member(writer, "bootstrap", server_->members().voters.size() == 1 ? "true" : "false");
    stat(writer, "known_regions", server::known_regions(server_->core()).size());
    writer.end_object();
    writer.key("raft");
    write_raft_stats(writer, *server_);
    writer.key("serf");
    write_member_stats(writer, *server_, settings_.encrypted);
  }
  if (client_ != nullptr) {
    const ClientRole::Standing standing = client_->standing();
    writer.key("client");
    writer.begin_object();
    member(writer, "node_id", standing.node_id);
    member(writer, "known_servers", join(known_servers(), ","));
    stat(writer, "num_allocations", standing.allocs);
    member(writer, "last_heartbeat", format_duration(standing.since_heartbeat));
    member(writer, "heartbeat_ttl", format_duration(standing.heartbeat_ttl));
    writer.end_object();
  }
  writer.key("runtime");
  write_runtime_stats(writer);
  writer.end_object();
}

io::Task<Outcome<>> AgentEndpoint::self(const schema::AgentRequest&, const Call&, schema::AgentReply& reply) {
  schema::ServerMember own;
  if (server_ != nullptr) {
    const server::ServerInfo* info = server::find_server(server_->servers(), server_->identity().id);
    if (info != nullptr) server::show_member(*info, true, own);
  }
  json::Writer writer(reply.mutable_body());
  writer.begin_object();
  writer.key("config");
  writer.raw(settings_.show(settings_.data_dir));
  writer.key("member");
  schema::write_json(own, &writer);
  writer.key("stats");
  write_stats(writer);
  writer.end_object();
  reply.set_content_type("application/json");
  co_return Outcome<>();
}

io::Task<Outcome<>> AgentEndpoint::health(const schema::AgentRequest& request, const Call&, schema::AgentReply& reply) {
  bool healthy = true;
  json::Writer writer(reply.mutable_body());
  const auto part = [&](std::string_view name, bool ok, std::string_view message) {
    healthy = healthy && ok;
    writer.key(name);
    writer.begin_object();
    flag(writer, "ok", ok);
    member(writer, "message", ok ? "ok" : message);
    writer.end_object();
  };
  writer.begin_object();
  if (client_ != nullptr && request.type() != "server") {
    const ClientRole::Standing node = client_->standing();
    if (!node.disk_trouble.empty()) part("client", false, node.disk_trouble);
    else part("client", client_->healthy(), node.waiting.empty() ? "no known servers" : node.waiting);
  }
  if (server_ != nullptr && !server_->works_for_others() && request.type() != "client") {
    const std::string trouble = server_->trouble();
    part("server", trouble.empty(), trouble);
  }
  writer.end_object();
  reply.set_content_type("application/json");
  reply.set_http_status(healthy ? 200 : 500);
  co_return Outcome<>();
}

io::Task<Outcome<>> AgentEndpoint::parse(const schema::JobsParseRequest& request, const Call&, schema::SingleJobReply& reply) {
  if (request.job_hcl().empty()) co_return endpoint::bad_request("Job spec is empty");
  jobspec::ParseOptions options;  // no files: the server's are none of the caller's business
  options.rng = &io::system_rng();
  if (!request.variables().empty()) options.var_files.push_back({"input.hcl", request.variables()});
  auto work = [&] { return jobspec::parse("input.hcl", request.job_hcl(), options); };
  const Result<io::Permits::Held> turn = co_await parsing_.take();
  Result<schema::Job> job = co_await io::run_blocking(loop_, std::move(work));
  if (!job.ok()) co_return endpoint::bad_request(job.error().message());
  *reply.mutable_job() = std::move(*job);
  if (request.canonicalize()) model::canonicalize_as_sent(reply.mutable_job());
  co_return Outcome<>();
}

}  // namespace steppe::agent
