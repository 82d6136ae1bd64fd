#include <gtest/gtest.h>

#include <format>

#include "agent/client/services/check_machine.h"
#include "agent/client/services/service_specs.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/node.pb.h"

namespace steppe::client {
namespace {

using namespace std::chrono_literals;

// One result a second, by its first letter. Gives the status after each, in upper case where it asks for a restart.
std::string statuses(CheckPolicy policy, std::string_view results,
                     CheckMachine::Begin begin = CheckMachine::Begin::kFresh) {
  CheckMachine machine(policy, begin, {});
  MonoTime now;
  std::string out;
  for (const char result : results) {
    const bool restarts =
        machine.record(static_cast<CheckStatus>(std::string_view("pwc").find(result)), now = now + 1s);
    out += std::string_view(restarts ? "PWC" : "pwc")[static_cast<size_t>(machine.status())];
  }
  return out;
}

TEST(CheckMachine, CountsResultsInARow) {
  EXPECT_EQ(statuses({}, "cpwc"), "cpwc");
  EXPECT_EQ(statuses({.successes = 2}, "pcpp"), "cccp");
  EXPECT_EQ(statuses({.failures_before_warning = 2, .failures_before_critical = 3}, "pcpccc"), "ppppwc");
  EXPECT_EQ(statuses({.initial = CheckStatus::kPassing, .failures_before_critical = 2}, "cc"), "pc");
  EXPECT_EQ(statuses({.successes = 3}, "p", CheckMachine::Begin::kResumed), "p");
}

TEST(CheckMachine, AsksForARestartAfterItsGrace) {
  EXPECT_EQ(statuses({.restart_limit = 2, .grace = 3s}, "cccccccc"), "cccCcccC");
  EXPECT_EQ(statuses({.restart_limit = 2}, "cpcpww"), "cpcpwW");
  EXPECT_EQ(statuses({.restart_limit = 2, .ignore_warnings = true}, "www"), "www");
}

class ServiceSpecs : public testing::Test {
 protected:
  ServiceSpecs() {
    EXPECT_TRUE(schema::read_json(R"({"ID":"a","TaskGroup":"g","JobID":"j","Job":{"TaskGroups":[{"Name":"g"}]},
      "AllocatedResources":{"Shared":{"Ports":[{"Label":"http","Value":21000,"To":80,"HostIP":"10.0.0.1"}]}}})",
                                  &alloc)
                    .ok());
  }
  Result<ServiceSpec> spec(std::string_view json) {
    schema::Service service;
    EXPECT_TRUE(schema::read_json(json, &service).ok());
    const TaskEnv env({alloc, task, std::make_shared<const schema::Node>(node), "global"});
    return service_spec(service, {alloc, env, "", "172.26.64.2", "", "10.0.0.1"});
  }
  // The service's address, then that of its check.
  std::string reached(std::string_view keys, std::string_view check_keys = "") {
    const auto made = spec(std::format(R"({{"Name":"web",{},"Checks":[{{"Type":"tcp"{}}}]}})", keys, check_keys));
    if (!made.ok()) return made.error().message();
    return std::format("{}:{} {}:{}", made->instance.address(), made->instance.port(), made->checks[0]->host,
                       made->checks[0]->port);
  }

  schema::Allocation alloc;
  schema::Task task;
  schema::Node node;
};

TEST_F(ServiceSpecs, AddressModes) {
  EXPECT_EQ(reached(R"("PortLabel":"http","AddressMode":"auto")"), "10.0.0.1:21000 10.0.0.1:21000");
  EXPECT_EQ(reached(R"("PortLabel":"http","AddressMode":"alloc")"), "172.26.64.2:80 10.0.0.1:21000");
  EXPECT_EQ(reached(R"("PortLabel":"http")", R"(,"AddressMode":"alloc")"), "10.0.0.1:21000 172.26.64.2:80");
  EXPECT_EQ(reached(R"("PortLabel":"81","AddressMode":"alloc")"), "172.26.64.2:81 172.26.64.2:81");
  EXPECT_EQ(reached(R"("PortLabel":"http","Address":"${NOMAD_GROUP_NAME}.example.org")"),
            "g.example.org:21000 g.example.org:21000");
  EXPECT_EQ(reached(R"("PortLabel":"admin")"), R"(service "web": there is no port "admin")");
  EXPECT_TRUE(
      reached(R"("PortLabel":"http","AddressMode":"alloc_ipv6")").contains("needs a network with such an address"));
}

TEST_F(ServiceSpecs, ACanaryHasItsOwnTagsAndMetaUnderTheSameId) {
  constexpr std::string_view kJson =
      R"({"Name":"web","Tags":["live"],"CanaryTags":["new"],"Meta":{"m":"1"},"CanaryMeta":{"m":"2"}})";
  const schema::ServiceInstance promoted = spec(kJson).value().instance;
  alloc.mutable_deployment_status()->set_canary(true);
  const schema::ServiceInstance canary = spec(kJson).value().instance;
  EXPECT_EQ(promoted.tags(0) + promoted.meta().at("m") + canary.tags(0) + canary.meta().at("m"), "live1new2");
  EXPECT_EQ(canary.id(), promoted.id());
}

}  // namespace
}  // namespace steppe::client
