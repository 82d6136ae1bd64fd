#include "agent/main/completion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace steppe::agent {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(Complete, CommandsAndSubcommands) {
  EXPECT_THAT(complete("steppe ag").words, ElementsAre("agent", "agent-info"));
  EXPECT_THAT(complete("steppe ").words, testing::IsSupersetOf({"agent", "alloc", "job", "run", "status"}));
  EXPECT_THAT(complete("nomad job re").words, ElementsAre("redeploy", "release", "restart", "revert"));
  // A group within a group is one word, once.
  EXPECT_THAT(complete("steppe job per").words, ElementsAre("periodic"));
  EXPECT_THAT(complete("steppe job periodic ").words, ElementsAre("force"));
  EXPECT_THAT(complete("steppe -").words, ElementsAre("-help", "-version"));
  EXPECT_THAT(complete("steppe nothing ").words, IsEmpty());
}

TEST(Complete, Flags) {
  EXPECT_THAT(complete("steppe job run -det").words, ElementsAre("-detach"));
  EXPECT_THAT(complete("steppe run -var").words, ElementsAre("-var", "-var-file"));
  EXPECT_THAT(complete("steppe job run -").words, testing::IsSupersetOf({"-address", "-check-index", "-namespace"}));
  EXPECT_THAT(complete("steppe agent -d").words, ElementsAre("-data-dir", "-dc", "-dev"));
  EXPECT_THAT(complete("steppe agent ").words, IsEmpty());
  // Their values are the shell's: file names.
  EXPECT_THAT(complete("steppe job run -var-file ").words, IsEmpty());
  EXPECT_THAT(complete("steppe agent -config ").words, IsEmpty());
  EXPECT_EQ(complete("steppe job status -namespace ").ids, "");
}

TEST(Complete, Ids) {
  struct Case {
    const char* line;
    const char* ids;
    const char* prefix;
  };
  for (const auto& [line, ids, prefix] :
       {Case{"steppe job status ", "jobs", ""}, Case{"steppe job stop -purge -namespace dev we", "jobs", "we"},
        Case{"steppe stop web", "jobs", "web"}, Case{"steppe alloc logs -f 3f", "allocs", "3f"},
        Case{"steppe node drain -enable ", "nodes", ""}, Case{"steppe status ", "all", ""},
                                          // The second argument is something else, and a file has no id.
        Case{"steppe alloc logs 3f8a ", "", ""}, Case{"steppe job run we", "", "we"}}) {
    const Completion found = complete(line);
    EXPECT_EQ(found.ids, ids) << line;
    EXPECT_EQ(found.prefix, prefix) << line;
  }
}

TEST(Complete, TheLineEndsAtTheCursor) {
  EXPECT_EQ(line_to_complete({{"COMP_LINE", "steppe job run x"}, {"COMP_POINT", "10"}}), "steppe job");
  EXPECT_EQ(line_to_complete({{"COMP_LINE", "steppe job"}}), "steppe job");
  EXPECT_EQ(line_to_complete({{"COMP_LINE", "steppe job"}, {"COMP_POINT", "99"}}), "steppe job");
  EXPECT_EQ(line_to_complete({{"COMP_LINE", "steppe job"}, {"COMP_POINT", "x"}}), "steppe job");
}

}  // namespace
}  // namespace steppe::agent
