// bench-nomad DIRECTORY STEPPE [NOMAD]: one server and one client of each, one make after the other, with their state
// on DIRECTORY's disk, and the same requests to the server's API. Figures are medians. A ratio says how many times
// ours is ahead.
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <deque>
#include <format>
#include <functional>
#include <thread>
#include <vector>

#include "bench/nomad/agent_process.h"
#include "bench/nomad/connection.h"
#include "bench/report/goal.h"

namespace steppe::bench {
namespace {

using namespace std::chrono_literals;

constexpr int kSubmits = 7, kStarts = 50, kAllocs = 1000, kJobs = 200, kParked = 1000, kRounds = 3, kReads = 2000;

struct Asked {
  double ahead = 0;    // at least so many times, where there is a peer
  double at_most = 0;  // in the figure's unit
};

struct Figure {
  std::string name;
  double value = 0;
  std::string unit;  // more is better of "/s" alone
  Asked asked = {};
};

double now_ms() {
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

double quantile(std::vector<double> values, double part = 0.5) {
  std::ranges::sort(values);
  return values.at(static_cast<size_t>(part * static_cast<double>(values.size())));
}

// Two connections that ask for one thing again and again, as long as this lives.
class Readers {
 public:
  Readers(uint16_t port, const std::string& line, std::string_view headers) {
    for (std::jthread& thread : threads_) {
      thread = std::jthread([=, this](const std::stop_token& stop) {
        for (Connection connection(port); !stop.stop_requested(); ++answers_) connection.ask(line, headers);
      });
    }
  }
  double answers() const { return answers_; }

 private:
  std::atomic<int> answers_ = 0;
  std::array<std::jthread, 2> threads_;
};

class Trial {
 public:
  Trial(Make make, std::string program, std::string base)
      : make_(make), program_(std::move(program)), base_(std::move(base)) {}

  std::vector<Figure> run() {
    api_.ask("GET /v1/jobs");  // is held until the server leads
    std::this_thread::sleep_for(1s);  // a Nomad client that comes before its server has keys stays away for 15 s
    with_client();
    // Without their client these stay pending: nothing but the readers takes processor time.
    submit("pending", kAllocs - kStarts - kSubmits);
    until("GET /v1/job/pending/summary", std::format("\"Starting\":{},", kAllocs - kStarts - kSubmits));
    for (int i = kSubmits + 2; i < kJobs; ++i) submit(std::format("idle-{}", i), 0);
    server_.wait_until_quiet();
    rate("1000 allocs, gzip", "GET /v1/allocations", Connection::kGzip, {.ahead = 10});
    rate("1000 allocs, plain", "GET /v1/allocations", "", {});
    rate("200 jobs, gzip", "GET /v1/jobs", Connection::kGzip, {.ahead = 10});
    rate("200 jobs, plain", "GET /v1/jobs", "", {});
    latency("200 jobs, gzip, the first after a write", "GET /v1/jobs", {}, [this] { submit("idle-100", 0); });
    small_beside_long();
    variable_beside_job();
    wake("1000 parked on a job, all answered", "/v1/job/idle-100", 0, {});
    wake("1000 parked on 200 jobs, all answered", "/v1/jobs", 0, {});
    wake("  no two of them equal", "/v1/jobs", 1, {});
    add({"server after all this, PSS", server_.memory_kib("Pss:") / 1024, "MiB"});
    parked_memory("memory of a parked query", 0, {.at_most = 4});
    parked_memory("  no two of them equal", 1, {});
    return figures_;
  }

 private:
  void add(Figure figure) {
    std::fputs(std::format("{}: {}: {:.2f} {}\n", make_ == Make::kNomad ? "nomad" : "steppe", figure.name, figure.value,
                           figure.unit)
                   .c_str(),
               stderr);
    figures_.push_back(std::move(figure));
  }

  // Every call is a new version of the job.
  void submit(const std::string& id, int count, std::string_view sleep_s = "0") {
    static constexpr std::string_view kJob = R"({{"Job": {{"ID": "{0}", "Name": "{0}", "Type": "batch",
      "Datacenters": ["*"], "Meta": {{"version": "{1}"}},
      "TaskGroups": [{{"Name": "g", "Count": {2}, "EphemeralDisk": {{"SizeMB": 10}},
        "Tasks": [{{"Name": "t", "Driver": "raw_exec", "Config": {{"command": "/bin/sleep", "args": ["{3}"]}},
          "LogConfig": {{"MaxFiles": 1, "MaxFileSizeMB": 1}}, "Resources": {{"CPU": 1, "MemoryMB": 64}}}}]}}]}}}})";
    api_.ask("PUT /v1/jobs", "", std::format(kJob, id, ++versions_, count, sleep_s));
  }

  // By blocking queries, where the path has them.
  void until(const std::string& line, std::string_view wanted) {
    const double late = now_ms() + 120'000;
    for (uint64_t index = 0;; index = api_.index()) {
      const std::string& answer = api_.ask(std::format("{}?index={}&wait=1s", line, index));
      if (answer.contains(wanted)) return;
      if (now_ms() > late) give_up(std::format("{} does not come to say {}: {}", line, wanted, answer));
      if (api_.index() == index) std::this_thread::sleep_for(10ms);
    }
  }

  void with_client() {
    const AgentProcess client(make_, program_, base_ + "-client", &server_);
    until("GET /v1/nodes", "\"Status\":\"ready\"");
    std::this_thread::sleep_for(2s);
    add({"idle server and client, PSS", (server_.memory_kib("Pss:") + client.memory_kib("Pss:")) / 1024, "MiB"});
    std::vector<double> times;
    for (int i = 0; i < kSubmits; ++i) {
      const std::string id = std::format("one-{}", i), summary = std::format("GET /v1/job/{}/summary", id);
      const double begin = now_ms();
      submit(id, 1, "1");
      until(summary, "\"Running\":1,");
      times.push_back(now_ms() - begin);
      until(summary, "\"Complete\":1,");
      std::this_thread::sleep_for(300ms);
    }
    add({"submit to running, idle node", quantile(times), "ms", {.ahead = 10}});
    const double begin = now_ms();
    submit("starts", kStarts);
    until("GET /v1/job/starts/summary", std::format("\"Complete\":{},", kStarts));
    add({"50 raw_exec tasks, submit to complete", kStarts * 1000 / (now_ms() - begin), "/s"});
    client.wait_until_quiet();
  }

  void rate(const std::string& name, const std::string& line, std::string_view headers, Asked asked) {
    const Readers readers(server_.port(), line, headers);
    std::vector<double> rates, costs;
    for (int round = 0; round < kRounds; ++round) {
      const double begin = now_ms(), worked = server_.worked_ms(), before = readers.answers();
      std::this_thread::sleep_for(700ms);
      const double answers = readers.answers() - before;
      rates.push_back(answers * 1000 / (now_ms() - begin));
      costs.push_back((server_.worked_ms() - worked) / answers);
    }
    add({"GET of " + name, quantile(rates), "/s", asked});
    add({"  processor time of each", quantile(costs), "ms"});
  }

  void latency(
      const std::string& name, std::string_view line, Asked asked, const std::function<void()>& before = [] {}) {
    std::vector<double> times;
    for (const double end = now_ms() + 1500; now_ms() < end;) {
      before();
      std::this_thread::sleep_for(3ms);
      const double begin = now_ms();
      api_.ask(line, Connection::kGzip);
      times.push_back(now_ms() - begin);
    }
    add({name, quantile(times), "ms", asked});
    add({"  95th percentile", quantile(times, 0.95), "ms"});
  }

  void small_beside_long() {
    const std::string_view small = "GET /v1/job/starts/summary";
    latency("a small GET", small, {});
    const auto beside = [&](const std::string& name, const std::string& line) {
      const Readers readers(server_.port(), line, Connection::kGzip);
      latency(name, small, {});
    };
    beside("a small GET beside two readers of allocs", "GET /v1/allocations");
    beside("the same, of lists that are never kept", "GET /v1/allocations?pretty");
  }

  // By turns, so that both meet the same host. No two queries are equal: no answer is one that was kept.
  void variable_beside_job() {
    api_.ask("PUT /v1/var/app/db", "",
             std::format(R"({{"Items": {{"user": "app", "key": "{}"}}}})", std::string(1000, 'k')));
    constexpr std::string_view kVariable = "/v1/var/app/db", kJob = "/v1/job/idle-100";
    std::vector<double> variable, job;
    for (int round = 0; round < kReads; ++round) {
      for (const auto& [path, times] : {std::pair{kVariable, &variable}, {kJob, &job}}) {
        const std::string line = std::format("GET {}?wait={}ms", path, 1 + round);
        const double begin = now_ms();
        api_.ask(line);
        times->push_back(now_ms() - begin);
      }
    }
    add({"GET of a job", quantile(job), "ms"});
    add({"GET of a variable of 1 KB", quantile(variable), "ms"});
    add({"  of the job's time", quantile(variable) * 100 / quantile(job), "%", {.at_most = 100}});
    add({"processor time of a job's GET", cost_of_get(kJob), "ms"});
    add({"processor time of a variable's GET", cost_of_get(kVariable), "ms"});
  }

  double cost_of_get(std::string_view path) {
    std::vector<double> costs;
    for (int round = 0; round < kRounds; ++round) {
      const double worked = server_.worked_ms();
      for (int i = 1; i <= kReads; ++i) api_.ask(std::format("GET {}?wait={}ms", path, i));
      costs.push_back((server_.worked_ms() - worked) / kReads);
    }
    return quantile(costs);
  }

  // Their waits differ by `step_ms`.
  static std::deque<Connection> park(const AgentProcess& server, std::string_view path, uint64_t index, int step_ms) {
    std::deque<Connection> parked;
    for (int i = 0; i < kParked; ++i) {
      const std::string line = std::format("GET {}?index={}&wait={}ms", path, index, 120'000 + i * step_ms);
      parked.emplace_back(server.port()).send(line, Connection::kGzip);
    }
    server.wait_until_quiet();
    if (std::ranges::any_of(parked, &Connection::answer_waits))
      give_up(std::format("a query of {} did not wait", path));
    return parked;
  }

  // From sending the write to the last byte of the last answer.
  void wake(const std::string& name, const std::string& path, int step_ms, Asked asked) {
    std::vector<double> times, costs;
    for (int round = 0; round < kRounds; ++round) {
      server_.wait_until_quiet();
      api_.ask("GET " + path);
      const uint64_t index = api_.index();
      std::deque<Connection> parked = park(server_, path, index, step_ms);
      const double begin = now_ms(), worked = server_.worked_ms();
      submit("idle-100", 0);
      for (Connection& connection : parked) {
        connection.receive();
        if (connection.index() <= index) give_up("a parked query got an old answer");
      }
      times.push_back(now_ms() - begin);
      costs.push_back(server_.worked_ms() - worked);
      if (times.back() > 1000) break;  // long enough to need no second opinion
    }
    add({name, quantile(times), "ms", asked});
    add({"  processor time", quantile(costs), "ms"});
  }

  // Of a new server, and from the second thousand on: the first fills what the allocator had to spare.
  void parked_memory(const std::string& name, int step_ms, Asked asked) {
    const AgentProcess server(make_, program_, std::format("{}-parked-{}", base_, step_ms), nullptr);
    Connection(server.port()).ask("GET /v1/jobs");
    const auto first = park(server, "/v1/jobs", 1'000'000, step_ms);
    const double before = server.memory_kib("Anonymous:");
    const auto second = park(server, "/v1/jobs", 1'000'001, step_ms);
    const auto third = park(server, "/v1/jobs", 1'000'002, step_ms);
    add({name, (server.memory_kib("Anonymous:") - before) / (2 * kParked), "KiB", asked});
  }

  const Make make_;
  const std::string program_, base_;
  const AgentProcess server_{make_, program_, base_ + "-server", nullptr};
  Connection api_{server_.port()};
  int versions_ = 0;
  std::vector<Figure> figures_;
};

std::string printed(const Figure& figure) {
  if (figure.unit == "/s") return std::format("{:.0f}/s", figure.value);
  return std::format("{:.{}f} {}", figure.value, figure.value < 1 ? 3 : 1, figure.unit);
}

Goal judged(const Figure& ours, const Figure* peer) {
  Goal goal{.name = ours.name};
  if (peer != nullptr) {
    const double ahead = ours.unit == "/s" ? ours.value / peer->value : peer->value / ours.value;
    if (ours.asked.ahead > 0) goal = at_least(ours.name, ahead, ours.asked.ahead);
    goal.peer = "Nomad " + printed(*peer);
    goal.ratio = std::format("{:.1f}", ahead);
  }
  goal.ours = printed(ours);
  if (ours.asked.at_most > 0) {
    goal.goal = std::format("<= {} {}", ours.asked.at_most, ours.unit);
    goal.met = ours.value <= ours.asked.at_most;
  }
  return goal;
}

int run(const std::vector<std::string>& words) {
  if (words.size() != 2 && words.size() != 3) give_up("usage: bench-nomad DIRECTORY STEPPE [NOMAD]");
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const std::vector<Figure> ours = Trial(Make::kSteppe, words[1], words[0] + "/steppe").run();
  std::vector<Figure> peer;
  if (words.size() == 3) peer = Trial(Make::kNomad, words[2], words[0] + "/nomad").run();
  else std::puts("no nomad was found: the goals that are ratios are not judged");
  std::vector<Goal> goals;
  goals.reserve(ours.size());
  for (size_t i = 0; i < ours.size(); ++i) goals.push_back(judged(ours[i], peer.empty() ? nullptr : &peer[i]));
  return report("nomad", goals) ? 0 : 1;
}

}  // namespace
}  // namespace steppe::bench

int main(int argc, char** argv) { return steppe::bench::run({argv + 1, argv + argc}); }
