#include "agent/client/task_hooks/sidecar_hook.h"

#include "agent/client/hooks/hook_test_world.h"
#include "agent/client/services/service_mesh.h"
#include "agent/model/connect.h"
#include "agent/schema/connect.pb.h"
#include "agent/services/proxy/sidecar_command.h"

namespace steppe::client::test {
namespace {

class FakeMesh final : public ServiceMesh {
 public:
  explicit FakeMesh(io::Loop& loop) : changed_(loop) {}

  void allow(const std::string& source) {
    sources_.push_back(source);
    changed_.pulse();
  }

  io::Task<Result<schema::SidecarIdentity>> sign_sidecar(std::string, std::string service, std::stop_token) override {
    if (!answer.ok()) co_return answer.error();
    schema::SidecarIdentity identity;
    identity.set_certificate(service + "-" + std::to_string(++signed_count));
    identity.set_authority_id(authority);
    co_return identity;
  }

  io::Task<Result<uint64_t>> route_sidecar(schema::SidecarRoutes& routes, uint64_t seen,
                                           io::Deadline deadline) override {
    if (seen > sources_.size()) (void)co_await changed_.wait(deadline);
    if (!answer.ok()) co_return answer.error();
    for (const std::string& source : sources_) (*routes.mutable_sources())[source] = true;
    routes.set_authority_id(authority);
    co_return uint64_t{sources_.size() + 1};
  }

  io::Task<Result<>> intercept(std::string, network::Interception rules) override {
    intercepted = std::move(rules);
    co_return Result<>();
  }

  network::Interception intercepted;
  std::string authority = "first";
  Result<> answer;
  int signed_count = 0;

 private:
  std::vector<std::string> sources_;
  io::Event changed_;
};

class SidecarHookTest : public TaskHookWorld {
 protected:
  void SetUp() override {
    TaskHookWorld::SetUp();
    if (::chown(path_of("tmp").c_str(), proxy::kSidecarUser, proxy::kSidecarUser) != 0)
      GTEST_SKIP() << "files cannot be given to the sidecar's user here";

    merge(group(), R"(services { name: "api" connect { sidecar_service {} } })");
    merge(task(), R"(driver: "connect" kind: "connect-proxy:api")");
    auto& port = *alloc_.mutable_allocated_resources()->mutable_shared()->add_ports();
    port.set_label(model::sidecar_port_label(group().services(0)));
    port.set_value(21000);
  }

  std::unique_ptr<TaskHook> make(const TaskHookContext& context) override {
    return make_sidecar_hook(context, input(), &mesh_);
  }

  FakeMesh mesh_{loop_};
};

TEST_F(SidecarHookTest, PrepareWritesBothFilesAndWatchKeepsThemCurrent) {
  start();
  EXPECT_THAT(read(proxy::kIdentityFile), testing::HasSubstr("api-1"));
  EXPECT_THAT(read(proxy::kRoutesFile), testing::HasSubstr("0.0.0.0:21000"));

  mesh_.allow("billing");
  write(proxy::kProblemFile, "no route to db");
  loop_.run_for(10s);
  EXPECT_THAT(read(proxy::kRoutesFile), testing::HasSubstr("billing"));
  EXPECT_EQ(events_with("no route to db"), 1u);

  loop_.run_for(25h);
  EXPECT_THAT(read(proxy::kIdentityFile), testing::HasSubstr("api-2"));
}

TEST_F(SidecarHookTest, AbsentServersAreWaitedForAndAWrongJobIsNot) {
  mesh_.answer = Error(Code::kUnavailable, "no leader");
  const auto pending = begin_prepare();
  loop_.run_for(5min);
  EXPECT_EQ(events_with("Waiting for Connect: no leader"), 1u);
  mesh_.answer = {};
  EXPECT_TRUE(finish(pending).ok());

  task().set_kind("connect-proxy:other");
  EXPECT_TRUE(fails_with(prepare(), Code::kInvalid, "sidecar of no service"));
}

TEST_F(SidecarHookTest, AfterAKillTheFilesStayUntilTheServersAnswer) {
  mesh_.allow("billing");
  start();
  mesh_.answer = Error(Code::kUnavailable, "no leader");
  recover();
  loop_.run_for(5min);
  EXPECT_THAT(read(proxy::kRoutesFile), testing::HasSubstr("billing"));
  EXPECT_EQ(events_with("keeps its last instances"), 1u);

  mesh_.answer = {};
  loop_.run_for(1min);
  EXPECT_THAT(read(proxy::kIdentityFile), testing::HasSubstr("api-2"));
}

TEST_F(SidecarHookTest, AnotherAuthorityRenewsTheCertificateOnce) {
  start();
  for (const char* authority : {"second", "first"}) {
    const int before = mesh_.signed_count;
    mesh_.authority = authority;
    mesh_.allow("billing");
    loop_.run_for(1h);
    EXPECT_EQ(mesh_.signed_count, before + 1);
  }
}

TEST_F(SidecarHookTest, ATransparentProxyLeavesStaticAndExcludedPortsOpen) {
  merge(group(), R"(networks { reserved_ports { label: "admin" value: 81 } })");
  merge(*alloc_.mutable_allocated_resources(), R"(shared { ports { label: "admin" value: 81 to: 8081 } })");
  merge(*group().mutable_services(0)->mutable_connect(),
        R"(sidecar_service { proxy { transparent_proxy { exclude_inbound_ports: "22" exclude_uids: "7" } } })");
  start();

  EXPECT_EQ(mesh_.intercepted.inbound_port, 21000);
  EXPECT_EQ(mesh_.intercepted.outbound_port, 15001);
  EXPECT_THAT(mesh_.intercepted.open_ports, testing::ElementsAre(22, 8081));
  EXPECT_THAT(mesh_.intercepted.excluded_users, testing::ElementsAre(7));
}

TEST_F(SidecarHookTest, NothingIsWrittenAfterRelease) {
  start();
  release();
  mesh_.allow("billing");
  loop_.run_for(25h);
  EXPECT_THAT(read(proxy::kRoutesFile), testing::Not(testing::HasSubstr("billing")));
  EXPECT_EQ(mesh_.signed_count, 1);
}

}  // namespace
}  // namespace steppe::client::test
