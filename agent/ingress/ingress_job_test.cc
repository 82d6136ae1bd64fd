#include "agent/ingress/ingress_job.h"

#include <gmock/gmock.h>

#include "agent/jobspec/parse.h"
#include "agent/schema/job.pb.h"

namespace steppe::ingress {
namespace {

std::string with_edit(std::string text, std::string_view from, std::string_view to) {
  return text.replace(text.find(from), from.size(), to);
}

TEST(ShippedJob, IsKnownWhateverItsSettingsAre) {
  const std::string text = job_text({.email = "a@b.org", .node = "s1", .floating_address = "192.0.2.9"}).value();
  EXPECT_TRUE(is_shipped_text(text, {}));
  EXPECT_TRUE(is_shipped_text(with_edit(text, "a@b.org", "c@d.org"), {}));

  EXPECT_FALSE(is_shipped_text(with_edit(text, "memory = 256", "memory = 512"), {}));
  EXPECT_FALSE(is_shipped_text(with_edit(text, "priority  = 80", "priority  = 90"), {}));
  EXPECT_FALSE(is_shipped_text(with_edit(text, "  meta {\n", "  meta {\n    owner = \"me\"\n"), {}));
  EXPECT_FALSE(is_shipped_text("", {}));
}

TEST(ShippedJob, OfAnotherReleaseIsKnownByItsOwnChecksum) {
  EXPECT_TRUE(is_shipped_text("job {\n  meta {\n    image = \"x\"\n    file_checksum  = \"d28cc305\"\n  }\n}\n", {}));
}

TEST(ShippedJob, MovesByItselfOnlyWithAFloatingAddress) {
  const auto failover_with = [](const JobSettings& settings) {
    const schema::Job job = jobspec::parse("ingress", job_text(settings).value(), {}).value();
    return std::string(job_settings::kFailover.of(job, job.task_groups(0)).word);
  };
  EXPECT_EQ(failover_with({.all_addresses = "on"}), "manual");
  EXPECT_EQ(failover_with({.floating_address = "2001:db8::9"}), "overlap");
  EXPECT_THAT(job_text({.floating_address = "router"}).error().message(), testing::HasSubstr("is no IP address"));
}

}  // namespace
}  // namespace steppe::ingress
