#include "agent/model/connect.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <format>

#include "agent/model/canonicalize.h"
#include "agent/model/validate.h"
#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

schema::Job job_with_connect(std::string_view connect, std::string_view mode = "bridge",
                             std::string_view driver = "exec") {
  const std::string text = std::format(
      R"({{"ID":"j","TaskGroups":[{{"Name":"g","Networks":[{{"Mode":"{}"}}],"Tasks":[{{"Name":"t","Driver":"{}"}}],)"
      R"("Services":[{{"Name":"api-${{NOMAD_ALLOC_INDEX}}","PortLabel":"80","Connect":{},"Checks":[)"
      R"({{"Type":"http","Path":"/ok?x","Expose":true,"Interval":1000000000,"Timeout":1000000000}}]}}]}}]}})",
      mode, driver, connect);
  schema::Job job;
  EXPECT_TRUE(schema::read_json(text, &job).ok());
  canonicalize(&job);
  add_sidecars(&job);
  return job;
}

TEST(Connect, ASidecarIsAddedOnce) {
  schema::Job job = job_with_connect(R"({"SidecarService":{},"SidecarTask":{"Resources":{"MemoryMB":20}}})");
  EXPECT_EQ(validate(job, {}).error_text(), "");
  const std::string once = schema::write_json(job);
  add_sidecars(&job);
  EXPECT_EQ(schema::write_json(job), once);
  const schema::TaskGroup& group = job.task_groups(0);
  ASSERT_EQ(group.tasks_size(), 2);
  EXPECT_EQ(service_of_sidecar(group, group.tasks(1)), &group.services(0));
  EXPECT_EQ(group.tasks(1).resources().memory_mb(), 20);
  EXPECT_EQ(group.networks(0).dynamic_ports_size(), 2);
  EXPECT_EQ(group.services(0).connect().sidecar_service().proxy().expose().paths(0).path(), "/ok");
  EXPECT_TRUE(offers_by_connect(group, "api-3"));
  EXPECT_FALSE(offers_by_connect(group, "db"));
}

TEST(Connect, WhatOnlyEnvoyDoesIsRefusedByName) {
  for (const auto& [connect, named] :
       {std::pair{R"({"SidecarService":{"Proxy":{"TransparentProxy":{"UID":"envoy"}}}})", "numeric user ids"},
        {R"({"SidecarService":{"Proxy":{"TransparentProxy":{"ExcludeInboundPorts":["x"]}}}})", "has no port \"x\""},
        {R"({"SidecarService":{"Proxy":{"TransparentProxy":{"ExcludeOutboundCIDRs":["a/8"]}}}})", "not an IP address"},
        {R"({"SidecarService":{"Proxy":{"TransparentProxy":{"ExcludeOutboundPorts":[0]}}}})", "from 1 to 65535"},
        {R"({"SidecarService":{"Proxy":{"Config":{"envoy_tracing_json":"{}"}}}})",
         "proxy > config > envoy_tracing_json is not"},
        {R"({"SidecarService":{},"SidecarTask":{"Config":{"image":"envoy"}}})", "sidecar_task > config is not"},
        {R"({"SidecarService":{"Proxy":{"Upstreams":[{"DestinationName":"db"}]}}})", "needs a local_bind_port"},
        {R"({"SidecarService":{},"Native":true})", "either sidecar_service or native"},
        {R"({"Native":true,"SidecarTask":{}})", "remove sidecar_task"},
        {R"({"Gateway":{}})", "gateways are not supported"}}) {
    EXPECT_THAT(validate(job_with_connect(connect), {}).error_text(), testing::HasSubstr(named));
  }
  EXPECT_THAT(validate(job_with_connect(R"({"SidecarService":{}})", "host"), {}).error_text(),
              testing::HasSubstr("in bridge mode"));
  EXPECT_THAT(validate(job_with_connect(R"({"SidecarService":{}})", "bridge", "connect"), {}).error_text(),
              testing::HasSubstr("runs sidecars only"));
}

}  // namespace
}  // namespace steppe::model
