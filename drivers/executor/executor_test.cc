#include <fcntl.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <format>
#include <fstream>

#include "drivers/executor/connection.h"
#include "drivers/executor/host.h"
#include "drivers/executor/limits.h"
#include "drivers/executor/program/log_file.h"
#include "init/base/rng.h"
#include "init/base/test_needs.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/unix_socket.h"

namespace steppe::executor {
namespace {

namespace fs = std::filesystem;
using kernel::Fd;

struct TestClock : Clock {
  MonoTime now() const override { return {wall().unix_ns}; }
  WallTime wall() const override {
    timespec t;
    ::clock_gettime(CLOCK_REALTIME, &t);
    return {t.tv_sec * 1'000'000'000 + t.tv_nsec};
  }
};

class Directory : public ::testing::Test {
 protected:
  Directory() {
    char name[] = "/tmp/steppe-executor-XXXXXX";
    base_ = ::mkdtemp(name);
  }
  ~Directory() override { fs::remove_all(base_); }
  std::string read(const std::string& name) {
    std::ifstream in(base_ + "/" + name);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  std::string base_;
};

using Logs = Directory;

// Any stream in any pieces: the files joined are the stream, none is larger than the limit, and lines that came whole
// are whole in one file.
TEST_F(Logs, files_joined_are_the_stream) {
  SeededRng rng(7);
  for (int round = 0; round < 40; ++round) {
    std::string dir = base_ + "/" + std::to_string(round);
    fs::create_directory(dir);
    Fd fd(::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    uint64_t limit = 16 + rng.below(200);
    LogFile log;
    ASSERT_EQ(log.open(fd.get(), "web.stdout.", 0, 100'000, limit), 0);
    std::string all;
    for (int i = 0; i < 200; ++i) {
      std::string piece(rng.below(40), 'x');
      for (char& c : piece) c = rng.chance(1, 8) ? '\n' : static_cast<char>('a' + rng.below(26));
      log.write(piece.data(), piece.size());
      all += piece;
    }
    log.close();
    std::string joined;
    for (uint32_t i = 0; i <= log.index(); ++i) {
      std::string text = read(std::format("{}/web.stdout.{}", round, i));
      ASSERT_LE(text.size(), limit);
      joined += text;
    }
    ASSERT_EQ(joined, all);
    EXPECT_EQ(log.lost(), 0u);
  }
}

TEST_F(Logs, whole_lines_stay_whole) {
  Fd fd(::open(base_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  LogFile log;
  ASSERT_EQ(log.open(fd.get(), "l.", 0, 100, 10), 0);
  log.write("aaaa\nbbbb\ncccc\n", 15);
  log.write("dddddd\n", 7);
  log.write("a line longer than a file\n", 26);
  log.close();
  EXPECT_EQ(read("l.0"), "aaaa\nbbbb\n");
  EXPECT_EQ(read("l.1"), "cccc\n");
  EXPECT_EQ(read("l.2"), "dddddd\n");
  EXPECT_EQ(read("l.3"), "a line lon");
}

std::string names(const std::string& directory) {
  std::vector<std::string> found;
  for (auto& entry : fs::directory_iterator(directory)) found.push_back(entry.path().filename().string());
  std::ranges::sort(found);
  std::string out;
  for (const std::string& name : found) out += name + " ";
  return out;
}

// A new file that cannot be made costs the lines that were for it; never the limit on how many there are.
TEST_F(Logs, no_more_files_than_asked_for_when_some_cannot_be_made) {
  Fd fd(::open(base_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  LogFile log;
  ASSERT_EQ(log.open(fd.get(), "l.", 0, 2, 4), 0);
  for (int i = 0; i < 3; ++i) log.write("abc\n", 4);
  EXPECT_EQ(names(base_), "l.1 l.2 ");
  struct rlimit before, none = {0, 0};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  none.rlim_max = before.rlim_max;
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &none), 0);
  for (int i = 0; i < 3; ++i) log.write("abc\n", 4);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_EQ(log.lost(), 12u);
  // A directory in the way of the next one.
  fs::create_directory(base_ + "/l.6");
  for (int i = 0; i < 3; ++i) log.write("abc\n", 4);
  EXPECT_EQ(names(base_), "l.6 l.8 l.9 ");
}

TEST_F(Logs, goes_on_and_survives_a_vanished_directory) {
  Fd fd(::open(base_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  std::ofstream(base_ + "/l.3") << "old\n";
  LogFile log;
  ASSERT_EQ(log.open(fd.get(), "l.", 3, 2, 8), 0);
  log.write("new\n", 4);
  EXPECT_EQ(read("l.3"), "old\nnew\n");
  fs::remove_all(base_);
  for (int i = 0; i < 5; ++i) log.write("lost\n", 5);
  EXPECT_GT(log.lost(), 0u) << "counted, and no loop without end";
}

TEST(Weight, table) {
  EXPECT_EQ(cpu_weight(0), 1);
  EXPECT_EQ(cpu_weight(2), 1);
  EXPECT_EQ(cpu_weight(1024), 39);
  EXPECT_EQ(cpu_weight(262'144), 10'000);
  EXPECT_EQ(cpu_weight(1'000'000), 10'000);
}

TEST(ProfileRecord, round_trip_and_safe_defaults) {
  Profile profile;
  profile.uid = 33;
  profile.groups = {1, 2};
  profile.bounding = 5;
  profile.work_dir = "/x";
  drivers::TaskConfig config;
  config.env = {"A=1=2", "SECRET=x"};
  profile.set_env({"A=1=2", "SECRET=x", "HOME=/var/www"}, config);
  auto back = Profile::decode(as_bytes(profile.encode()));
  ASSERT_TRUE(back.ok());
  EXPECT_EQ(back->uid, 33u);
  EXPECT_EQ(back->groups, profile.groups);
  EXPECT_EQ(back->work_dir, "/x");
  EXPECT_EQ(back->env_names, (std::vector<std::string>{"A", "SECRET", "HOME"}));
  EXPECT_EQ(back->added_env, std::vector<std::string>{"HOME=/var/www"}) << "values of the job's are not for a disk";
  std::string empty = frame::Builder(frame::kTaskProfile, 1).finish();
  auto bare = Profile::decode(as_bytes(empty));
  ASSERT_TRUE(bare.ok());
  EXPECT_TRUE(bare->filter && bare->no_new_privileges && bare->change_identity);
  EXPECT_EQ(bare->uid, 65534u);
}

TEST(ProfileRecord, version_one_is_read_and_written_alike) {
  const std::string stored = kernel::read_host_file("tests/data/task-profile-1").value();
  const Profile profile = Profile::decode(as_bytes(stored)).value();
  EXPECT_EQ(profile.uid, 33u);
  EXPECT_EQ(profile.device_cgroup, "/d");
  EXPECT_TRUE(profile.may_ping);
  EXPECT_EQ(profile.encode(), stored);
}

class Running : public Directory {
 protected:
  void SetUp() override {
    if (!has_clone3()) GTEST_SKIP() << "needs clone3";
  }
  void open(Duration answer_limit = Connection::kAnswerLimit) {
    std::string program = (fs::read_symlink("/proc/self/exe").parent_path() / "steppe-executor").string();
    auto host = Host::open({base_ + "/run", program, "", false, answer_limit, 3 * answer_limit}, clock_);
    ASSERT_TRUE(host.ok()) << host.error().message();
    host_ = *host;
  }
  std::unique_ptr<drivers::Task> start(const std::string& script) {
    open();
    config_.id = "t";
    config_.task = "web";
    fs::create_directory(base_ + "/logs");
    config_.log_dir = Fd(::open((base_ + "/logs").c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    Launch launch;
    launch.driver = "test";
    launch.config = &config_;
    launch.limits = Limits::kNone;
    launch.plan.step(isolate::Op::kSetsid, "make a session");
    launch.plan.step(isolate::Op::kExec, "execute sh");
    launch.plan.command({"/bin/sh"}, {"sh", "-c", script}, {"PATH=/bin:/usr/bin"});
    auto task = executor::start(host_, std::move(launch));
    EXPECT_TRUE(task.ok()) << task.error().message();
    return task.ok() ? std::move(*task) : nullptr;
  }
  TestClock clock_;
  std::shared_ptr<const Host> host_;
  drivers::TaskConfig config_;
};

// Nothing that arrives on the control socket ends the executor or the task, or starves the real agent.
TEST_F(Running, hostile_peers_on_the_control_socket) {
  auto task = start("exec sleep 1000");
  ASSERT_NE(task, nullptr);
  auto directory = host_->run_dir().sub("t");
  std::string good = frame::Builder(frame::kExecutorRequest, 1).integer(kVerb, static_cast<int64_t>(Verb::kStatus)).finish();
  SeededRng rng(11);
  int answered = 0;
  for (int i = 0; i < 300; ++i) {
    auto socket = kernel::connect_packets(directory->fd(), "control");
    ASSERT_TRUE(socket.ok()) << socket.error().message();
    std::string packet = good;
    switch (i % 5) {
      case 0: packet[rng.below(packet.size())] ^= static_cast<char>(1 + rng.below(255)); break;
      case 1: packet.resize(rng.below(packet.size())); break;
      case 2: packet.assign(1 + rng.below(8000), 'x'); break;
      case 3: packet = frame::Builder(frame::kExecutorRequest, 1).integer(kVerb, 77).integer(kSignalNumber, -1).finish(); break;
      default: packet = frame::Builder(frame::kExecutorRequest, 1).integer(kVerb, 3).integer(kSignalNumber, 15).integer(kGraceMs, -1).finish(); break;
    }
    (void)::send(socket->get(), packet.data(), packet.size(), MSG_NOSIGNAL);
    if (i % 3 != 0) continue;
    Connection connection(std::move(*socket));
    auto reply = connection.receive(std::chrono::seconds(10));
    if (reply.ok()) answered += reply->error != 0;
  }
  EXPECT_GT(answered, 50);
  EXPECT_EQ(task->reap().error().code(), Code::kUnavailable) << "still running";
  ASSERT_TRUE(task->kill().ok());
  pollfd one = {task->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ(task->reap()->signal, SIGKILL);
  ASSERT_TRUE(task->destroy().ok());
}

// Many who talk to an executor make it hang up on the agent; what the agent asks for next arrives all the same.
TEST_F(Running, a_connection_that_gave_way_costs_nothing) {
  auto task = start("exec sleep 1000");
  ASSERT_NE(task, nullptr);
  auto directory = host_->run_dir().sub("t");
  std::vector<Connection> others;
  for (int i = 0; i < 8; ++i) {
    auto socket = kernel::connect_packets(directory->fd(), "control");
    ASSERT_TRUE(socket.ok()) << socket.error().message();
    ASSERT_TRUE(others.emplace_back(std::move(*socket)).call(Verb::kStatus).ok());
  }
  ASSERT_TRUE(task->kill().ok());
  pollfd one = {task->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ(task->reap()->signal, SIGKILL);
  ASSERT_TRUE(task->destroy().ok());
}

TEST_F(Running, a_stopped_executor_is_found_and_obeys) {
  auto task = start("exec sleep 1000");
  ASSERT_NE(task, nullptr);
  const int executor = task->handle().executor_pid;
  const auto stop = [executor] {
    siginfo_t seen = {};
    ASSERT_EQ(::kill(executor, SIGSTOP), 0);
    ASSERT_EQ(::waitid(P_PID, static_cast<id_t>(executor), &seen, WSTOPPED), 0);
  };
  stop();
  auto again = recover_attempt(host_, "test", "t");
  ASSERT_TRUE(again.ok()) << again.error().message();
  EXPECT_EQ((*again)->reap().error().code(), Code::kUnavailable) << "still running";
  stop();
  ASSERT_TRUE((*again)->kill().ok());
  pollfd one = {(*again)->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ((*again)->reap()->signal, SIGKILL);
  ASSERT_TRUE((*again)->destroy().ok());
}

// A machine that is far too busy: the executor lives, and neither takes connections nor answers. The test listens for it.
TEST_F(Running, an_executor_without_time_is_no_dead_task) {
  open(std::chrono::milliseconds(10));
  ASSERT_TRUE(host_->run_dir().make_directories("t", 0700).ok());
  auto directory = host_->run_dir().sub("t");
  ASSERT_TRUE(directory.ok());
  auto listener = kernel::listen_packets(directory->fd(), "control");
  ASSERT_TRUE(listener.ok()) << listener.error().message();
  ASSERT_TRUE(directory->write("exit", {}, 0600).ok());
  auto unknown = recover_attempt(host_, "test", "t");
  ASSERT_FALSE(unknown.ok());
  EXPECT_EQ(unknown.error().code(), Code::kTimeout) << "who it is was not noted: to be asked again";
  const pid_t executor = ::fork();
  if (executor == 0) {
    for (;;) ::pause();
  }
  drivers::TaskHandle handle;
  handle.driver = "test";
  handle.id = "t";
  handle.executor_pid = executor;
  handle.data = host_->boot_id();
  ASSERT_TRUE(directory->write("handle", as_bytes(handle.encode()), 0600).ok());
  std::unique_ptr<drivers::Task> task;
  for (int i = 0; i < 12; ++i) {  // more than may wait for it
    auto found = recover_attempt(host_, "test", "t");
    ASSERT_TRUE(found.ok()) << i << ": " << found.error().message();
    task = std::move(*found);
    ASSERT_EQ(task->reap().error().code(), Code::kUnavailable) << i << ": still running";
  }
  EXPECT_EQ(task->stop(SIGTERM, std::chrono::seconds(1)).error().code(), Code::kTimeout) << "not taken for one that has ended";
  EXPECT_EQ(task->stats().error().code(), Code::kTimeout);
  ASSERT_TRUE(task->destroy().ok());
  EXPECT_EQ(::kill(executor, 0), -1) << "it is gone for good";
  EXPECT_EQ(recover_attempt(host_, "test", "t").error().code(), Code::kNotFound);
}

// Its agent died before it noted who it is: it gets the time of a start, and is ended. What only looks like it goes on.
TEST_F(Running, an_executor_that_nobody_noted_and_that_never_answers_is_ended) {
  open(std::chrono::milliseconds(10));
  ASSERT_TRUE(host_->run_dir().make_directories("t", 0700).ok());
  auto directory = host_->run_dir().sub("t");
  ASSERT_TRUE(directory.ok());
  auto listener = kernel::listen_packets(directory->fd(), "control");
  auto record = directory->open("exit", O_RDWR | O_CREAT, 0600);
  ASSERT_TRUE(listener.ok() && record.ok());
  std::ifstream sleep("/bin/sleep", std::ios::binary);
  const std::string program{std::istreambuf_iterator<char>(sleep), {}};
  const auto run = [&](const char* name, std::vector<int> inherited) {
    auto memory = kernel::sealed_memfd(name, as_bytes(program), kernel::Executable::kYes);
    auto process = kernel::spawn({memory->get(), {"sleep", "1000"}, {}, inherited});
    EXPECT_TRUE(process.ok()) << process.error().message();
    return *std::move(process);
  };
  const kernel::Process another = run("another", {listener->get(), record->get()});
  const kernel::Process of_another_task = run(kProgramName, {listener->get()});
  EXPECT_EQ(recover_attempt(host_, "test", "t").error().code(), Code::kTimeout) << "nobody can be told to be it";
  const kernel::Process executor = run(kProgramName, {listener->get(), record->get()});
  listener->reset();
  record->reset();
  EXPECT_EQ(recover_attempt(host_, "test", "t").error().code(), Code::kNotFound) << "may be started anew";
  EXPECT_TRUE(executor.ended().value_or(false));
  for (const kernel::Process* process : {&another, &of_another_task}) {
    EXPECT_FALSE(process->ended().value_or(true));
    (void)process->signal(SIGKILL);
  }
  for (const kernel::Process* process : {&another, &of_another_task, &executor}) {
    (void)process->wait(std::chrono::seconds(5));
    EXPECT_TRUE(process->reap().ok());
  }
}

TEST_F(Running, a_damaged_record_is_said_to_be_one) {
  auto task = start("exit 3");
  ASSERT_NE(task, nullptr);
  pollfd one = {task->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ(task->reap()->code, 3);
  Fd record(::open((base_ + "/run/t/exit").c_str(), O_WRONLY | O_CLOEXEC));
  ASSERT_EQ(::pwrite(record.get(), "\xff", 1, 20), 1);
  auto again = recover_attempt(host_, "test", "t");
  ASSERT_TRUE(again.ok());
  one.fd = (*again)->wait_fd();  // its executor may still be on its way out
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  auto result = (*again)->reap();
  ASSERT_TRUE(result.ok());
  EXPECT_NE(result->error, "");
  EXPECT_FALSE(result->success());
  EXPECT_FALSE(recover_attempt(host_, "other", "t").ok()) << "another driver's task";
  ASSERT_TRUE((*again)->destroy().ok());
}

// Whoever shut the machine down asked it to end: that it did so well does not mean that it was done.
TEST_F(Running, how_a_task_ended_with_its_machine_is_no_result) {
  auto task = start("trap 'exit 0' TERM; echo ready; while :; do sleep 0.05; done");
  ASSERT_NE(task, nullptr);
  while (read("logs/web.stdout.0").empty()) ::sched_yield();
  ASSERT_TRUE(task->signal(SIGTERM).ok());
  siginfo_t seen = {};
  ASSERT_EQ(::waitid(P_PID, static_cast<id_t>(task->handle().executor_pid), &seen, WEXITED | WNOWAIT), 0);
  EXPECT_EQ(task->reap()->code, 0);
  {
    auto ended = recover_attempt(host_, "test", "t");
    ASSERT_TRUE(ended.ok()) << "only the agent was away: " << ended.error().message();
    EXPECT_EQ((*ended)->reap()->code, 0);
  }
  drivers::TaskHandle handle = task->handle();
  handle.data = "another boot";
  ASSERT_TRUE(host_->run_dir().write("t/handle", as_bytes(handle.encode()), 0600).ok());
  EXPECT_EQ(recover_attempt(host_, "test", "t").error().code(), Code::kNotFound);
  EXPECT_FALSE(fs::exists(base_ + "/run/t")) << "it may be started anew";
}

TEST_F(Running, a_disk_that_fills_loses_no_exit_code) {
  if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
  std::string run = base_ + "/run";
  fs::create_directories(run);
  ASSERT_EQ(::mount("tmpfs", run.c_str(), "tmpfs", 0, "size=256k,mode=700"), 0) << std::strerror(errno);
  auto task = start("exec sleep 1000");
  if (task != nullptr) {
    std::ofstream filler(run + "/filler", std::ios::binary);
    filler << std::string(1 << 20, 'x') << std::flush;
    EXPECT_FALSE(filler.good()) << "it is full";
    ASSERT_TRUE(task->signal(SIGTERM).ok());
    pollfd one = {task->wait_fd(), POLLIN, 0};
    EXPECT_EQ(::poll(&one, 1, 20'000), 1);
    auto result = task->reap();
    EXPECT_TRUE(result.ok() && result->error.empty()) << (result.ok() ? result->error : result.error().message());
    EXPECT_EQ(result->signal, SIGTERM);
    // No room for another: said at once, and nothing of it is left.
    host_.reset();
    std::string program = (fs::read_symlink("/proc/self/exe").parent_path() / "steppe-executor").string();
    auto host = Host::open({run, program, "", false}, clock_);
    ASSERT_TRUE(host.ok());
    Launch launch;
    launch.driver = "test";
    config_.id = "second";
    launch.config = &config_;
    launch.limits = Limits::kNone;
    launch.plan.step(isolate::Op::kExec, "execute true");
    launch.plan.command({"/bin/true"}, {"true"}, {});
    auto second = executor::start(*host, std::move(launch));
    ASSERT_FALSE(second.ok());
    EXPECT_NE(second.error().message().find("No space left on device"), std::string::npos) << second.error().message();
    EXPECT_FALSE(fs::exists(run + "/second"));
    ASSERT_TRUE(task->destroy().ok());
  }
  EXPECT_EQ(::umount2(run.c_str(), MNT_DETACH), 0);
}

TEST_F(Running, an_earlier_deadline_wins) {
  auto task = start("trap '' TERM; echo ready; while :; do sleep 0.05; done");
  ASSERT_NE(task, nullptr);
  while (read("logs/web.stdout.0").empty()) ::sched_yield();
  ASSERT_TRUE(task->stop(SIGTERM, std::chrono::hours(1)).ok());
  ASSERT_TRUE(task->stop(SIGTERM, std::chrono::milliseconds(50)).ok());
  ASSERT_TRUE(task->stop(SIGTERM, std::chrono::hours(1)).ok()) << "does not lengthen it";
  pollfd one = {task->wait_fd(), POLLIN, 0};
  ASSERT_EQ(::poll(&one, 1, 20'000), 1);
  EXPECT_EQ(task->reap()->signal, SIGKILL);
  ASSERT_TRUE(task->destroy().ok());
}

}  // namespace
}  // namespace steppe::executor
