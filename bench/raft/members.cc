#include "bench/raft/members.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <format>
#include <fstream>
#include <sstream>

#include "init/base/text.h"
#include "init/io/wait.h"

namespace steppe::bench {
namespace {

constexpr Duration kAnswer = std::chrono::seconds(1);
constexpr Duration kSettling = std::chrono::seconds(60);

// What stands between `before` and the next quote.
std::string quoted_after(const std::string& text, std::string_view before) {
  const size_t at = text.find(before);
  if (at == std::string::npos) return {};
  const size_t begin = at + before.size();
  return text.substr(begin, text.find('"', begin) - begin);
}

class SteppeMembers final : public Members {
 public:
  using Members::Members;

 private:
  std::vector<std::string> command(size_t which) override {
    const std::string file = directory(which) + ".hcl";
    std::ofstream(file) << std::format(R"(name = "server-{0}"
data_dir = "{1}"
bind_addr = "{2}.{0}"
server {{
  enabled = true
  bootstrap_expect = 3
  server_join {{
    retry_join = ["{2}.1", "{2}.2", "{2}.3"]
    retry_interval = "1s"
  }}
}}
)",
                                       which + 1, directory(which), net());
    return {program(), "agent", "-config", file};
  }
  uint16_t port() const override { return 4646; }
  std::unique_ptr<Writer> writer(std::unique_ptr<io::Stream> connection) const override {
    return steppe_writer(std::move(connection));
  }
  std::string question(size_t which) const override {
    return std::format("GET /v1/status/leader HTTP/1.1\r\nHost: {}\r\n\r\n", address(which));
  }
  std::pair<std::string, std::string_view> term_question(size_t which) const override {
    return {std::format("GET /v1/agent/self HTTP/1.1\r\nHost: {}\r\n\r\n", address(which)), R"("term":")"};
  }
  std::optional<size_t> named(size_t, const std::string& answer) override {
    for (size_t which = 0; which < kMembers; ++which) {
      if (answer.contains(std::format("\"{}:", address(which)))) return which;
    }
    return std::nullopt;
  }
};

class EtcdMembers final : public Members {
 public:
  using Members::Members;

 private:
  std::vector<std::string> command(size_t which) override {
    std::string all;
    for (size_t i = 0; i < kMembers; ++i) all += std::format("{}m{}=http://{}:2380", i == 0 ? "" : ",", i, address(i));
    const std::string clients = std::format("http://{}:{}", address(which), port());
    const std::string peers = std::format("http://{}:2380", address(which));
    return {program(),
            "--name",
            std::format("m{}", which),
            "--data-dir",
            directory(which),
            "--listen-client-urls",
            clients,
            "--advertise-client-urls",
            clients,
            "--listen-peer-urls",
            peers,
            "--initial-advertise-peer-urls",
            peers,
            "--initial-cluster",
            all};
  }
  uint16_t port() const override { return 2379; }
  std::unique_ptr<Writer> writer(std::unique_ptr<io::Stream> connection) const override {
    return etcd_writer(std::move(connection));
  }
  std::string question(size_t which) const override {
    return std::format("POST /v3/maintenance/status HTTP/1.1\r\nHost: {}\r\nContent-Length: 2\r\n\r\n{{}}",
                       address(which));
  }
  std::pair<std::string, std::string_view> term_question(size_t which) const override {
    return {question(which), R"("raftTerm":")"};
  }
  // Members are named by numbers, each of which says its own first.
  std::optional<size_t> named(size_t asked, const std::string& answer) override {
    const std::string own = quoted_after(answer, "\"member_id\":\""), leader = quoted_after(answer, "\"leader\":\"");
    ids_[asked] = own;
    for (size_t which = 0; which < kMembers; ++which) {
      if (!leader.empty() && ids_[which] == leader) return which;
    }
    return std::nullopt;
  }

  std::array<std::string, kMembers> ids_;
};

}  // namespace

Members::Members(io::Loop& loop, io::Network& network, std::string program, std::string base, std::string net)
    : loop_(loop), network_(network), program_(std::move(program)), base_(std::move(base)), net_(std::move(net)) {}

Members::~Members() {
  for (size_t which = 0; which < kMembers; ++which) kill(which);
}

std::string Members::address(size_t which) const { return std::format("{}.{}", net_, which + 1); }
std::string Members::directory(size_t which) const { return std::format("{}/member-{}", base_, which + 1); }

Result<> Members::start(size_t which) {
  const std::vector<std::string> words = command(which);
  std::vector<char*> arguments;
  arguments.reserve(words.size());
  for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);
  const std::string log = directory(which) + ".log";
  const pid_t parent = ::getpid();
  const pid_t pid = ::fork();
  if (pid < 0) return Error::from_errno(errno, "fork");
  if (pid == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0600);
    if (::getppid() != parent || out < 0 || ::dup2(out, 1) < 0 || ::dup2(out, 2) < 0) ::_exit(126);
    ::execv(arguments[0], arguments.data());
    ::_exit(127);
  }
  pids_[which] = pid;
  return {};
}

void Members::kill(size_t which) {
  const pid_t pid = std::exchange(pids_[which], 0);
  if (pid == 0) return;
  ::kill(pid, SIGKILL);
  ::waitpid(pid, nullptr, 0);
}

Duration Members::worked() const {
  int64_t ticks = 0;
  for (const pid_t pid : pids_) {
    std::ifstream file(std::format("/proc/{}/stat", pid));
    std::string line;
    std::getline(file, line);
    std::istringstream fields(line.substr(std::min(line.size(), line.rfind(')') + 1)));
    std::string skipped;
    constexpr int kBefore = 11;  // from the state to the major faults of children, proc_pid_stat(5)
    for (int i = 0; i < kBefore; ++i) fields >> skipped;
    int64_t user = 0, system = 0;
    fields >> user >> system;
    ticks += user + system;
  }
  return std::chrono::nanoseconds(std::chrono::seconds(1)) * ticks / ::sysconf(_SC_CLK_TCK);
}

io::Task<Result<std::unique_ptr<Writer>>> Members::connect(size_t which, io::Deadline deadline) {
  io::Address to{.ip = address(which), .port = port()};
  auto connection = co_await network_.connect(std::move(to), std::move(deadline));
  if (!connection.ok()) co_return std::move(connection).error();
  co_return writer(*std::move(connection));
}

io::Task<std::optional<size_t>> Members::leader(size_t which) {
  const io::Deadline soon = io::Deadline::in(loop_, kAnswer);
  io::Address to{.ip = address(which), .port = port()};
  auto connection = co_await network_.connect(std::move(to), soon);
  if (!connection.ok()) co_return std::nullopt;
  const Result<std::string> answer = co_await exchange(**connection, question(which), soon);
  if (!answer.ok()) co_return std::nullopt;
  co_return named(which, *answer);
}

io::Task<Result<uint64_t>> Members::term() {
  uint64_t highest = 0;
  for (size_t which = 0; which < kMembers; ++which) {
    const io::Deadline soon = io::Deadline::in(loop_, kSettling);
    const io::Address to{.ip = address(which), .port = port()};
    const auto [request, before] = term_question(which);
    STEPPE_CO_TRY(const auto connection, co_await network_.connect(to, soon));
    STEPPE_CO_TRY(const std::string answer, co_await exchange(*connection, std::string(request), soon));
    STEPPE_CO_TRY(const uint64_t term, parse_uint(quoted_after(answer, before)).wrap("the term of " + to.ip));
    highest = std::max(highest, term);
  }
  co_return highest;
}

io::Task<Result<size_t>> Members::settled() {
  const MonoTime late = loop_.now() + kSettling;
  while (loop_.now() < late) {
    std::optional<size_t> leader;
    size_t agree = 0;
    for (size_t which = 0; which < kMembers; ++which) {
      const std::optional<size_t> said = co_await this->leader(which);
      agree = !said ? 0 : said == leader ? agree + 1 : 1;
      leader = said;
    }
    if (agree == kMembers) co_return *leader;
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop_, std::chrono::milliseconds(50), {}));
  }
  co_return Error(Code::kTimeout, std::format("the servers below {} found no leader: see their logs", base_));
}

std::unique_ptr<Members> steppe_members(io::Loop& loop, io::Network& network, std::string program, std::string base,
                                        std::string net) {
  return std::make_unique<SteppeMembers>(loop, network, std::move(program), std::move(base), std::move(net));
}
std::unique_ptr<Members> etcd_members(io::Loop& loop, io::Network& network, std::string program, std::string base,
                                      std::string net) {
  return std::make_unique<EtcdMembers>(loop, network, std::move(program), std::move(base), std::move(net));
}

}  // namespace steppe::bench
