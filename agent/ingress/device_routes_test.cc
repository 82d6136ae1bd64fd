#include "agent/ingress/device_routes.h"

#include <gmock/gmock.h>

#include <format>

#include "agent/ingress/observed_routes.h"
#include "agent/ingress/order_pace.h"
#include "agent/schema/job.pb.h"
#include "init/io/path_file.h"

namespace steppe::ingress {
namespace {

using testing::HasSubstr;
using testing::Not;

class DeviceRoutes : public testing::Test {
 protected:
  static AskingJob asking(const std::string& id, const std::string& tag) {
    schema::Job job;
    job.add_task_groups()->set_count(1);
    schema::Service& service = *job.mutable_task_groups(0)->add_services();
    service.set_name("page");
    service.add_tags(tag);
    return {.space = "prod", .id = id, .declared = Declared::of(job)};
  }

  static std::string login_of(const std::string& user) { return user + ":$2y$05$" + std::string(53, 'a'); }

  Device& add_device(const std::string& name) {
    return devices_.emplace_back(std::format("node-{}", devices_.size()), name, std::set<std::string>{""});
  }

  // `name` is what the node has put into the tag.
  void report(const Device& device, const std::string& service, const std::string& name) {
    const std::vector<Route> routes = routes_of({std::format("steppe.https={}.fleet.org", name)});
    jobs_[0].instances.push_back({.service = service,
                                  .routes = routes,
                                  .address = "10.0.0." + device.node_id.substr(5),
                                  .port = 80,
                                  .is_healthy = true,
                                  .node_id = device.node_id});
  }

  const schema::IngressRoutes& derive() {
    std::vector<AskingJob> jobs = jobs_;
    add_device_routes(jobs, [&](const AskingJob&) { return devices_; }, rows_);
    RouteTable table = make_route_table(jobs, {}, rows_);
    if (now_) waiting_ = pace_orders(table.rows, rows_, *now_);
    observe_routes(table.rows, rows_, jobs, {}, {});
    rows_ = table.rows;
    sites_ = table.sites;
    return rows_.at("prod/meter");
  }

  void issue_certificates(WallTime at) {
    for (schema::IngressRoute& route : *rows_.at("prod/meter").mutable_routes()) {
      if (route.state() == "served") route.mutable_probe()->set_issued_ns(at.unix_ns);
    }
  }

  std::vector<AskingJob> jobs_{asking("meter", "steppe.https=${node.unique.name}.fleet.org")};
  std::vector<Device> devices_;
  Rows rows_;
  std::string sites_;
  std::optional<WallTime> now_;
  WaitingNames waiting_;
};

TEST_F(DeviceRoutes, EachDeviceHasItsOwnNameAndLogin) {
  add_device("Pump-1").login = login_of("ann") + "\n\n";
  add_device("pump-2").login = login_of("bob") + "," + login_of("eve");
  add_device("other").groups = {"without-the-service"};

  const schema::IngressRoutes& row = derive();
  ASSERT_EQ(row.routes_size(), 2);
  EXPECT_EQ(row.routes(0).host(), "pump-1.fleet.org");
  const size_t second = sites_.find("pump-2.fleet.org");
  EXPECT_THAT(sites_.substr(0, second), testing::AllOf(HasSubstr("\"ann\""), Not(HasSubstr("\"bob\""))));
  EXPECT_THAT(sites_.substr(second), testing::AllOf(HasSubstr("\"eve\""), Not(HasSubstr("\"ann\""))));
}

TEST_F(DeviceRoutes, ARouteWhoseLoginIsMissingOrWrongIsClosedAndGetsNoCertificate) {
  add_device("pump").login = "ann:plain";
  EXPECT_THAT(derive().routes(0).refusal(), HasSubstr("bcrypt"));
  EXPECT_EQ(sites_, "[]");

  jobs_ = {asking("meter", "steppe.https=${node.unique.name}.fleet.org login")};
  devices_[0].login.reset();
  EXPECT_EQ(derive().routes(0).refusal(), "neither nomad/nodes/pump nor nomad/nodes/pump/meter has ingress_login");
  EXPECT_EQ(sites_, "[]");

  jobs_ = {asking("meter", "steppe.https=fleet.org login")};
  EXPECT_THAT(derive().routes(0).refusal(), HasSubstr("needs ${node.unique.name}"));
  EXPECT_EQ(sites_, "[]");
}

TEST_F(DeviceRoutes, AMistypedOptionOpensNothing) {
  add_device("pump");
  for (const char* ending : {",login", ", login", ", logn", " logn", " Login"}) {
    jobs_ = {asking("meter", std::format("steppe.https=${{node.unique.name}}.fleet.org{}", ending))};
    EXPECT_EQ(derive().routes(0).state(), "refused") << ending;
    EXPECT_EQ(sites_, "[]") << ending;
  }

  jobs_ = {asking("meter", "steppe.https=${node.unique.name}.fleet.org,${node.unique.name}.fleet.org/admin logn")};
  derive();
  EXPECT_THAT(sites_, HasSubstr(R"("Path":"/admin","Closed":true)"));
}

TEST_F(DeviceRoutes, NoNodeGetsAnotherNameByWhatItReports) {
  add_device("pump");
  add_device("rogue");
  report(devices_[1], "page", "pump");
  report(devices_[1], "made-up", "pump");
  derive();

  const size_t second = sites_.find("rogue.fleet.org");
  EXPECT_THAT(sites_.substr(0, second), Not(HasSubstr("10.0.0.1")));
  EXPECT_THAT(sites_.substr(second), HasSubstr("10.0.0.1:80"));
}

TEST_F(DeviceRoutes, NorByWhatItIsCalled) {
  jobs_.push_back(asking("site", "steppe.https=www.fleet.org"));
  for (const char* name : {"www", "pump", "PUMP", "my pump {"}) add_device(name);

  const schema::IngressRoutes& row = derive();
  EXPECT_THAT(row.routes(0).refusal(), HasSubstr("no device's has that name"));
  EXPECT_EQ(row.routes(1).state(), "served");
  EXPECT_THAT(row.routes(2).refusal(), HasSubstr("another node has the same name"));
  EXPECT_THAT(row.routes(3).refusal(), HasSubstr("cannot be part of a host name"));
  EXPECT_EQ(rows_.at("prod/site").routes(0).state(), "served");
}

TEST_F(DeviceRoutes, AnOfflineDeviceKeepsItsSite) {
  add_device("pump").keeps_socket = true;
  report(devices_[0], "page", "pump");
  jobs_[0].instances[0].way = Way::kRelay;
  derive();
  const std::string online = sites_;

  jobs_[0].instances.clear();
  devices_[0].is_online = false;
  schema::IngressRoute route = derive().routes(0);
  show_observed_state(route);
  EXPECT_EQ(route.state(), "offline");
  EXPECT_EQ(sites_, online);
}

TEST_F(DeviceRoutes, AllDevicesCountAsOneRouteOfTheJobUpToTheirOwnLimit) {
  for (size_t i = 0; i <= kMaxDeviceRoutes; ++i) add_device(std::format("pump-{}", i)).login = login_of("ann");

  const schema::IngressRoutes& row = derive();
  EXPECT_EQ(std::ranges::count(row.routes(), "served", &schema::IngressRoute::state), kMaxDeviceRoutes);
  EXPECT_THAT(row.routes(kMaxDeviceRoutes).refusal(), HasSubstr("1000 routes"));
}

TEST_F(DeviceRoutes, CertificatesAreOrderedWithinTheWeeklyLimit) {
  const auto day = [](int number) { return WallTime{Duration(std::chrono::days(20'000 + number)).count()}; };
  for (int i = 0; i < 100; ++i) add_device(std::format("pump-{}", i));

  now_ = day(0);
  EXPECT_EQ(derive().routes(99).waits_until_ns(), day(14).unix_ns);
  EXPECT_EQ(waiting_.hosts.size(), 60U);
  EXPECT_EQ(waiting_.next->unix_ns, day(7).unix_ns);

  now_ = day(8);
  for (auto& route : *rows_.at("prod/meter").mutable_routes()) route.mutable_probe()->set_certificate("missing");
  derive();
  EXPECT_EQ(waiting_.hosts.size(), 60U) << "the first ones are still to be issued";

  issue_certificates(day(8));
  now_ = day(14);
  derive();
  EXPECT_EQ(waiting_.hosts.size(), 60U);
  now_ = day(15);
  derive();
  EXPECT_EQ(waiting_.hosts.size(), 20U);

  issue_certificates(day(-30));
  derive();
  EXPECT_EQ(waiting_.hosts.size(), 0U) << "Caddy has had these from before";
}

TEST_F(DeviceRoutes, PrivateNamesDoNotWait) {
  jobs_ = {asking("meter", "steppe.https=${node.unique.name}.fleet.internal")};
  for (int i = 0; i < 100; ++i) add_device(std::format("pump-{}", i));
  now_ = WallTime{1};
  derive();
  EXPECT_THAT(waiting_.hosts, testing::IsEmpty());
}

TEST_F(DeviceRoutes, TheStoredRowOpens) {
  schema::IngressRoutes row;
  ASSERT_TRUE(row.ParseFromString(io::read_path("tests/data/ingress-routes-1-device", Bytes::kib(4)).value()));
  EXPECT_EQ(row.routes(0).device(), "pump-4");
  EXPECT_EQ(row.routes(0).ordered_ns(), 7);
  EXPECT_EQ(row.routes(0).probe().resolved(), "ingress");
  EXPECT_EQ(row.routes(0).relays(0).alloc_id(), "a1");
  EXPECT_TRUE(row.routes(0).relays(0).has_answered());
}

}  // namespace
}  // namespace steppe::ingress
