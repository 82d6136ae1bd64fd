// The sampler's part in readings: the numbers that tasks publish, the week, and the answer to the servers.
#include <algorithm>
#include <cmath>
#include <format>

#include "agent/client/api/node_sampler.h"
#include "agent/client/metrics/gpu_sensors.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/device_host.h"

namespace steppe::client {
namespace {

using Series = schema::WeekSeries;

constexpr Duration kReadingsPeriod = std::chrono::seconds(9);  // a little less than two of the slowest samples
constexpr Duration kMetricsFilesLimit = std::chrono::seconds(2);

io::Task<endpoint::Outcome<>> answer_with_week(io::Loop& loop, Result<WeekView> week, schema::AgentReply& reply) {
  if (!week.ok() && week.error().code() == Code::kInvalid) co_return endpoint::bad_request(week.error().message());
  if (!week.ok()) co_return week.error();

  reply.set_body(co_await io::run_blocking(loop, [&week] { return week->json(); }));
  reply.set_content_type("application/json");
  co_return endpoint::Outcome<>();
}

}  // namespace

io::Task<void> NodeSampler::read_published_numbers() {
  std::vector<std::string> tasks;
  std::vector<TaskRecord*> records;  // only sample() removes records
  for (auto& [alloc_id, of_alloc] : records_) {
    for (auto& [name, record] : of_alloc) {
      if (!record.runs) continue;
      tasks.push_back(std::format("{}/{}", alloc_id, name));
      records.push_back(&record);
    }
  }
  if (tasks.empty()) co_return;

  io::Loop& loop = client_.loop();
  auto read = [alloc_dir = client_.alloc_dir(), tasks, now = loop.wall()] {
    return read_metrics_files(alloc_dir, tasks, now);
  };
  auto files = co_await metrics_files_.run(std::move(read), io::Deadline::in(loop, kMetricsFilesLimit));
  if (!files.ok()) co_return;

  for (size_t i = 0; i < records.size(); ++i) {
    MetricsFile &kept = records[i]->published, &found = (*files)[i];
    if (!found.error.empty() && kept.error.empty())
      logger_.warn("a task's numbers are not used", {{"task", tasks[i]}, {"error", found.error}});

    if (found.is_blank && !kept.is_blank) kept.is_blank = true;
    else kept = std::move(found);
  }
}

template <class Visit>
void NodeSampler::each_running_task(const Visit& visit) const {
  for (const auto& [alloc_id, of_alloc] : records_) {
    const AllocRunner* alloc = client_.left() ? nullptr : client_.find(alloc_id);
    for (const auto& [name, record] : of_alloc) {
      if (alloc != nullptr && record.runs) visit(alloc->alloc(), name, record);
    }
  }
}

void NodeSampler::add_to_week() {
  week_.add({Series::CPU}, static_cast<double>(host_now_.cpu_mhz()));
  week_.add({Series::MEMORY}, static_cast<double>(host_now_.memory_used_bytes()));

  schema::NodeReadings readings;
  if (client_.devices() != nullptr) add_card_readings(client_.devices()->devices(), readings);
  for (const schema::CardReading& card : readings.cards()) {
    if (card.has_celsius()) week_.add({Series::CELSIUS, card.address()}, card.celsius());
    if (card.has_watts()) week_.add({Series::WATTS, card.address()}, card.watts());
    if (card.has_fan_percent()) week_.add({Series::FAN_PERCENT, card.address()}, card.fan_percent());
  }

  each_running_task([this](const schema::Allocation& alloc, const std::string& task, const TaskRecord& record) {
    const auto add = [&](Series::Kind kind, std::string name, double value) {
      week_.add({kind, std::move(name), alloc.namespace_(), alloc.name(), task}, value);
    };
    for (const schema::PublishedNumber& number : record.published.numbers)
      add(Series::PUBLISHED, telemetry::series_text(number), number.value());
    add(Series::CPU, "", record.cpu_mhz);
    add(Series::MEMORY, "", static_cast<double>(record.memory.count));
  });
}

io::Task<void> NodeSampler::sample_readings(telemetry::ReportWithNumbers& out) {
  if (client_.loop().now() >= readings_due_) {
    readings_due_ = client_.loop().now() + kReadingsPeriod;
    co_await read_published_numbers();
    co_await week_.advance();
    add_to_week();
  }

  each_running_task([&](const schema::Allocation& alloc, const std::string& task, const TaskRecord& record) {
    if (record.published.numbers.empty()) return;

    const telemetry::Labels labels = task_labels(alloc, task);
    for (const schema::PublishedNumber& number : record.published.numbers) out.add(number, labels->pairs);
  });
}

io::Task<endpoint::Outcome<>> NodeSampler::readings(schema::NodeReadings& reply) {
  co_await catch_up();
  const HostReading host = co_await host_reader_.read(client_.alloc_dir());

  reply = host_now_;
  if (host.disk) reply.set_disk_used_bytes(host.disk->used);
  if (host.disk) reply.set_disk_total_bytes(host.disk->total);
  if (client_.devices() != nullptr) add_card_readings(client_.devices()->devices(), reply);

  each_running_task([&](const schema::Allocation& alloc, const std::string& task, const TaskRecord& record) {
    schema::TaskReading& out = *reply.add_tasks();
    out.set_space(alloc.namespace_());
    out.set_job_id(alloc.job_id());
    out.set_group(alloc.task_group());
    out.set_task(task);
    out.set_alloc_id(alloc.id());
    out.set_cpu_mhz(static_cast<uint64_t>(std::llround(record.cpu_mhz)));
    out.set_memory_bytes(record.memory.count);
    out.set_restarts(record.restarts);
    out.mutable_numbers()->Add(record.published.numbers.begin(), record.published.numbers.end());
    out.set_numbers_error(record.published.error);
  });
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> NodeSampler::node_week(const schema::NodeWeekRequest& request, const endpoint::Call& call,
                                                     schema::AgentReply& reply) {
  if (!request.node_id().empty() && request.node_id() != client_.node().id()) co_return endpoint::not_found("node");

  Result<WeekView> week = co_await week_.view(request.hours(), std::not_fn(&SeriesKey::is_task_usage), call.deadline());
  const auto may_read = [&call](const SeriesKey& key) {
    return key.task.empty() || call.identity().allows(endpoint::Capability::kReadJob, key.space);
  };
  if (week.ok()) week->remove_unless(may_read);
  co_return co_await answer_with_week(client_.loop(), std::move(week), reply);
}

io::Task<endpoint::Outcome<>> NodeSampler::alloc_week(const schema::AllocWeekRequest& request,
                                                      const endpoint::Call& call, schema::AgentReply& reply) {
  STEPPE_CO_TRY(const AllocRunner* alloc, authorised_alloc(request.alloc_id(), call));

  auto wanted = [space = alloc->alloc().namespace_(), name = alloc->alloc().name()](const SeriesKey& key) {
    return key.space == space && key.alloc_name == name;
  };
  Result<WeekView> week = co_await week_.view(request.hours(), std::move(wanted), call.deadline());
  co_return co_await answer_with_week(client_.loop(), std::move(week), reply);
}

void NodeSampler::serve_readings(endpoint::Dispatcher& dispatcher) {
  using endpoint::Method;
  io::Loop& loop = client_.loop();
  dispatcher.add<Method::kClientStatsReadings>(
      loop, [this](const auto&, const auto&, auto& reply) { return readings(reply); });
  dispatcher.add<Method::kClientStatsWeek>(loop, std::bind_front(&NodeSampler::node_week, this));
  dispatcher.add<Method::kAllocationsWeek>(loop, std::bind_front(&NodeSampler::alloc_week, this));
}

}  // namespace steppe::client
