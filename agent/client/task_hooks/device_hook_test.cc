#include "agent/client/task_hooks/device_hook.h"

#include "agent/client/hooks/hook_test_world.h"
#include "drivers/api/container_config.h"
#include "drivers/api/device_host.h"

namespace steppe::client::test {
namespace {

class FakeDevices final : public drivers::DeviceHost {
 public:
  explicit FakeDevices(io::Loop& loop) : changed_(loop) {}

  io::Task<void> run(std::stop_token) override { co_return; }
  std::vector<drivers::Device> devices() const override {
    std::vector<drivers::Device> all = others;
    all.push_back(card);
    return all;
  }
  bool settled() const override { return true; }
  io::Event& changed() override { return changed_; }
  std::vector<drivers::DeviceNews> take_news() override { return {}; }
  std::map<std::string, std::string> attributes() const override { return {}; }
  bool wants_cluster_profiles() const override { return false; }
  void set_cluster_profiles(std::map<std::string, std::string>) override {}

  std::map<std::string, std::string> variables(const std::vector<std::string>& ids, drivers::Isolation) const override {
    return {{"CUDA_VISIBLE_DEVICES", ids.at(0)}};
  }

  Result<> grant(const drivers::DeviceRequest& request, drivers::TaskConfig& task) const override {
    STEPPE_TRY_VOID(answer);
    task.devices.push_back({"/dev/" + request.reserved.at(0), "/dev/card"});
    task.mounts.push_back({.destination = "/usr/lib/libcuda.so"});
    task.env.emplace_back("LD_LIBRARY_PATH=/usr/lib");
    return {};
  }

  drivers::Device card{.type = "gpu", .id = "gpu0", .address = "01:00.0"};
  std::vector<drivers::Device> others;
  Result<> answer;

 private:
  io::Event changed_;
};

Result<kernel::Fd> lock_unless_marked(const kernel::Beneath& alloc_dir) {
  if (alloc_dir.stat("web/local/locked").ok()) return Error(Code::kUnavailable, "the task holds it");
  return kernel::Fd();
}

class DeviceHookTest : public TaskHookWorld {
 protected:
  DeviceHookTest() {
    merge(alloc_, R"(allocated_resources { tasks { key: "web" value { devices { device_ids: "gpu0::2" } } } })");
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_device_hook(context, input(), &devices_, lock_unless_marked);
  }

  FakeDevices devices_{loop_};
};

TEST_F(DeviceHookTest, PrepareWaitsForACardThatIsResetting) {
  devices_.card.fault = "resetting";
  const auto pending = begin_prepare();
  loop_.run_for(30s);
  EXPECT_EQ(events_with("resetting; waiting for it"), 1u);

  devices_.card.fault.clear();
  devices_.changed().pulse();
  ASSERT_TRUE(finish(pending).ok());
  EXPECT_EQ(env_.variables["CUDA_VISIBLE_DEVICES"], "gpu0");
}

TEST_F(DeviceHookTest, AFailedOrSilentCardMakesTheTaskMove) {
  devices_.card.fault = "fell off the bus";
  EXPECT_TRUE(fails_with(prepare(), Code::kNotFound, "fell off the bus"));

  devices_.card.failed = true;
  const MonoTime before = loop_.now();
  EXPECT_TRUE(fails_with(prepare(), Code::kNotFound, "fell off the bus"));
  EXPECT_EQ(loop_.now(), before);
}

TEST_F(DeviceHookTest, RecoveryDoesNotWaitForTheCard) {
  start();
  devices_.card.fault = "resetting";
  EXPECT_EQ(recover().variables["CUDA_VISIBLE_DEVICES"], "gpu0");
}

TEST_F(DeviceHookTest, AnUnpluggedDeviceIsWaitedForUntilRelease) {
  devices_.card.type = "usb";
  devices_.card.fault = "gone";
  const auto pending = begin_prepare();
  loop_.run_for(1h);
  EXPECT_FALSE(pending->has_value());

  release();
  EXPECT_TRUE(fails_with(finish(pending), Code::kNotFound, "unplugged"));
}

class AllDevicesHookTest : public TaskHookWorld {
 protected:
  AllDevicesHookTest() {
    alloc_.mutable_job()->set_type("system");
    (*node_.mutable_attributes())["steppe.edge"] = "true";
    merge(task(), R"(meta { key: "steppe_all_devices" value: "gpu" } resources { devices { name: "gpu" count: 1 } })");
    devices_.others = {{.type = "gpu", .id = "gpu1"}, {.type = "gpu", .id = "gpu2"}};
    grant("gpu0");
    grant("gpu1");
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_device_hook(context, input(), &devices_, lock_unless_marked);
  }

  void grant(const std::string& id) {
    auto& group = *(*alloc_.mutable_allocated_resources()->mutable_tasks())["web"].add_devices();
    group.set_type("gpu");
    group.add_device_ids(id);
  }
  void set_fault(drivers::Device& card, const std::string& fault) {
    card.fault = fault;
    card.failed = !fault.empty();
    loop_.run_for(5s);
  }
  // Returns the devices of the attempt that follows, or "" if the hook has not asked for one.
  std::string follow_restart() {
    if (std::exchange(restarts_, {}).empty()) return "";
    start();
    return env_.variables["STEPPE_DEVICE_IDS"];
  }

  FakeDevices devices_{loop_};
};

TEST_F(AllDevicesHookTest, GoesOnWithoutAHotCardAndRestsOneThatFailsAgain) {
  start();
  EXPECT_EQ(env_.variables["STEPPE_DEVICE_IDS"], "gpu0,gpu1");

  set_fault(devices_.card, "too hot");
  EXPECT_EQ(follow_restart(), "gpu1");
  set_fault(devices_.card, "");
  EXPECT_EQ(follow_restart(), "gpu0,gpu1");

  set_fault(devices_.card, "too hot");
  EXPECT_EQ(follow_restart(), "gpu1");
  set_fault(devices_.card, "");
  EXPECT_EQ(follow_restart(), "");
  loop_.run_for(5min);
  EXPECT_EQ(follow_restart(), "gpu0,gpu1");
  EXPECT_TRUE(failures_.empty());
}

TEST_F(AllDevicesHookTest, ANewCardWaitsForTheUpdateLockAndAHotOneDoesNot) {
  start();
  write("local/locked", "");
  set_fault(devices_.card, "too hot");
  EXPECT_EQ(follow_restart(), "gpu1");

  grant("gpu2");
  loop_.run_for(1min);
  EXPECT_EQ(follow_restart(), "");
  std::filesystem::remove(path_of("local/locked"));
  loop_.run_for(5s);
  EXPECT_EQ(follow_restart(), "gpu1,gpu2");
}

TEST_F(AllDevicesHookTest, TheNextAgentKnowsWhichCardsTheTaskHas) {
  set_fault(devices_.card, "too hot");
  start();
  EXPECT_EQ(recover().variables["STEPPE_DEVICE_IDS"], "gpu1");
  loop_.run_for(1min);
  EXPECT_EQ(follow_restart(), "");

  kill_agent();
  set_fault(devices_.card, "");
  recover();
  loop_.run_for(5s);
  EXPECT_EQ(follow_restart(), "gpu0,gpu1");
}

TEST_F(AllDevicesHookTest, WithoutACardASystemJobWaitsAndAServiceMoves) {
  set_fault(devices_.card, "too hot");
  set_fault(devices_.others[0], "fell off the bus");
  const auto pending = begin_prepare();
  loop_.run_for(1h);
  EXPECT_FALSE(pending->has_value());

  alloc_.mutable_job()->set_type("service");
  EXPECT_TRUE(fails_with(finish(pending), Code::kNotFound, "0 of its 2 are healthy"));
}

class DeviceGrantHookTest : public DeviceHookTest {
 protected:
  DeviceGrantHookTest() { facts_.driver = {.isolation = drivers::Isolation::kChroot, .devices = true}; }

  std::unique_ptr<TaskHook> make(const TaskHookContext&) override { return make_device_grant_hook(input(), &devices_); }
};

TEST_F(DeviceGrantHookTest, PrepareReturnsOnlyWhatTheHostHasAdded) {
  merge(task(), R"(volume_mounts { volume: "data" destination: "/data" })");
  const Result<HookOutput> output = prepare();
  ASSERT_TRUE(output.ok());
  EXPECT_EQ(output->devices.at(0).host_path, "/dev/gpu0");
  ASSERT_EQ(output->mounts.size(), 1u);
  EXPECT_EQ(output->mounts[0].destination, "/usr/lib/libcuda.so");
  EXPECT_THAT(output->process_env, testing::ElementsAre(testing::Pair("LD_LIBRARY_PATH", "/usr/lib")));
}

TEST_F(DeviceGrantHookTest, TheHostsRefusalIsTheTasks) {
  devices_.answer = Error(Code::kInvalid, "no such CDI device");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "no such CDI device"));
}

TEST_F(DeviceGrantHookTest, EachAttemptAfterAKillOrReleaseIsGrantedAnew) {
  start();
  EXPECT_TRUE(recover().variables.empty());
  EXPECT_EQ(prepare()->devices.size(), 1u);
  release();
  EXPECT_EQ(prepare()->devices.size(), 1u);
}

}  // namespace
}  // namespace steppe::client::test
