#include "agent/main/server_settings.h"

#include <algorithm>
#include <thread>

#include "agent/schema/plan.pb.h"
#include "agent/server/core/core.h"
#include "init/base/byte_size.h"

namespace steppe::agent {
namespace {

constexpr size_t kUsualWorkers = 2;

std::shared_ptr<const schema::SchedulerConfiguration> scheduler_defaults(const config::SchedulerDefaults& defaults) {
  auto out = std::make_shared<schema::SchedulerConfiguration>();
  out->set_scheduler_algorithm(defaults.algorithm);
  out->set_memory_oversubscription_enabled(defaults.memory_oversubscription);
  out->set_reject_job_registration(defaults.reject_job_registration);
  out->set_pause_eval_broker(defaults.pause_eval_broker);
  out->set_node_limit_for_feasibility_checks(static_cast<uint64_t>(defaults.node_limit));
  schema::PreemptionConfig& preemption = *out->mutable_preemption_config();
  preemption.set_system_scheduler_enabled(defaults.preempt_system);
  preemption.set_sys_batch_scheduler_enabled(defaults.preempt_sysbatch);
  preemption.set_batch_scheduler_enabled(defaults.preempt_batch);
  preemption.set_service_scheduler_enabled(defaults.preempt_service);
  return out;
}

}  // namespace

size_t scheduler_workers(const config::Server& config) {
  const size_t most = std::max<size_t>(std::thread::hardware_concurrency(), kUsualWorkers);
  return config.num_schedulers ? std::min(static_cast<size_t>(*config.num_schedulers), most) : kUsualWorkers;
}

void apply_server_config(const config::Server& config, server::Settings& settings) {
  settings.gc = {.interval = std::max<Duration>(config.job_gc_interval, std::chrono::seconds(1)),
                 .eval = config.eval_gc_threshold,
                 .batch_eval = config.batch_eval_gc_threshold,
                 .job = config.job_gc_threshold,
                 .node = config.node_gc_threshold,
                 .deployment = config.deployment_gc_threshold};
  if (config.scheduler.given) settings.scheduler_defaults = scheduler_defaults(config.scheduler);
  settings.workers = scheduler_workers(config);
  if (!config.enabled_schedulers.empty()) settings.enabled_schedulers = config.enabled_schedulers;
  settings.event_stream = config.enable_event_broker;
  settings.event_buffer = static_cast<size_t>(config.event_buffer_size);
  settings.search = {.fuzzy = config.search.fuzzy_enabled,
                     .shortest_term = static_cast<size_t>(config.search.min_term_length),
                     .rows_read = static_cast<size_t>(config.search.limit_query),
                     .results = static_cast<size_t>(config.search.limit_results)};
  settings.default_priority = config.job_default_priority;
  settings.max_priority = config.job_max_priority;
  settings.max_job_count = config.job_max_count;
  settings.max_job_source = parse_byte_size(config.job_max_source_size).value();
  settings.raft.multiplier = config.raft_multiplier;
  settings.raft.snapshot_entries = static_cast<uint64_t>(config.raft_snapshot_threshold);
  settings.raft.keep_entries = static_cast<uint64_t>(config.raft_trailing_logs);
  settings.oidc_issuer = config.oidc_issuer;
  settings.rsa_identities = config.identity_algorithm == "RS256";
  settings.rsa_for_new_cluster = config.identity_algorithm != "EdDSA";
  settings.rsa_if_default = config.identity_algorithm.empty();
}

}  // namespace steppe::agent
