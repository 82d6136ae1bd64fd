#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/api/host_reading.h"
#include "agent/client/api/metrics_files.h"
#include "agent/client/api/usage.h"
#include "agent/client/api/week_keeper.h"
#include "agent/client/client.h"
#include "agent/client/metrics/usage_history.h"
#include "agent/endpoint/dispatcher.h"
#include "agent/telemetry/report.h"

namespace steppe::client {

// Measures the host and each task at intervals, so that a scrape or a chart only reads the result. Client loop.
class NodeSampler {
 public:
  struct Options {
    bool node_metrics = false;
    bool allocation_metrics = false;
    Duration interval = std::chrono::seconds(1);
    telemetry::LabelPairs labels;        // for every series
    std::vector<std::string> meta_keys;  // of a task's metadata, which become labels of its series
  };

  // `client` outlives the sampler. The week is kept in `state_dir`.
  NodeSampler(Client& client, const log::Logger& logger, std::string state_dir, Options options)
      : client_(client),
        logger_(logger),
        options_(std::move(options)),
        week_(client.loop(), logger, std::move(state_dir)) {}

  // Registers the methods that return the history and the readings.
  void serve(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(std::stop_token stop);
  // Samples at once if there is no sample yet, or the number of running tasks has changed since. A node with many
  // allocations does not, so that scrapes stay cheap.
  io::Task<void> catch_up();
  // Any thread. Never null; empty before the first sample.
  std::shared_ptr<const telemetry::Report> report() const;

 private:
  struct TaskRecord {
    telemetry::Labels labels;
    uint64_t labels_index = 0;  // the version of the allocation that they were made from
    UsageHistory history;
    MonoTime due_at;  // of the next reading of its use
    bool runs = false;  // The rest is of the last sample, if it does.
    double cpu_mhz = 0;
    Bytes memory;
    uint64_t restarts = 0;
    MetricsFile published;
  };
  using TaskRecords = std::map<std::string, TaskRecord, std::less<>>;  // by task name

  size_t running_tasks() const;
  io::Task<void> sample();
  io::Task<void> sample_host(telemetry::Report& out);
  io::Task<void> sample_task(std::string alloc_id, std::string name, telemetry::Report& out);
  void count_allocations(telemetry::Report& out) const;
  telemetry::Labels node_labels(telemetry::LabelPairs more = {}) const;
  telemetry::Labels task_labels(const schema::Allocation& alloc, const std::string& task) const;
  io::Task<endpoint::Outcome<>> alloc_history(const schema::AllocStatsRequest& request, const endpoint::Call& call,
                                              schema::AgentReply& reply);
  io::Task<endpoint::Outcome<>> host_history(const schema::ClientStatsRequest& request, schema::AgentReply& reply);

  // node_sampler_readings.cc
  void serve_readings(endpoint::Dispatcher& dispatcher);
  io::Task<void> sample_readings(telemetry::ReportWithNumbers& out);
  io::Task<void> read_published_numbers();
  void add_to_week();
  template <class Visit>
  void each_running_task(const Visit& visit) const;
  io::Task<endpoint::Outcome<>> readings(schema::NodeReadings& reply);
  io::Task<endpoint::Outcome<>> node_week(const schema::NodeWeekRequest& request, const endpoint::Call& call,
                                          schema::AgentReply& reply);
  io::Task<endpoint::Outcome<>> alloc_week(const schema::AllocWeekRequest& request, const endpoint::Call& call,
                                           schema::AgentReply& reply);
  endpoint::Outcome<const AllocRunner*> authorised_alloc(const std::string& id, const endpoint::Call& call);

  Client& client_;
  const log::Logger logger_;
  const Options options_;
  io::Permits turn_{client_.loop(), 1};  // one sample at a time
  std::optional<size_t> sampled_tasks_;
  UsageMeter meter_{0};
  HostReader host_reader_{client_.loop()};
  std::optional<HostSample> host_before_;
  UsageHistory host_history_;
  schema::NodeReadings host_now_;  // without its disk, cards and tasks
  WeekKeeper week_;
  io::HangGuard metrics_files_{client_.loop()};
  MonoTime readings_due_;
  std::map<std::string, TaskRecords, std::less<>> records_;  // by allocation id
  mutable std::mutex mutex_;
  std::shared_ptr<const telemetry::Report> report_ = std::make_shared<telemetry::Report>();  // guarded by mutex_
};

}  // namespace steppe::client
