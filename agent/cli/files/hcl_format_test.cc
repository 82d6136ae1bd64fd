#include "agent/cli/files/hcl_format.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

std::string format(std::string text) { return format_hcl({"t.hcl", std::move(text)}); }

TEST(HclFormat, laysOutBlocksAttributesAndComments) {
  const std::string out = format(R"(# a job
job   "x"{
type="batch" # what it is
  priority  =  50   // 1 to 100
      meta{ a=1 }

group "g" {
count = -1
  list=[ 1,2 , foo( 3 ),
  a.b [0] ]
  text = "a ${ b  } c"
  other = /* kept */ !x&&2-1 > -2
}
}
)");
  EXPECT_EQ(out, R"(# a job
job "x" {
  type     = "batch" # what it is
  priority = 50      // 1 to 100
  meta { a = 1 }

  group "g" {
    count = -1
    list = [1, 2, foo(3),
    a.b[0]]
    text  = "a ${b} c"
    other = /* kept */ !x && 2 - 1 > -2
  }
}
)");
  EXPECT_EQ(format(out), out);
}

TEST(HclFormat, leavesHeredocsAsTheyAre) {
  const std::string text = "template {\n  data = <<-EOT\n      a  =  {{ b }}\n    EOT\n  x    = 1\n}\n";
  EXPECT_EQ(format(text), text);
}

TEST(HclFormat, takesAnyWhiteSpace) {
  EXPECT_EQ(format(""), "");
  EXPECT_EQ(format("  \n\t\n"), "\n\n");
  EXPECT_EQ(format("a=1"), "a = 1");
  EXPECT_EQ(format("a = {}\nb = [for x in[1]:x if x!=2]\n"), "a = {}\nb = [for x in [1] : x if x != 2]\n");
}

}  // namespace
}  // namespace steppe::cli
