#include "agent/model/ports/port_labels.h"

#include <gmock/gmock.h>

#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

std::string verdict_on_ports(std::string_view config, std::string_view mode = "", int count = 1) {
  schema::Job job;
  const std::string text = std::format(R"({{"TaskGroups": [{{"Name": "g", "Count": {},
      "Networks": [{{"Mode": "{}", "DynamicPorts": [{{"Label": "http"}}]}}],
      "Tasks": [{{"Name": "t", "Driver": "docker", "Config": {{{}}}}}]}}]}})",
                                       count, mode, config);
  EXPECT_TRUE(schema::read_json(text, &job).ok()) << text;

  const std::vector<UndeclaredPort> found = undeclared_ports(job);
  if (found.empty()) return "";
  return (found[0].stops_task ? "refused: " : "warned: ") + found[0].message;
}

TEST(PortLabels, ShowsTheRightForm) {
  using testing::HasSubstr;
  EXPECT_THAT(verdict_on_ports(R"("ports": ["8080:80"])"), HasSubstr("static = 8080\n      to     = 80\n"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["127.0.0.1:53:5353/udp"])"), HasSubstr("static = 53\n      to     = 5353"));
  EXPECT_THAT(verdict_on_ports(R"("ports": [81])"), HasSubstr("{\n      to = 81\n"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["htpp"])"), HasSubstr("Did you mean \"http\"?"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["database"])"), HasSubstr("port \"database\" {"));
}

TEST(PortLabels, RefusesOnlyWhatCannotStart) {
  using testing::StartsWith;
  EXPECT_EQ(verdict_on_ports(R"("ports": ["http", "${meta.port}"])"), "");
  EXPECT_THAT(verdict_on_ports(R"("ports": ["x"])", "host"), StartsWith("refused"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["x"], "network_mode": "bridge")", "bridge"), StartsWith("refused"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["x"])", "bridge"), StartsWith("warned"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["x"], "network_mode": "host")"), StartsWith("warned"));
  EXPECT_THAT(verdict_on_ports(R"("ports": ["x"])", "", 0), StartsWith("warned"));
}

}  // namespace
}  // namespace steppe::model
