#include "agent/cli/secure/renamings.h"

#include <gmock/gmock.h>

namespace steppe::cli::renamings_test {

using testing::HasSubstr;

// Returns the changes in their order, or the error.
std::string planned(const std::string& file) {
  schema::ClusterMemberListReply members;
  for (const std::string name : {"a", "b"}) {
    schema::ClusterMember& member = *members.add_members();
    member.set_id("id-" + name);
    member.set_name(name);
    member.set_serial_number("SN-" + name);
    member.add_macs("02:00:00:00:00:0" + name);
  }

  const std::vector<NamedDevice> devices = *read_name_list(file);
  const Result<Renamings> plan = plan_renamings(devices, members);
  if (!plan.ok()) return plan.error().message();

  std::string text;
  for (const auto& [member, name] : plan->changes) text += member->name() + ">" + name + " ";
  for (const NamedDevice* device : plan->unknown) text += "?" + device->name;
  return text;
}

TEST(Renamings, ANameIsGivenOnlyOnceItIsFree) {
  EXPECT_EQ(planned("sn-a,b\n02-00-00-00-00-0B,c\nSN-z,z\n"), "b>c a>b ?z");
  EXPECT_THAT(planned("SN-a,b\n"), HasSubstr("line 1: another member has the name b"));
  EXPECT_THAT(planned("SN-a,b\nSN-b,a\n"), HasSubstr("rename that one first"));
}

TEST(Renamings, AFileCanBeAppliedTwice) { EXPECT_EQ(planned("SN-a,a\nformer,b\n"), ""); }

TEST(Renamings, AnAmbiguousRowChangesNothing) {
  EXPECT_THAT(planned("serial,mac,name\nSN-a,02:00:00:00:00:0b,x\n"), HasSubstr("line 2 fits both a and b"));
  EXPECT_THAT(planned("SN-a,x\na,y\n"), HasSubstr("lines 1 and 2 both name a"));
}

}  // namespace steppe::cli::renamings_test
