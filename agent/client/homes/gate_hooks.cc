#include "agent/client/homes/gate_hooks.h"

#include <algorithm>
#include <format>
#include <functional>
#include <set>

#include "agent/client/homes/start_gate.h"
#include "agent/model/group_data.h"
#include "agent/volumes/homes.h"

namespace steppe::client {
namespace {

constexpr Duration kProbeLimit = std::chrono::seconds(3);

TaskEvent waiting_event(const std::string& waiting_for) {
  TaskEvent event = setup_message("Waiting for " + waiting_for);
  event.details[model::kHeldBackFor] = waiting_for;
  return event;
}

std::string describe_fault(const schema::HomeData& data) {
  return std::format("its data: {} {}", data.path(),
                     data.fault() == volumes::kPathEmpty ? "is empty" : "is on another file system than before");
}

// What other tasks mount has a home without a job.
bool has_home(const TaskInput& input) {
  return input.alloc->job().type() == "service" && input.task->lifecycle().hook() != "poststop";
}

std::vector<TaskData> of_instance(std::vector<TaskData> all) {
  std::erase_if(all, [](const TaskData& data) { return !data.of_instance; });
  return all;
}

std::vector<std::string> writable_paths(const std::vector<TaskData>& all) {
  std::vector<std::string> paths;
  for (const TaskData& data : all) {
    if (data.writable) paths.push_back(data.place.path());
  }
  return paths;
}

class GateHook final : public TaskHook {
 public:
  GateHook(const TaskHookContext& context, std::string alloc_id, StartGate& gate, const drivers::Driver* driver)
      : context_(context), alloc_id_(std::move(alloc_id)), gate_(gate), driver_(driver), disks_(context.loop) {}
  ~GateHook() override { gate_.forget_written(alloc_id_); }

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    task_ = {alloc_id_, input.task->name()};
    const StartGate::Report report = std::bind_front(&GateHook::show_wait, this);
    const std::vector<TaskData> data = co_await probe(task_data(input, gate_.node().roots), stop);
    const std::vector<std::string> paths = writable_paths(data);

    const bool asks = asks_servers(input);
    if (asks && (!paths.empty() || !input.alloc->previous_allocation().empty())) {
      schema::PredecessorRequest request;
      request.set_successor(alloc_id_);
      request.set_by_name(!paths.empty());
      const auto ended = co_await gate_.await_predecessors(std::move(request), report, stop);
      if (!ended.ok() && ended.error().code() != Code::kUnsupported) co_return ended.error();
    }

    emptied_.clear();
    has_noted_mounts_ = false;
    const StartGate::Look look = [&] { return enter_data(input, stop); };
    STEPPE_CO_TRY_VOID(co_await gate_.until_free(alloc_id_, look, report, stop));

    STEPPE_CO_TRY_VOID(co_await gate_.await_stopping(alloc_id_, paths, report, stop));
    gate_.add_written(alloc_id_, paths);
    co_return HookOutput();
  }

  io::Task<HookEnv> recover(const TaskInput& input) override {
    TaskInput running = input;
    if (driver_ != nullptr && input.is_container()) {
      const auto config = driver_->parse_container(input.env().config(*input.task));
      if (config.ok()) running.container = drivers::Container{.config = *config};
    }

    std::vector<TaskData> data = task_data(running, gate_.node().roots);
    gate_.add_written(alloc_id_, writable_paths(data));
    task_ = {alloc_id_, input.task->name()};
    context_.scope.spawn(record_running(std::move(running), std::move(data)));
    co_return HookEnv();
  }

  // When the agent leaves, the scope is stopped too, and the task goes on.
  io::Task<void> watch(const TaskInput&, std::stop_token stop) override {
    io::Event never(context_.loop);
    (void)co_await never.wait({.stop = std::move(stop)});
    if (!context_.scope.token().stop_requested()) release();
  }

  void release() override {
    has_ended_ = true;
    gate_.records().end_writing(task_);
  }

 private:
  // A task that has run here restarts without servers. After a restore they may hand out an old allocation again,
  // which the record tells. A poststop task runs when they no longer want its allocation.
  bool asks_servers(const TaskInput& input) const {
    if (input.prepared_once || input.task->lifecycle().hook() == "poststop") return false;
    return input.started_at.unix_ns == 0 || gate_.records().is_superseded(*input.alloc);
  }

  // What does not answer counts as local: a needless home can be released, but a missing one loses data.
  io::Task<std::vector<TaskData>> probe(std::vector<TaskData> data, std::stop_token stop) {
    if (data.empty()) co_return data;
    auto work = [data]() -> Result<std::vector<TaskData>> { return probe_data(data); };
    auto probed = co_await disks_.run(std::move(work), io::Deadline::in(context_.loop, kProbeLimit, std::move(stop)));
    co_return probed.ok() ? *std::move(probed) : data;
  }

  void show_wait(const std::string& waiting_for) {
    TaskEvent event = waiting_event(waiting_for);
    if (data_missing_) event.details[model::kDataMissing] = "true";
    context_.task.emit_event(std::move(event));
  }

  // Decides whether a task of any job may start on its data, and returns what it has to wait for. The paths are probed
  // anew each time, since a predecessor may have written to them, or a disk may have been mounted.
  io::Task<Result<std::string>> enter_data(const TaskInput& input, std::stop_token stop) {
    HomeRecords& records = gate_.records();
    std::vector<TaskData> data = co_await probe(task_data(input, gate_.node().roots), stop);

    // A probe that hangs does not show that the data is back.
    const auto is_unprobed = [](const TaskData& one) { return one.lasting && !one.probed; };
    if (data_missing_ && std::ranges::any_of(data, is_unprobed))
      co_return std::string("its data: a disk does not answer");

    const std::vector<schema::HomeData> faulty = co_await find_faults(input, data, stop);
    data_missing_ = !faulty.empty();
    for (const schema::HomeData& one : faulty) {
      if (one.fault() == volumes::kPathEmpty) emptied_.insert(one.path());
    }
    if (data_missing_) co_return describe_fault(faulty.front());

    records.ask_for_digests(*input.alloc, data);
    if (std::ranges::any_of(data, &TaskData::digested)) data = co_await probe(std::move(data), stop);

    co_await records.begin_writing(task_, data);
    if (!std::exchange(has_noted_mounts_, true)) records.note_mounts(*input.alloc, data);
    if (!has_home(input)) co_return std::string();

    HomeRecords::Use use = use_of(input, data);
    if (!use.shares.empty()) context_.scope.spawn(records.note_shares(use, context_.scope.token()));
    if (use.data.empty()) co_return std::string();
    if (asks_servers(input)) co_return co_await records.claim(std::move(use), stop);

    context_.scope.spawn(records.note(std::move(use), context_.scope.token()));
    co_return std::string();
  }

  // A poststop task runs when its allocation is no longer wanted, so nothing would end its wait.
  io::Task<std::vector<schema::HomeData>> find_faults(const TaskInput& input, const std::vector<TaskData>& data,
                                                      std::stop_token stop) {
    if (input.task->lifecycle().hook() == "poststop") co_return std::vector<schema::HomeData>();

    HomeRecords& records = gate_.records();
    HomeRecords::Use own{input.alloc, records.faults(*input.alloc, of_instance(data), emptied_)};
    std::vector<schema::HomeData> faulty = own.data;
    if (faulty.empty()) faulty = co_await records.check_mounts(input.alloc, data, emptied_, stop);

    if (!faulty.empty()) records.end_writing(task_);
    if (!own.data.empty()) co_await records.note_faults(std::move(own), stop);
    co_return faulty;
  }

  HomeRecords::Use use_of(const TaskInput& input, const std::vector<TaskData>& all) const {
    HomeRecords::Use use = gate_.records().use_of(input.alloc, of_instance(all));
    if (model::has_sticky_disk(*group_of(*input.alloc))) {
      use.data.emplace_back().set_kind(model::kStickyDisk);
      use.data.back().set_path(input.directory->path());
      use.disk_arrived = gate_.node().allocs.at(alloc_id_)->disk().arrived();
    }
    return use;
  }

  io::Task<void> record_running(TaskInput input, std::vector<TaskData> data) {
    const std::stop_token stop = context_.scope.token();
    if (!has_ended_) co_await gate_.records().begin_writing(task_, data);
    const std::vector<TaskData> probed = co_await probe(std::move(data), stop);
    if (stop.stop_requested()) co_return;

    gate_.add_written(alloc_id_, writable_paths(probed));
    if (!has_ended_) co_await gate_.records().begin_writing(task_, probed);
    gate_.records().note_mounts(*input.alloc, probed);
    if (!has_home(input)) co_return;
    HomeRecords::Use use = use_of(input, probed);
    gate_.records().keep_findings(use);
    if (!use.shares.empty()) co_await gate_.records().note_shares(use, stop);
    if (!use.data.empty()) co_await gate_.records().note(std::move(use), stop);
  }

  const TaskHookContext context_;
  const std::string alloc_id_;
  StartGate& gate_;
  const drivers::Driver* driver_;
  io::HangGuard disks_;
  HomeRecords::TaskName task_;
  bool has_ended_ = false;  // an attempt has ended under this agent
  bool data_missing_ = false, has_noted_mounts_ = false;
  std::set<std::string> emptied_;  // the paths that this start has found empty
};

class GroupPortsHook final : public AllocHook {
 public:
  GroupPortsHook(const AllocHookContext& context, StartGate& gate) : context_(context), gate_(gate) {}

  io::Task<Result<>> prepare(const AllocInput& input) override {
    const StartGate::Report report = [this](const std::string& what) {
      if (std::exchange(reported_, what) != what) context_.alloc.emit_event("", waiting_event(what));
    };
    return gate_.await_stopping(input.alloc->id(), {}, report, context_.scope.token());
  }

 private:
  const AllocHookContext context_;
  StartGate& gate_;
  std::string reported_;  // Each task waits by itself.
};

}  // namespace

std::unique_ptr<TaskHook> make_gate_hook(const TaskHookContext& context, const TaskInput& input, StartGate& gate,
                                         const drivers::Driver* driver) {
  const bool may_have_data =
      input.is_container() || !input.task->volume_mounts().empty() || model::has_sticky_disk(*group_of(*input.alloc));
  if (!may_have_data && input.alloc->previous_allocation().empty() && exclusive_ports(*input.alloc).empty())
    return nullptr;
  return std::make_unique<GateHook>(context, input.alloc->id(), gate, driver);
}

std::unique_ptr<AllocHook> make_group_ports_hook(const AllocHookContext& context, const AllocInput& input,
                                                 StartGate& gate) {
  const auto& networks = group_of(*input.alloc)->networks();
  if (networks.empty() || networks[0].mode().empty() || networks[0].mode() == "host") return nullptr;
  return std::make_unique<GroupPortsHook>(context, gate);
}

}  // namespace steppe::client
