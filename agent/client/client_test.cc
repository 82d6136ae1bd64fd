#include "agent/client/client.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <cctype>
#include <fstream>

#include "agent/client/api/client_api.h"
#include "agent/client/client_test_world.h"
#include "agent/schema/codec.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/stats.pb.h"

namespace steppe::client::test {
namespace {

using Leave = Client::Leave;

TEST_F(World, RegistersReportsReadyAndHeartbeats) {
  server_->failing_calls = 1;
  auto body = [this]() -> io::Task<void> {
    EXPECT_EQ(client_->node().name(), "worker-3") << "asked for while the state is still being read";
    co_await until([this] { return client_->ready(); }, "ready");
    co_await until([this] { return server_->statuses.size() >= 3; }, "heartbeats");
    EXPECT_EQ(server_->node->name(), "worker-3");
    EXPECT_TRUE(server_->node->computed_class().starts_with("v1:"));
    server_->forgot = true;
    co_await until([this] { return server_->registrations >= 2; }, "registers again when the servers forgot it");
  };
  live(body);
  std::string first = server_->node->id(), secret = server_->node->secret_id();
  live(body);
  EXPECT_EQ(server_->node->id(), first);
  EXPECT_EQ(server_->node->secret_id(), secret);
}

TEST_F(World, ANodeWhoseAddressComesLateRegistersAnew) {
  std::atomic<bool> leased = false;
  refresh_network_ = [&](schema::Node& node) {
    const bool changes = leased && node.http_addr().empty();
    if (changes) node.set_http_addr("10.0.0.5:4646");
    return changes;
  };
  const schema::Allocation before = make_alloc(42, "service", {"old"}), after = make_alloc(43, "service", {"new"});
  auto body = [&]() -> io::Task<void> {
    server_->put(before);
    co_await until([&] { return server_->status(before.id()) == "running"; }, "running");
    EXPECT_EQ(server_->registrations, 1);
    leased = true;
    co_await until([&] { return server_->registrations == 2; }, "registers with its address");
    EXPECT_EQ(server_->node->http_addr(), "10.0.0.5:4646");
    EXPECT_EQ(server_->node->id(), client_->node().id());
    EXPECT_EQ(client_->node().http_addr(), "10.0.0.5:4646") << "what starts from now on sees it";
    server_->put(after);
    co_await until([&] { return server_->status(after.id()) == "running"; }, "the next alloc runs");
    EXPECT_EQ(server_->registrations, 2) << "once a change";
  };
  live(body);
  EXPECT_EQ(driver_.starts(), 2) << "what ran is left alone";
}

TEST_F(World, ChangedMetadataIsKeptAndReachesTheServers) {
  live([this]() -> io::Task<void> {
    co_await until([&] { return client_->ready(); }, "ready");
    EXPECT_TRUE((co_await client_->change_meta({{"row", "4"}, {"rack", std::nullopt}, {"nothing", std::nullopt}})).ok());
    co_await until([&] { return server_->node && server_->node->meta().contains("row"); }, "the servers know");
    EXPECT_FALSE(server_->node->meta().contains("rack"));
  });
  live([this]() -> io::Task<void> {
    co_await until([&] { return client_->ready(); }, "ready");
    EXPECT_EQ(client_->node().meta().at("row"), "4");
    EXPECT_FALSE(client_->node().meta().contains("rack"));
    EXPECT_FALSE(client_->meta_changes().contains("nothing"));
    EXPECT_TRUE((co_await client_->change_meta({{"rack", "r13"}, {"row", std::nullopt}})).ok());
    EXPECT_EQ(client_->node().meta().at("rack"), "r13");
    EXPECT_EQ(client_->meta_changes().size(), 1u);
  });
}

TEST_F(World, ABatchTaskRunsToCompleteWithItsEnvironment) {
  schema::Allocation alloc = make_alloc(1, "batch", {"work"});
  schema::Task& task = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
  (*task.mutable_env())["WHERE"] = "${node.datacenter}/${meta.rack}/${NOMAD_ALLOC_INDEX}/${unknown.thing}";
  (*task.mutable_config())["command"].set_text("/bin/${NOMAD_TASK_NAME}");
  schema::AllocatedPortMapping& port = *alloc.mutable_allocated_resources()->mutable_shared()->add_ports();
  port.set_label("http-admin");
  port.set_value(20123);
  port.set_to(8080);
  port.set_host_ip("10.0.0.5");
  std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return driver_.process("work") != nullptr; }, "start");
    auto process = driver_.process("work");
    auto has = [&](const char* line) { return std::ranges::find(process->env, line) != process->env.end(); };
    EXPECT_TRUE(has("WHERE=dc1/r12/2/${unknown.thing}"));
    EXPECT_TRUE(has("NOMAD_PORT_http_admin=8080"));
    EXPECT_TRUE(has("NOMAD_ADDR_http_admin=10.0.0.5:20123"));
    EXPECT_TRUE(has("NOMAD_MEMORY_LIMIT=256"));
    EXPECT_EQ(std::get<std::string>(process->config.at("command").value), "/bin/work");
    EXPECT_TRUE(std::filesystem::is_directory(base_ + "/alloc/" + id + "/alloc/logs"));
    std::string task = base_ + "/alloc/" + id + "/work";
    EXPECT_TRUE(std::filesystem::is_directory(task + "/secrets"));
    auto mounted = [&] {
      struct stat own, parent;
      return ::stat((task + "/secrets").c_str(), &own) == 0 && ::stat(task.c_str(), &parent) == 0 && own.st_dev != parent.st_dev;
    };
    EXPECT_EQ(mounted(), ::geteuid() == 0);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    process->end(0);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
    co_await until([&] { return !mounted(); }, "secrets are gone with the last task");
  };
  live(body);
  EXPECT_EQ(events(id, "work"), (std::vector<std::string>{"Received", "Task Setup", "Started", "Terminated"}));
  EXPECT_EQ(driver_.remembered(), 0u);
}

TEST_F(World, FailuresAreRestartedByPolicyThenFail) {
  schema::Allocation alloc = make_alloc(2, "batch", {"work"});
  std::string id = alloc.id();
  driver_.script = [](const drivers::TaskConfig&) { return 3; };
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "failed"; }, "failed");
  };
  live(body);
  EXPECT_EQ(driver_.starts(), 2);
  EXPECT_EQ(server_->reported(id)->task_states().at("work").restarts(), 1u);
  EXPECT_EQ(events(id, "work").back(), "Not Restarting");
}

TEST_F(World, LifecycleOrderAcrossTasks) {
  schema::Allocation alloc = make_alloc(3, "batch", {"main", "init:prestart", "proxy:prestart:sidecar", "clean:poststop"});
  std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return driver_.process("init") && driver_.process("proxy"); }, "prestart");
    EXPECT_EQ(driver_.process("main"), nullptr);
    driver_.process("init")->end(0);
    co_await until([&] { return driver_.process("main") != nullptr; }, "main");
    driver_.process("main")->end(0);
    co_await until([&] { return driver_.process("clean") != nullptr; }, "poststop after the sidecar was killed");
    EXPECT_EQ(driver_.process("proxy"), nullptr);
    driver_.process("clean")->end(0);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
  };
  live(body);
  EXPECT_EQ(events(id, "proxy")[3], "Main Tasks Dead");
}

TEST_F(World, AStopFromTheServerEndsTheTaskAndRemovalRemovesTheDirectory) {
  schema::Allocation alloc = make_alloc(4, "service", {"web"});
  std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    server_->stop(id);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
    EXPECT_TRUE(std::filesystem::exists(base_ + "/alloc/" + id));
    server_->remove(id);
    co_await until([&] { return client_->find(id) == nullptr; }, "forgotten");
    EXPECT_FALSE(std::filesystem::exists(base_ + "/alloc/" + id));
  };
  live(body);
  std::vector<std::string> tail = events(id, "web");
  EXPECT_EQ(std::vector<std::string>(tail.end() - 3, tail.end()), (std::vector<std::string>{"Killing", "Terminated", "Killed"}));
}

TEST_F(World, TheNextClientTakesHoldOfRunningTasksAndLearnsExitsThatItMissed) {
  schema::Allocation alloc = make_alloc(5, "batch", {"a", "b"});
  std::string id = alloc.id();
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return std::ranges::contains(events(id, "a"), "Started") && std::ranges::contains(events(id, "b"), "Started"); }, "running");
  };
  live(first, Leave::kKeepTasks);
  ASSERT_NE(driver_.process("a"), nullptr) << "leaving must not end tasks";
  driver_.process("b")->end(0);  // while no client lives
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(id) && client_->find(id)->task("b") && client_->find(id)->task("b")->snapshot().state() == "dead"; }, "b's exit");
    EXPECT_EQ(client_->find(id)->task("a")->snapshot().state(), "running");
    driver_.process("a")->end(7);
    co_await until([&] { return driver_.starts() == 3; }, "the failed one restarts");
    driver_.process("a")->end(0);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
  };
  live(second);
  EXPECT_EQ(driver_.recoveries(), 2);
  EXPECT_EQ(driver_.starts(), 3);
}

// A driver that cannot tell whether a task lives is asked until it can: there is never a second one.
TEST_F(World, ATaskOfWhichNothingIsKnownYetHasNoTwin) {
  schema::Allocation alloc = make_alloc(48, "service", {"web"});
  const std::string id = alloc.id();
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  driver_.unsure = 3;
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(id) && client_->find(id)->task("web") && client_->find(id)->task("web")->snapshot().state() == "running"; }, "taken hold of");
  };
  live(second);
  EXPECT_EQ(driver_.unsure, 0);
  EXPECT_EQ(driver_.starts(), 1);
}

// What a former agent noted by the clock on the wall says nothing once that was set.
TEST_F(World, MaxRunDurationIsCountedByAClockThatNobodySets) {
  schema::Allocation alloc = make_alloc(49, "batch", {"work"});
  alloc.mutable_job()->mutable_task_groups(0)->set_max_run_duration(loop_->now().ns);
  const std::string id = alloc.id();
  const auto change_record = [&](const std::function<void(StoredTask&)>& change) {
    auto store = *StateStore::open(base_ + "/state");
    StoredTask task = store->load()->allocs.at(0).tasks.at(0);
    change(task);
    ASSERT_TRUE(store->write({StateWrite::task(id, task)}).ok());
  };
  auto runs = [&]() -> io::Task<void> {
    const size_t beats = server_->statuses.size();
    co_await until([&] { return server_->status(id) == "running" && server_->statuses.size() > beats + 2; }, "runs");
    EXPECT_NE(driver_.process("work"), nullptr);
  };
  server_->put(alloc);
  live(runs, Leave::kKeepTasks);
  change_record([](StoredTask& task) { task.snapshot.started_at = {1}; });
  live(runs, Leave::kKeepTasks);
  change_record([](StoredTask& task) { task.begun = {1}; });
  auto ends = [&]() -> io::Task<void> {
    co_await until([&] { return server_->status(id) == "failed"; }, "its time is over");
    EXPECT_EQ(server_->reported(id)->client_description(), "allocation exceeded max_run_duration");
  };
  live(ends);
}

TEST_F(World, TasksThatAreGoneAfterARebootRunAgainWithoutTheServer) {
  schema::Allocation alloc = make_alloc(6, "service", {"web"});
  std::string id = alloc.id();
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  driver_.forget_all();
  server_->failing_calls = 1'000'000;  // no server in reach
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.process("web") != nullptr; }, "runs again");
    EXPECT_FALSE(client_->ready());
  };
  live(second);
  EXPECT_EQ(driver_.starts(), 2);
}

TEST_F(World, TasksEndWithTheirMachineAsTheyAskForItAndRunAgain) {
  schema::Allocation alloc = make_alloc(41, "service", {"log:prestart:sidecar", "web"});
  alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(1)->set_kill_signal("SIGUSR1");
  const std::string id = alloc.id();
  std::shared_ptr<FakeProcess> process;
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return std::ranges::contains(events(id, "web"), "Started"); }, "both run");
    process = driver_.process("web");
  };
  live(first, Leave::kWithMachine);
  EXPECT_EQ(process->signals, std::vector<int>{SIGUSR1});
  EXPECT_TRUE(process->exit);
  ASSERT_EQ(driver_.stopped().size(), 2u);
  EXPECT_NE(driver_.stopped()[0].find(".web."), std::string::npos) << "sidecars last: " << driver_.stopped()[0];
  EXPECT_EQ(events(id, "web"), (std::vector<std::string>{"Received", "Task Setup", "Started", "Restart Signaled", "Terminated", "Restarting"}));
  EXPECT_EQ(server_->status(id), "pending") << "the servers know that it waits for the machine";
  driver_.forget_all();  // the machine restarts
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.process("web") != nullptr; }, "runs again");
    EXPECT_EQ(client_->find(id)->task("web")->snapshot().failed, false);
  };
  live(second);
  EXPECT_EQ(driver_.starts(), 4);
}

// What was fetched is fetched again where the machine has lost it, and only there.
TEST_F(World, ARestartOfTheMachineCostsNoArtifact) {
  schema::Allocation alloc = make_alloc(40, "service", {"web"});
  for (const char* destination : {"local/", "${NOMAD_SECRETS_DIR}/key"}) {
    schema::TaskArtifact& artifact = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
    artifact.set_getter_source("http://files.example/x");
    artifact.set_relative_dest(destination);
  }
  auto runs = [&]() -> io::Task<void> {
    co_await until([this] { return driver_.process("web") != nullptr; }, "runs");
  };
  server_->put(alloc);
  live(runs, Leave::kKeepTasks);
  EXPECT_EQ(artifacts_.requests.size(), 2u);
  driver_.forget_all();
  live(runs, Leave::kKeepTasks);
  ASSERT_EQ(artifacts_.requests.size(), 3u) << "secrets lie in memory";
  EXPECT_EQ(artifacts_.requests.back().destination, "secrets/key");
  driver_.forget_all();
  ASSERT_TRUE(AllocDir::remove(*kernel::Beneath::at(base_ + "/alloc"), alloc.id()).ok());
  live(runs, Leave::kKeepTasks);
  EXPECT_EQ(artifacts_.requests.size(), 5u) << "the disk is another one";
  live(runs);
  EXPECT_EQ(artifacts_.requests.size(), 5u) << "it ran all the time";
}

// An alloc that was stopped has a successor, and nobody would stop it again.
TEST_F(World, WhatTheServersHaveStoppedIsNotRestarted) {
  schema::Allocation alloc = make_alloc(41, "service", {"web"});
  const std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    EXPECT_TRUE(client_->find(id)->restart(AllocRunner::Restart::kAllTasks, "asked").ok());
    co_await until([&] { return driver_.starts() == 2 && server_->status(id) == "running"; }, "restarted");
    server_->stop(id);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
    Result<> refused = client_->find(id)->restart(AllocRunner::Restart::kAllTasks, "asked");
    EXPECT_FALSE(refused.ok());
    if (!refused.ok()) EXPECT_EQ(refused.error().message(), "restart of an alloc that should not run");
    EXPECT_TRUE(client_->find(id)->finished());
  };
  live(body);
  EXPECT_EQ(driver_.starts(), 2);
}

// The last task's end takes the secrets out of memory. Those of the next attempt must not be written to the disk.
TEST_F(World, ARestartAfterTheEndHasItsSecretsInMemory) {
  if (::geteuid() != 0) GTEST_SKIP() << "mounting needs root";
  schema::Allocation alloc = make_alloc(50, "batch", {"work"});
  schema::TaskArtifact& artifact = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
  artifact.set_getter_source("http://files.example/key");
  artifact.set_relative_dest("secrets/");
  const std::string id = alloc.id(), directory = base_ + "/alloc/" + id + "/work";
  const auto in_memory = [&] {
    struct stat own, parent;
    return ::stat((directory + "/secrets").c_str(), &own) == 0 && ::stat(directory.c_str(), &parent) == 0 && own.st_dev != parent.st_dev;
  };
  std::vector<bool> seen;  // by the driver's thread, before its start is counted
  driver_.script = [&](const drivers::TaskConfig&) {
    seen.push_back(in_memory());
    return std::optional(0);
  };
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    for (int runs = 1; runs <= 3; ++runs) {
      co_await until([&] { return driver_.starts() == runs && client_->find(id)->finished() && !in_memory(); }, "ended, and its secrets are gone");
      if (runs < 3) EXPECT_TRUE(client_->find(id)->restart(AllocRunner::Restart::kAllTasks, "asked").ok());
    }
  };
  live(body);
  EXPECT_EQ(seen, std::vector<bool>(3, true));
  EXPECT_EQ(artifacts_.requests.size(), 3u) << "what lay there is fetched again";
}

// A full disk takes no record, not even of what was forgotten; what fills it must go all the same.
TEST_F(World, AFullDiskKeepsNothingFromBeingCollected) {
  schema::Allocation alloc = make_alloc(42, "service", {"web"});
  const std::string id = alloc.id();
  rlimit before = {};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  auto* handler = ::signal(SIGXFSZ, SIG_IGN);
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    server_->stop(id);
    co_await until([&] { return server_->status(id) == "complete"; }, "complete");
    const rlimit none = {1, before.rlim_max};
    EXPECT_EQ(::setrlimit(RLIMIT_FSIZE, &none), 0);
    server_->remove(id);
    co_await until([&] { return client_->find(id) == nullptr; }, "collected");
    EXPECT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    EXPECT_FALSE(std::filesystem::exists(base_ + "/alloc/" + id));
  };
  live(body);
  ::signal(SIGXFSZ, handler);
}

// A task without isolation may put anything in the place of its directories.
TEST_F(World, ATaskWhoseDirectoriesAreNotAsMadeIsTakenHoldOf) {
  schema::Allocation alloc = make_alloc(43, "service", {"web"});
  const std::string id = alloc.id(), local = base_ + "/alloc/" + id + "/web/local";
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  std::filesystem::remove_all(local);
  std::filesystem::create_symlink("/usr", local);
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(id) && client_->find(id)->task("web") && client_->find(id)->task("web")->snapshot().state() == "running"; }, "taken hold of");
    server_->stop(id);
    co_await until([&] { return server_->status(id) == "complete"; }, "and can be stopped");
  };
  live(second);
  EXPECT_EQ(driver_.starts(), 1);
  EXPECT_EQ(driver_.remembered(), 0u);
}

// Stopped by the servers while this node was away and had lost its record: nobody else would end it.
TEST_F(World, AStoppedTaskWithoutARecordIsEnded) {
  schema::Allocation alloc = make_alloc(44, "service", {"web"});
  const std::string id = alloc.id();
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    ASSERT_TRUE(store->write(StateWrite::forget(id)).ok());
  }
  server_->stop(id);
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.remembered() == 0 && server_->status(id) == "complete"; }, "ended, and the servers know");
  };
  live(second);
}

// The agent died before it could tell that the task runs, and its records are gone: only the driver knows.
TEST_F(World, ATaskThatNobodyHeardOfIsFoundByItsDriver) {
  schema::Allocation alloc = make_alloc(46, "service", {"web"});
  const std::string id = alloc.id();
  auto runs = [&]() -> io::Task<void> {
    co_await until([&] { return server_->status(id) == "running"; }, "running");
  };
  server_->put(alloc);
  live(runs, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    ASSERT_TRUE(store->write(StateWrite::forget(id)).ok());
  }
  server_->put(alloc);  // pending, as they have it
  server_->forget_reports();
  live(runs);
  EXPECT_EQ(driver_.starts(), 1);
}

// Nomad takes any name without a slash.
TEST_F(World, TaskNamesWithSpacesAndOfAnyLengthRun) {
  const std::string names[] = {"web app: \xc3\xa4", "web app: \xc3\xb6", std::string(128, 'x')};
  schema::Allocation alloc = make_alloc(45, "service", {});
  for (const std::string& name : names) {
    schema::Task& task = *alloc.mutable_job()->mutable_task_groups(0)->add_tasks();
    task.set_name(name);
    task.set_driver("fake");
  }
  driver_.refuse = [](const drivers::TaskConfig& config) {
    const bool good = config.id.size() <= 120 && std::ranges::all_of(config.id, [](unsigned char c) { return std::isalnum(c) || c == '.' || c == '_' || c == '-'; });
    return good ? Result<>() : Result<>(Code::kInvalid, "no id: " + config.id);
  };
  const std::string id = alloc.id();
  auto runs = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.remembered() == 3 && server_->status(id) == "running"; }, "all three run");
  };
  server_->put(alloc);
  live(runs, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    ASSERT_TRUE(store->write({{"task/" + id + "/*", ""}}).ok());
  }
  live(runs);
  EXPECT_EQ(driver_.starts(), 3) << "found again, also without their records";
}

// Each alloc its own, by its index; and what the node's owner has made read-only stays that.
TEST_F(World, VolumesAreThoseThatTheSchedulerMeant) {
  for (const char* name : {"data", "data[1]", "data[2]", "fixed"}) {
    std::filesystem::create_directories(base_ + "/" + name);
    host_volumes_[name] = {base_ + "/" + name, std::string_view(name) == "fixed"};
  }
  schema::Allocation alloc = make_alloc(47, "service", {"db"});  // web.cache[2]
  schema::TaskGroup& group = *alloc.mutable_job()->mutable_task_groups(0);
  for (const char* name : {"data", "fixed"}) {
    schema::VolumeRequest& volume = (*group.mutable_volumes())[name];
    volume.set_type("host");
    volume.set_source(name);
    volume.set_per_alloc(std::string_view(name) == "data");
    schema::VolumeMount& mount = *group.mutable_tasks(0)->add_volume_mounts();
    mount.set_volume(name);
    mount.set_destination(std::string("/srv/") + name);
  }
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return driver_.process("db") != nullptr; }, "runs");
    EXPECT_EQ(driver_.process("db")->mounts, (std::vector<std::string>{base_ + "/data[2]:/srv/data", base_ + "/fixed:/srv/fixed:ro"}));
  };
  live(body);
}

TEST_F(World, UsersThatTheNodeDeniesRunNothing) {
  schema::Allocation alloc = make_alloc(46, "batch", {"work"});
  alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->set_user("0:${node.datacenter}");
  users_ = {{"root"}, {"fake"}};
  const std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "failed"; }, "refused");
  };
  live(body);
  EXPECT_EQ(driver_.starts(), 0);
  ASSERT_GE(server_->reported(id)->task_states().at("work").events_size(), 2);
  bool said = false;
  for (const auto& event : server_->reported(id)->task_states().at("work").events()) said = said || event.validation_error() == "running as user \"0:dc1\" is disabled";
  EXPECT_TRUE(said);
  EXPECT_TRUE(users_.allows("fake", "nobody"));
  EXPECT_TRUE(users_.allows("fake", ""));
  EXPECT_TRUE(users_.allows("other", "root"));
}

TEST_F(World, ADamagedRecordCostsItsAllocOnly) {
  schema::Allocation good = make_alloc(7, "service", {"web"}), bad = make_alloc(8, "service", {"db"});
  auto first = [&]() -> io::Task<void> {
    server_->put(good);
    server_->put(bad);
    co_await until([&] { return server_->status(good.id()) == "running" && server_->status(bad.id()) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    auto records = *store->dump();
    int flipped = 0;
    for (auto& [key, value] : records) {
      if (!key.starts_with("task/" + bad.id())) continue;
      value[value.size() / 2] ^= 0x40;
      ASSERT_TRUE(store->write({{key, value}}).ok());
      ++flipped;
    }
    ASSERT_EQ(flipped, 1);
  }
  server_->failing_calls = 1'000'000;
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(good.id()) && client_->find(good.id())->task("web"); }, "the good one is back");
    EXPECT_EQ(client_->find(bad.id()), nullptr);
    EXPECT_NE(driver_.process("db"), nullptr) << "no task is killed blindly";
  };
  live(second, Leave::kKeepTasks);
  server_->failing_calls = 0;
  // Once the servers answer, the lost one is found through the driver and not started twice.
  auto third = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(bad.id()) && client_->find(bad.id())->task("db") && client_->find(bad.id())->task("db")->snapshot().state() == "running"; }, "adopted");
  };
  live(third);
  EXPECT_EQ(driver_.starts(), 2);
}

TEST_F(World, AStopIsRememberedByTheNextAgent) {
  schema::Allocation alloc = make_alloc(21, "service", {"web"});
  std::string id = alloc.id();
  std::shared_ptr<FakeProcess> process;
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    process = driver_.process("web");
    process->ignores_stop = true;
    server_->stop(id);
    co_await until([&] { return !process->signals.empty(); }, "signalled");
  };
  live(first, Leave::kKeepTasks);
  process->end(7);  // while no client lives
  server_->failing_calls = 1'000'000;
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(id) && client_->find(id)->finished(); }, "finished");
    EXPECT_EQ(client_->find(id)->status()->client_status(), "complete") << "stopped, not failed";
  };
  live(second, Leave::kKeepTasks);
  EXPECT_EQ(driver_.starts(), 1);
}

TEST_F(World, ATaskWhoseRecordIsMissingIsFoundByItsLastAttempt) {
  schema::Allocation alloc = make_alloc(22, "service", {"web"});
  std::string id = alloc.id();
  auto first = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return driver_.process("web") != nullptr; }, "runs");
    driver_.process("web")->end(1);
    co_await until([&] { return driver_.starts() == 2 && driver_.process("web") != nullptr && server_->status(id) == "running"; }, "runs again");
  };
  live(first, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    ASSERT_TRUE(store->write({{"task/" + id + "/*", ""}}).ok());
  }
  server_->failing_calls = 1'000'000;
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return client_->find(id) && client_->find(id)->task("web") && client_->find(id)->task("web")->snapshot().state() == "running"; }, "taken hold of");
  };
  live(second);
  EXPECT_EQ(driver_.starts(), 2);
}

TEST_F(World, AStickyDiskMovesToTheNextAllocOnceTheOneBeforeHasEnded) {
  schema::Allocation old = make_alloc(31, "service", {"web"}), plain = make_alloc(32, "service", {"db"}), next = make_alloc(33, "service", {"web"});
  for (schema::Allocation* alloc : {&old, &next}) alloc->mutable_job()->mutable_task_groups(0)->mutable_ephemeral_disk()->set_sticky(true);
  next.set_previous_allocation(old.id());
  auto at = [&](const schema::Allocation& alloc, const std::string& path) { return base_ + "/alloc/" + alloc.id() + "/" + path; };
  auto body = [&]() -> io::Task<void> {
    server_->put(old);
    server_->put(plain);
    co_await until([&] { return server_->status(old.id()) == "running" && server_->status(plain.id()) == "running"; }, "running");
    std::ofstream(at(old, "alloc/data/rows")) << "kept";
    std::ofstream(at(old, "web/local/cache")) << "warm";
    std::ofstream(at(old, "alloc/tmp/scratch")) << "not kept";
    std::shared_ptr<FakeProcess> process = driver_.process("web");
    process->ignores_stop = true;
    server_->stop(old.id());
    server_->put(next);
    co_await until([&] { return !process->signals.empty(); }, "signalled");
    EXPECT_EQ(driver_.starts(), 2) << "the next one waits";
    EXPECT_TRUE(std::filesystem::exists(at(old, "alloc/data/rows")));
    process->end(0);
    co_await until([&] { return server_->status(next.id()) == "running"; }, "the next one runs");
    EXPECT_TRUE(std::filesystem::exists(at(next, "alloc/data/rows")));
    EXPECT_TRUE(std::filesystem::exists(at(next, "web/local/cache")));
    EXPECT_FALSE(std::filesystem::exists(at(next, "alloc/tmp/scratch")));
    EXPECT_FALSE(std::filesystem::exists(at(old, "alloc/data/rows")));
  };
  live(body);
}

TEST_F(World, WhatNobodyKnowsAnyMoreIsClearedAway) {
  schema::Allocation gone = make_alloc(23, "service", {"web"}), kept = make_alloc(24, "service", {"db"});
  auto first = [&]() -> io::Task<void> {
    server_->put(gone);
    server_->put(kept);
    co_await until([&] { return server_->status(gone.id()) == "running" && server_->status(kept.id()) == "running"; }, "running");
  };
  live(first, Leave::kKeepTasks);
  {
    auto store = *StateStore::open(base_ + "/state");
    ASSERT_TRUE(store->write(StateWrite::forget(gone.id())).ok());
    ASSERT_TRUE(store->write(StateWrite::forget(kept.id())).ok());  // the servers still know this one
  }
  server_->remove(gone.id());
  ASSERT_EQ(driver_.remembered(), 2u);
  std::filesystem::create_directories(base_ + "/alloc/not-an-alloc");
  auto second = [&]() -> io::Task<void> {
    co_await until([&] { return driver_.remembered() == 1 && !std::filesystem::exists(base_ + "/alloc/" + gone.id()); }, "cleared away");
    co_await until([&] { return client_->find(kept.id()) && client_->find(kept.id())->task("db") && client_->find(kept.id())->task("db")->snapshot().state() == "running"; }, "the other one is kept");
    EXPECT_TRUE(std::filesystem::exists(base_ + "/alloc/not-an-alloc"));
  };
  live(second);
  EXPECT_EQ(driver_.starts(), 2);
}

TEST_F(World, HooksRenderTemplatesAndPayloadsInsideTheTaskOnly) {
  schema::Allocation alloc = make_alloc(9, "batch", {"ok"}), other = make_alloc(10, "batch", {"escape"});
  alloc.mutable_job()->set_payload("the payload");
  schema::Task& ok = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
  ok.mutable_dispatch_payload()->set_file("in/put.txt");
  schema::Template& env = *ok.add_templates();
  env.set_embedded_tmpl("DSN=\"pg://{{ env \"node.unique.name\" }}\"\n");
  env.set_dest_path("${NOMAD_SECRETS_DIR}/db.env");
  env.set_envvars(true);
  env.set_perms("600");
  schema::Template& shared = *ok.add_templates();
  shared.set_embedded_tmpl("for all of {{ env \"NOMAD_JOB_ID\" }}");
  shared.set_dest_path("${NOMAD_ALLOC_DIR}/data/shared.txt");
  schema::Template& again = *ok.add_templates();
  again.set_source_path("${NOMAD_ALLOC_DIR}/data/shared.txt");
  again.set_dest_path("/local/copy.txt");
  schema::Template& escape = *other.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_templates();
  escape.set_embedded_tmpl("x");
  escape.set_dest_path("../../../../escaped");
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    server_->put(other);
    co_await until([&] { return server_->status(alloc.id()) == "complete"; }, "complete");
    co_await until([&] { return server_->status(other.id()) == "failed"; }, "failed");
  };
  std::string dsn;
  driver_.script = [&](const drivers::TaskConfig& config) -> std::optional<int> {
    for (const std::string& line : config.env) {
      if (line.starts_with("DSN=")) dsn = line;
    }
    std::ifstream payload(config.task_dir_path + "/local/in/put.txt");
    std::string text((std::istreambuf_iterator<char>(payload)), {});
    EXPECT_EQ(text, "the payload");
    std::ifstream copy(config.task_dir_path + "/local/copy.txt");
    std::string copied((std::istreambuf_iterator<char>(copy)), {});
    EXPECT_EQ(copied, "for all of " + config.job_id);
    EXPECT_TRUE(std::filesystem::exists(config.alloc_dir_path + "/data/shared.txt"));
    return 0;
  };
  live(body);
  EXPECT_EQ(dsn, "DSN=pg://worker-3");
  EXPECT_FALSE(std::filesystem::exists(base_ + "/../escaped"));
  EXPECT_FALSE(std::filesystem::exists("/escaped"));
  std::vector<std::string> seen = events(other.id(), "escape");
  EXPECT_NE(std::ranges::find(seen, "Task hook failed"), seen.end());
}

// Go's template language, with what the task has.
TEST_F(World, TemplatesReadTheirTaskAndSayWhatTheyCannotHave) {
  schema::Allocation alloc = make_alloc(11, "batch", {"ok"}), other = make_alloc(12, "batch", {"asks"});
  const auto add = [](schema::Allocation& to, const char* text, const char* path) {
    schema::Template& one = *to.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_templates();
    one.set_embedded_tmpl(text);
    one.set_dest_path(path);
  };
  add(alloc, "{\"hosts\": [\"a\", \"b\"]}", "local/in.json");
  add(alloc, "{{ with file (printf \"%s/in.json\" (env \"NOMAD_TASK_DIR\")) | parseJSON }}{{ range $i, $h := .hosts }}{{ $i }}={{ $h | toUpper }} {{ end }}{{ end }}"
             "{{ env \"nothing\" }}{{ envOrDefault \"nothing\" \"else\" }}", "local/out");
  add(other, "a\n{{ key \"service/web\" }}", "local/out");
  std::string out;
  driver_.script = [&](const drivers::TaskConfig& config) {
    std::ifstream in(config.task_dir_path + "/local/out");
    out.assign(std::istreambuf_iterator<char>(in), {});
    return std::optional(0);
  };
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    server_->put(other);
    co_await until([&] { return server_->status(alloc.id()) == "complete" && server_->status(other.id()) == "failed"; }, "both end");
  };
  live(body);
  EXPECT_EQ(out, "0=A 1=B else");
  std::string told;
  for (const auto& event : server_->reported(other.id())->task_states().at("asks").events()) told += event.display_message() + "\n";
  EXPECT_NE(told.find("template local/out: line 2: key: kv.block(service/web): this client has no service catalogue"), told.npos) << told;
}

TEST_F(World, WhatTheJobSaysWronglyFailsWithoutRetries) {
  struct Case {
    const char* name;
    std::function<void(schema::Task&)> change;
    const char* event;
  };
  const Case cases[] = {
      {"no such driver", [](schema::Task& t) { t.set_driver("docker"); }, "Failed Validation"},
      {"bad config", [](schema::Task& t) { (*t.mutable_config())["bad"].set_boolean(true); }, "Failed Validation"},
      {"name is alloc", [](schema::Task& t) { t.set_name("alloc"); }, "Setup Failure"},
      {"name leads out", [](schema::Task& t) { t.set_name("../../etc"); }, "Setup Failure"},
      {"template function", [](schema::Task& t) { auto& x = *t.add_templates(); x.set_embedded_tmpl("{{ key \"a\" }}"); x.set_dest_path("local/x"); }, "Task hook failed"},
      {"volume that is not there", [](schema::Task& t) { t.add_volume_mounts()->set_volume("data"); }, "Setup Failure"},
  };
  uint64_t seed = 100;
  for (const Case& c : cases) {
    schema::Allocation alloc = make_alloc(++seed, "service", {"web"});
    schema::Task& task = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0);
    c.change(task);
    std::string id = alloc.id();
    auto body = [&]() -> io::Task<void> {
      server_->put(alloc);
      co_await until([&] { return server_->status(id) == "failed"; }, c.name);
    };
    live(body);
    std::vector<std::string> seen = events(id, task.name());
    EXPECT_NE(std::ranges::find(seen, c.event), seen.end()) << c.name;
    EXPECT_EQ(driver_.starts(), 0) << c.name;
    server_->remove(id);
  }
}

// Whatever the server says today: the file may be published a moment later. What the job says wrongly stays wrong.
TEST_F(World, AnArtifactThatIsNotThereYetIsTriedAgain) {
  struct Case {
    const char* source;
    Code code;
    size_t tries;
  };
  const Case cases[] = {{"http://x/a", Code::kNotFound, 2}, {"http://x/a", Code::kDenied, 2}, {"http://x/a", Code::kInvalid, 2}, {"nonsense", Code::kInvalid, 0}};
  uint64_t seed = 60;
  for (const Case& c : cases) {
    schema::Allocation alloc = make_alloc(seed++, "batch", {"work"});
    schema::TaskArtifact& artifact = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
    artifact.set_getter_source(c.source);
    artifact.set_relative_dest("local/");
    artifacts_.requests.clear();
    artifacts_.answer = Error(c.code, "the server answered 404");
    auto body = [&]() -> io::Task<void> {
      server_->put(alloc);
      co_await until([&] { return server_->status(alloc.id()) == "failed"; }, "failed");
    };
    live(body);
    EXPECT_EQ(artifacts_.requests.size(), c.tries) << c.source << " " << code_name(c.code);
    server_->remove(alloc.id());
  }
}

TEST_F(World, WhatAnArchiveLostIsTold) {
  schema::Allocation alloc = make_alloc(70, "batch", {"work"});
  schema::TaskArtifact& artifact = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
  artifact.set_getter_source("http://x/a.tar");
  artifacts_.notes = {"l is a link to /etc, which leads out of the archive"};
  driver_.script = [](const drivers::TaskConfig&) { return std::optional(0); };
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(alloc.id()) == "complete"; }, "complete");
  };
  live(body);
  std::string told;
  for (const auto& event : server_->reported(alloc.id())->task_states().at("work").events()) told += event.display_message() + "\n";
  EXPECT_NE(told.find("artifact http://x/a.tar: l is a link to /etc, which leads out of the archive\n"), told.npos) << told;
}

TEST_F(World, ArtifactFailuresFollowTheRestartPolicy) {
  schema::Allocation alloc = make_alloc(20, "batch", {"work"});
  schema::TaskArtifact& artifact = *alloc.mutable_job()->mutable_task_groups(0)->mutable_tasks(0)->add_artifacts();
  artifact.set_getter_source("http://${node.datacenter}.example/app.tar.gz");
  artifact.set_relative_dest("local/");
  artifacts_.answer = Error(Code::kIo, "connection refused");
  std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "failed"; }, "failed");
  };
  live(body);
  ASSERT_EQ(artifacts_.requests.size(), 2u);
  EXPECT_EQ(artifacts_.requests[0].source, "http://dc1.example/app.tar.gz");
  EXPECT_EQ(driver_.starts(), 0);
}

// Collected as soon as may be, with servers that are away at first: an end that nobody was told of is not thrown away.
TEST_F(World, WhatIsCollectedWasReported) {
  gc_interval_ = 2ms;
  gc_max_allocs_ = 0;
  driver_.script = [](const drivers::TaskConfig&) { return std::optional(0); };
  server_->failing_updates = 1;
  schema::Allocation alloc = make_alloc(9, "batch", {"work"});
  const std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "complete"; }, "the end is told");
    co_await until([&] { return !std::filesystem::exists(base_ + "/alloc/" + id); }, "and then collected");
  };
  live(body);
  EXPECT_EQ(server_->failing_updates, 0);
  EXPECT_EQ(events(id, "work").back(), "Terminated");
}

TEST_F(World, DeploymentHealthIsReported) {
  schema::Allocation alloc = make_alloc(21, "service", {"web"});
  alloc.set_deployment_id("d1");
  schema::UpdateStrategy& update = *alloc.mutable_job()->mutable_task_groups(0)->mutable_update();
  update.set_min_healthy_time(Duration(50ms).count());
  update.set_healthy_deadline(Duration(1min).count());
  std::string id = alloc.id();
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { auto* r = server_->reported(id); return r && r->has_deployment_status(); }, "health");
    EXPECT_TRUE(server_->reported(id)->deployment_status().healthy());
  };
  live(body);
}

class DiskLimit : public World {
 protected:
  // One that has `mib` MiB on disk where its job says 10.
  schema::Allocation writer(uint64_t seed, int mib) {
    schema::Allocation alloc = make_alloc(seed, "service", {"work"});
    alloc.mutable_job()->mutable_task_groups(0)->mutable_ephemeral_disk()->set_size_mb(10);
    sizes_[alloc.id()] = mib;
    return alloc;
  }
  void SetUp() override {
    World::SetUp();
    disk_interval_ = 9ms;
    driver_.script = [this](const drivers::TaskConfig& config) {
      const kernel::Fd file(::openat(config.alloc_dir.get(), "data/large", O_CREAT | O_RDWR | O_CLOEXEC, 0644));
      EXPECT_EQ(::posix_fallocate(file.get(), 0, sizes_.at(config.alloc_id) << 20), 0);
      return std::optional<int>();
    };
    disk_usage_ = [this](const kernel::Fd&) { return kernel::FileSystemUsage{.total = Bytes::gib(100).count, .available = room_.load()}; };
  }
  // In whole MiB: except on a tmpfs, its folders take blocks too.
  bool is_over_by(const schema::Allocation& alloc, uint64_t mib) {
    AllocRunner* found = client_->find(alloc.id());
    return found != nullptr && found->disk().over() / Bytes::mib(1).count == mib;
  }
  std::map<std::string, int64_t> sizes_;
  std::atomic<uint64_t> room_ = Bytes::gib(50).count;
};

TEST_F(DiskLimit, MoreThanTheJobSaysIsToldAndGoesOn) {
  const schema::Allocation alloc = writer(80, 12);
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return std::ranges::contains(events(alloc.id(), "work"), "Disk Resources Exceeded"); }, "told");
    // It may be told while the task still starts and writes.
    co_await until([&] { return is_over_by(alloc, 2); }, "all is counted");
    co_await until([&] { return server_->status(alloc.id()) == "running"; }, "goes on");
    EXPECT_TRUE(driver_.stopped().empty());
  };
  live(body);
}

TEST_F(DiskLimit, WhenTheDiskRunsShortTheFurthestOverEnds) {
  const schema::Allocation inside = writer(81, 9), over = writer(82, 14), further = writer(83, 20);
  auto body = [&]() -> io::Task<void> {
    for (const schema::Allocation* alloc : {&inside, &over, &further}) server_->put(*alloc);
    co_await until([&] { return is_over_by(over, 4) && is_over_by(further, 10); }, "both are over");
    room_ = Bytes::mib(500).count;
    co_await until([&] { return server_->status(over.id()) == "failed" && server_->status(further.id()) == "failed"; }, "both end");
    EXPECT_TRUE(driver_.stopped().front().starts_with(further.id())) << "the furthest over first";
    co_await until([&] { return client_->find(over.id()) == nullptr; }, "what they had is given back");
    EXPECT_EQ(server_->status(inside.id()), "running") << "who keeps to its size is not ended";
  };
  live(body);
}

TEST_F(DiskLimit, ANodeMayHoldAllToIt) {
  hold_to_disk_ = true;
  const schema::Allocation alloc = writer(84, 12);
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(alloc.id()) == "failed"; }, "ended");
  };
  live(body);
}

TEST_F(DiskLimit, WhatCannotBeCountedIsOverIt) {
  EXPECT_EQ(disk_excess({.bytes = Bytes::mib(300), .entries = 9}, 300), "");
  EXPECT_EQ(disk_excess({.bytes = Bytes::mib(301), .complete = false}, 300), "the alloc uses 301 MiB of its 300 MiB ephemeral_disk");
  EXPECT_EQ(disk_excess({.entries = 2'000'001, .complete = false}, 300), "the alloc has 2000001 files or more, too many for its ephemeral_disk to be measured");
  EXPECT_EQ(disk_excess({.too_deep = true}, 300), "the alloc's directories are nested too deep for its ephemeral_disk to be measured");
}

TEST_F(World, UsageHasBothItsPartsWhileNoTaskRuns) {
  driver_.script = [](const drivers::TaskConfig&) { return std::optional(0); };
  schema::AllocStatsRequest request;
  const auto resolver = endpoint::open_resolver();
  auto body = [&]() -> io::Task<void> {
    const schema::Allocation alloc = make_alloc(23, "batch", {"work"});
    request.set_alloc_id(alloc.id());
    server_->put(alloc);
    co_await until([&] { return server_->status(request.alloc_id()) == "complete"; }, "the end");
    ClientApi api(*client_, *loop_);
    endpoint::Dispatcher dispatcher(*resolver, *loop_);
    api.serve(dispatcher);
    const auto reply = co_await dispatcher.call<endpoint::Method::kAllocationsStats>(request, {.home = loop_.get(), .peer = {endpoint::CertificateRole::kServer, ""}});
    const std::string usage = reply.ok() ? schema::write_json((*reply)->stats().resource_usage()) : reply.error().message();
    EXPECT_TRUE(usage.contains(R"("MemoryStats":{)") && usage.contains(R"("CpuStats":{)")) << usage;
    EXPECT_TRUE(reply.ok() && (*reply)->stats().tasks().contains("work"));
  };
  live(body);
}

TEST_F(World, LeavingWithStopEndsTasksAndRemovesDirectories) {
  schema::Allocation alloc = make_alloc(22, "service", {"web"});
  std::string id = alloc.id();
  std::shared_ptr<FakeProcess> process;
  auto body = [&]() -> io::Task<void> {
    server_->put(alloc);
    co_await until([&] { return server_->status(id) == "running"; }, "running");
    process = driver_.process("web");
  };
  live(body, Leave::kStopTasks);
  EXPECT_TRUE(process->exit.has_value());
  EXPECT_EQ(process->signals, std::vector<int>{2});
  EXPECT_FALSE(std::filesystem::exists(base_ + "/alloc/" + id));
  EXPECT_EQ(server_->status(id), "complete");
}

}  // namespace
}  // namespace steppe::client::test
