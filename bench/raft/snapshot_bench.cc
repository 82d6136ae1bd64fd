// raft_snapshot_bench DIRECTORY [ALLOCS [MEGABYTES]]: how long writes wait while snapshots of ALLOCS allocs are taken,
// beside writes without one in the same run. Then the state grows to MEGABYTES of heap (0: no further) and is sent to
// a second member, once while that is empty and once after it fell behind. Each member has a thread in this process, so
// the memory is the sender's and the receiver's together, and no socket or TLS is between them.
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "agent/raft/node.h"
#include "agent/server/membership/staged_store.h"
#include "agent/server/membership/state_image.h"
#include "agent/state/memory/row_heap.h"
#include "agent/state/sample_test.h"
#include "agent/state/store.h"
#include "agent/state/writer.h"
#include "bench/report/goal.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_disk.h"
#include "init/io/scope.h"

namespace {

using namespace steppe;

constexpr uint64_t kPlan = 1000;  // allocs of one job
constexpr Duration kPause = std::chrono::microseconds(500);  // between writes
constexpr double kLongest = 50;  // milliseconds: a write that waits longer is printed
constexpr double kMostMemory = 256;  // MB that an install may take beyond the state

double millis(Duration d) { return static_cast<double>(d.count()) / 1e6; }

uint64_t memory_kb(const std::string& name) {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with(name)) return std::strtoull(line.c_str() + name.size() + 1, nullptr, 10);
  }
  return 0;
}

double heap_mb() {
  const struct mallinfo2 heap = mallinfo2();
  return static_cast<double>(heap.uordblks + heap.hblkhd + steppe::state::row_heap_bytes()) / 1e6;
}

// To the other member, while they are connected.
struct Wire final : raft::Transport {
  explicit Wire(raft::PeerId own) : from(own) {}
  void send(raft::PeerId, std::string bytes) override {
    if (connected) there->post([this, bytes = std::move(bytes)]() mutable { other->receive(from, std::move(bytes)); });
  }
  raft::PeerId from;
  io::Loop* there = nullptr;
  raft::Node* other = nullptr;
  bool connected = false;
};

// As servers have it: the state behind the log.
class Machine final : public raft::StateMachine {
 public:
  explicit Machine(io::Loop& loop) : loop_(loop) {}

  Result<> apply(std::span<const raft::Entry> committed) override {
    for (const raft::Entry& entry : committed) {
      const auto done = store.apply(next_index(), schema::LOG_ITEMS, as_bytes(entry.data));
      if (!done.ok()) return done.error();
    }
    return {};
  }
  std::unique_ptr<raft::SnapshotSource> capture() override {
    return std::make_unique<server::StateImage>(store.snapshot(), loop_);
  }
  io::Task<Result<>> restore(raft::SnapshotSource& image) override {
    return server::StagedStore::restore(store, loop_, image);
  }
  std::unique_ptr<raft::StagedState> stage() override { return std::make_unique<server::StagedStore>(store, loop_); }

  // Not the log's: the store is filled past it.
  uint64_t next_index() { return store.writer().root().index + 1; }

  state::Store store;

 private:
  io::Loop& loop_;
};

template <class Command>
void put(Machine& machine, schema::LogType type, const Command& command) {
  const auto done = state::sample::apply(machine.store, machine.next_index(), type, command);
  if (done.ok() && !done->refused) return;
  std::fprintf(stderr, "the state is not filled: %s\n", (done.ok() ? *done->refused : done.error()).message().c_str());
  std::exit(1);
}

class Filler {
 public:
  explicit Filler(Machine& machine) : machine_(machine) {
    schema::LogClusterVersion version;
    version.set_version(state::newest_cluster_version());
    put(machine_, schema::LOG_CLUSTER_VERSION, version);
    for (int i = 0; i < 1000; ++i) {
      schema::LogNodeRegister node;
      nodes_.push_back(state::sample::uuid(rng_));
      *node.mutable_node() = state::sample::node(nodes_.back(), std::format("node{}", i));
      put(machine_, schema::LOG_NODE_REGISTER, node);
    }
  }

  void add_job() {
    const std::string id = std::format("service-{}", jobs_++);
    schema::LogJobRegister job;
    *job.mutable_job() = state::sample::job(id, 1, kPlan);
    put(machine_, schema::LOG_JOB_REGISTER, job);
    schema::LogPlanApply plan;
    *plan.mutable_job() = machine_.store.snapshot().job("default", id)->decode();
    plan.set_unix_ns(1);
    const std::string eval = state::sample::uuid(rng_);
    for (uint64_t i = 0; i < kPlan; ++i) {
      schema::Allocation& alloc = *plan.add_allocs_updated();
      alloc = state::sample::alloc(rng_, id, "group0", i, nodes_[rng_.below(nodes_.size())], eval);
      if (i % 20 == 0) some_.push_back(alloc.id());
    }
    put(machine_, schema::LOG_PLAN_APPLY, plan);
  }

  void change_one_in_twenty() {
    for (const std::string& id : some_) {
      schema::LogAllocClientUpdate update;
      *update.add_allocs() = state::sample::running(id, 2);
      put(machine_, schema::LOG_ALLOC_CLIENT_UPDATE, update);
    }
  }

 private:
  Machine& machine_;
  SeededRng rng_{1};
  std::vector<std::string> nodes_, some_;
  uint64_t jobs_ = 0;
};

struct Waits {
  std::vector<double> ms;
  bool failed = false;
  double at(double share) {
    std::ranges::sort(ms);
    return ms.empty() ? 0 : ms[std::min(ms.size() - 1, static_cast<size_t>(share * static_cast<double>(ms.size())))];
  }
  std::string text() {
    return std::format("p50 {:.2f} ms, p99 {:.2f} ms, longest {:.1f} ms of {}", at(0.5), at(0.99), at(1), ms.size());
  }
};

io::Task<void> keep_writing(io::Loop& loop, raft::Node& node, Waits& waits, std::stop_token stop) {
  schema::LogItems command;
  schema::ItemWrite& write = *command.add_writes();
  write.set_kind("bench");
  write.set_value(std::string(200, 'x'));
  for (uint64_t i = 0; !stop.stop_requested(); ++i) {
    write.set_id(std::to_string(i % 1000));
    const MonoTime began = loop.now();
    const auto done = co_await node.propose(command.SerializeAsString());
    waits.failed = !done.ok();
    if (waits.failed) co_return;
    waits.ms.push_back(millis(loop.now() - began));
    if (waits.ms.back() > kLongest) std::printf("write %lu waited %.0f ms\n", i, waits.ms.back());
    (void)co_await io::sleep_for(loop, kPause, stop);
  }
}

raft::NodeSettings settings(raft::PeerId id) {
  raft::NodeSettings out;
  out.id = id;
  if (id == 1) out.boot = {1};
  out.snapshot_entries = UINT64_MAX;  // when this program says so
  out.snapshot_bytes = Bytes::gib(100);
  out.keep_entries = 0;
  return out;
}

struct Member {
  Member(io::Loop& loop, io::Directory& directory, raft::PeerId id)
      : loop(loop),
        rng(id),
        wire(id),
        machine(loop),
        node({.loop = loop, .rng = rng, .directory = directory, .transport = wire, .machine = machine, .logger = {}},
             settings(id)) {}

  void wire_to(Member& member) {
    wire.there = &member.loop;
    wire.other = &member.node;
  }

  io::Loop& loop;
  SeededRng rng;
  Wire wire;
  Machine machine;
  raft::Node node;
};

// Two snapshots, as the second removes the first one's file; then writes alone.
io::Task<Result<bench::Goal>> measure_waits(io::Loop& loop, Member& leader) {
  Waits alone, beside;
  io::Scope first(loop), second(loop);
  first.spawn(keep_writing(loop, leader.node, beside, first.token()));
  const MonoTime began = loop.now();
  Result<> taken;
  for (int i = 0; i < 2 && taken.ok(); ++i) {
    const MonoTime start = loop.now();
    taken = co_await leader.node.take_snapshot();
    std::printf("a snapshot took %.1f s\n", millis(loop.now() - start) / 1000);
    (void)co_await io::sleep_for(loop, std::chrono::seconds(2), {});
  }
  const Duration took = loop.now() - began;
  first.request_stop();
  co_await first.join();
  second.spawn(keep_writing(loop, leader.node, alone, second.token()));
  (void)co_await io::sleep_for(loop, std::min<Duration>(took, std::chrono::seconds(5)), {});
  second.request_stop();
  co_await second.join();
  STEPPE_CO_TRY_VOID(std::move(taken));
  if (alone.failed || beside.failed) co_return Error(Code::kIo, "a write failed");
  std::printf("writes beside two snapshots (%.1f s): %s\nalone: %s\n", millis(took) / 1000, beside.text().c_str(),
              alone.text().c_str());
  const size_t allocs = leader.machine.store.snapshot().alloc_count();
  bench::Goal goal{.name = std::format("longest write, snapshot of {} allocs", allocs),
                   .ours = std::format("{:.1f} ms", beside.at(1))};
  goal.floor = std::format("{:.1f} ms", alone.at(1));
  co_return goal;
}

struct Standing {
  raft::NodeMetrics raft;
  std::array<uint64_t, state::kTables> digests;
};

io::Task<Standing> standing_of(Member& member) {
  co_return Standing{member.node.metrics(), member.machine.store.writer().root().digests};
}

// Until the other member has what the leader has now.
io::Task<Result<Standing>> wait_for_other(Member& leader, Member& other) {
  constexpr int kLooksASecond = 50, kSeconds = 600;
  const raft::Index wanted = leader.node.applied();
  for (int look = 1; look <= kLooksASecond * kSeconds; ++look) {
    const Standing now = co_await io::call_on(other.loop, leader.loop, standing_of(other));
    if (now.raft.applied >= wanted) co_return now;
    if (look % (2 * kLooksASecond) == 0) std::printf("catching up: %lu MB resident\n", memory_kb("VmRSS:") / 1000);
    (void)co_await io::sleep_for(leader.loop, std::chrono::milliseconds(1000 / kLooksASecond), {});
  }
  co_return Error(Code::kTimeout, "the other member did not catch up");
}

// The leader keeps writing meanwhile. Memory is the highest on the way, less what there was and what the state grew by.
io::Task<Result<>> measure_install(Member& leader, Member& other, std::string name, std::vector<bench::Goal>& goals) {
  io::Loop& loop = leader.loop;
  std::printf("%s: taking a snapshot\n", name.c_str());
  schema::LogItems missed;
  missed.add_writes()->set_kind("bench");
  STEPPE_CO_TRY_VOID(co_await leader.node.propose(missed.SerializeAsString()));
  STEPPE_CO_TRY_VOID(co_await leader.node.take_snapshot());

  malloc_trim(0);
  std::ofstream("/proc/self/clear_refs") << "5";  // VmHWM starts anew
  const uint64_t resident = memory_kb("VmRSS:");
  const double heap = heap_mb();
  const Standing before = co_await io::call_on(other.loop, loop, standing_of(other));

  std::printf("%s: sending it\n", name.c_str());
  Waits waits;
  io::Scope writes(loop);
  writes.spawn(keep_writing(loop, leader.node, waits, writes.token()));
  const MonoTime began = loop.now();
  leader.wire.connected = true;
  Result<Standing> installed = co_await wait_for_other(leader, other);
  writes.request_stop();
  co_await writes.join();
  STEPPE_CO_TRY_VOID(std::move(installed));
  STEPPE_CO_TRY(const Standing after, co_await wait_for_other(leader, other));
  const double seconds = millis(loop.now() - began) / 1000;
  leader.wire.connected = false;

  if (waits.failed) co_return Error(Code::kIo, "a write failed");
  if (after.raft.snapshots_installed == before.raft.snapshots_installed)
    co_return Error(Code::kInvalid, "it needed no snapshot");
  if (after.digests != leader.machine.store.writer().root().digests)
    co_return Error(Code::kCorrupt, "the two states differ");

  const double peak = static_cast<double>(memory_kb("VmHWM:") - resident) * 1024 / 1e6, grown = heap_mb() - heap;
  const size_t allocs = leader.machine.store.snapshot().alloc_count();
  std::printf("%s: %.0f MB more at the highest, of which %.0f MB stay as state; writes: %s\n", name.c_str(), peak,
              grown, waits.text().c_str());
  const std::string title = std::format("{}: has {} allocs after, s", name, allocs);
  goals.push_back({.name = title, .ours = std::format("{:.2f}", seconds)});
  goals.push_back({.name = name + ": longest write meanwhile", .ours = std::format("{:.1f} ms", waits.at(1))});
  goals.push_back(bench::at_most(name + ": MB beyond the state", std::max(0.0, peak - grown), kMostMemory));
  co_return Result<>();
}

struct Sizes {
  uint64_t allocs;
  double megabytes;
};

io::Task<Result<bool>> measure(io::Loop& loop, Member& leader, Member& other, Sizes sizes) {
  Filler filler(leader.machine);
  for (uint64_t placed = 0; placed < sizes.allocs; placed += kPlan) {
    if (placed % 250'000 == 0) std::printf("filling: %lu of %lu allocs\n", placed, sizes.allocs);
    filler.add_job();
  }
  STEPPE_CO_TRY_VOID(co_await leader.node.start());
  while (!leader.node.leadership().established) (void)co_await io::sleep_for(loop, std::chrono::milliseconds(10), {});
  const raft::Term term = leader.node.leadership().term;
  STEPPE_CO_TRY(const bench::Goal waits, co_await measure_waits(loop, leader));

  // mallinfo2 walks all free lists: it is asked a few times, and the jobs between are estimated.
  for (double heap = 0; (heap = heap_mb()) < sizes.megabytes;) {
    const auto jobs = static_cast<double>(leader.machine.store.snapshot().job_count());
    std::printf("filling: %.0f of %.0f MB\n", heap, sizes.megabytes);
    const auto more = static_cast<int>(std::clamp((sizes.megabytes - heap) * jobs / heap, 1.0, 500.0));
    for (int i = 0; i < more; ++i) filler.add_job();
  }

  STEPPE_CO_TRY_VOID(co_await io::call_on(other.loop, loop, other.node.start()));
  const raft::ConfChange join{.changes = {{raft::ChangeType::kAddLearner, 2}}};
  STEPPE_CO_TRY_VOID(co_await leader.node.change_members(join));
  std::vector<bench::Goal> goals{waits};
  STEPPE_CO_TRY_VOID(co_await measure_install(leader, other, "new server", goals));

  (void)co_await io::sleep_for(loop, std::chrono::seconds(3), {});  // the leader finds it gone, and keeps no log for it
  filler.change_one_in_twenty();
  STEPPE_CO_TRY_VOID(co_await measure_install(leader, other, "5 % behind", goals));
  if (leader.node.leadership().term != term) co_return Error(Code::kUnavailable, "there was an election");
  co_return bench::report("snapshot", goals);
}

io::Task<void> run(io::Loop& loop, Member& leader, Member& other, Sizes sizes, Result<bool>& met) {
  met = co_await measure(loop, leader, other, sizes);
  co_await io::call_on(other.loop, loop, other.node.stop());
  co_await leader.node.stop();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) return std::fprintf(stderr, "usage: raft_snapshot_bench DIRECTORY [ALLOCS [MEGABYTES]]\n"), 2;
  std::setvbuf(stdout, nullptr, _IOLBF, 0);  // progress shows through a pipe, too
  const Sizes sizes{argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 1'000'000,
                    argc > 3 ? std::strtod(argv[3], nullptr) : 0};
  const std::string path = std::filesystem::absolute(argv[1]).string() + "/snapshot-bench";
  std::filesystem::remove_all(path);
  std::filesystem::create_directories(path);
  const auto loop = io::EpollLoop::create(4).value();
  const auto other_loop = io::EpollLoop::create(4).value();
  const auto first = io::open_posix_directory(*loop, path + "/1", io::DiskCalls::kSyncWhileQuick).value();
  const auto second = io::open_posix_directory(*other_loop, path + "/2", io::DiskCalls::kSyncWhileQuick).value();
  Member leader(*loop, *first, 1), other(*other_loop, *second, 2);
  leader.wire_to(other);
  other.wire_to(leader);
  other.wire.connected = true;

  std::thread other_thread([&] { other_loop->run(); });
  Result<bool> met;
  io::start_root(*loop, run(*loop, leader, other, sizes, met), [&] { loop->stop(); });
  loop->run();
  other_loop->stop();
  other_thread.join();

  if (!met.ok()) std::fprintf(stderr, "%s\n", met.error().message().c_str());
  std::filesystem::remove_all(path);
  std::fflush(stdout);
  _exit(met.value_or(false) ? 0 : 1);  // freeing millions of rows takes seconds
}
