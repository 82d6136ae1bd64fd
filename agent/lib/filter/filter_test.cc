#include "agent/lib/filter/filter.h"

#include <gtest/gtest.h>

#include <format>
#include <string>
#include <vector>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "init/base/rng.h"

namespace steppe::filter {
namespace {

schema::Job web() {
  schema::Job job;
  job.set_id("web");
  job.set_name("web");
  job.set_type("service");
  job.set_priority(70);
  job.set_stop(false);
  job.add_datacenters("dc1");
  job.add_datacenters("dc2");
  (*job.mutable_meta())["team"] = "infra";
  (*job.mutable_meta())["a b"] = "c/d";
  job.set_version(3);
  for (const char* name : {"front", "back"}) {
    schema::TaskGroup& group = *job.add_task_groups();
    group.set_name(name);
    group.set_count(name == std::string("front") ? 2 : 0);
    schema::Task& task = *group.add_tasks();
    task.set_name(std::string(name) + "-main");
    task.set_driver("raw_exec");
    (*task.mutable_config())["command"].set_text("/bin/sh");
    (*task.mutable_config())["args"].mutable_list()->add_items()->set_text("-c");
  }
  return job;
}

std::string answer(std::string_view text, const google::protobuf::Message& message) {
  Result<Filter> filter = Filter::make(text, *message.GetDescriptor());
  if (!filter.ok()) return "refused: " + std::string(filter.error().message());
  const Result<bool> found = filter->matches(message);
  if (!found.ok()) return "failed: " + std::string(found.error().message());
  return *found ? "yes" : "no";
}

TEST(Filter, comparesWhatJsonShows) {
  const schema::Job job = web();
  const std::vector<std::string> yes = {
      R"(ID == "web")",
      R"(ID == web)",
      R"(ID != "api")",
      R"(Priority == 70 and Version == 3)",
      R"(Stop == false)",
      R"(not Stop == true)",
      R"(not not Stop == false)",
      R"(ID == "api" or Type == "service")",
      R"(ID == "api" or Type == "service" and Priority == 70)",
      R"((ID == "api" or Type == "service") and Priority == 70)",
      R"( ( ID=="web" ) )",
      R"("dc1" in Datacenters)",
      R"("dc3" not in Datacenters)",
      R"(Datacenters contains "dc2")",
      R"(Datacenters not contains "dc3")",
      R"(ID contains "e")",
      R"(ID matches "^w.b$")",
      R"(ID not matches "^x")",
      R"(Meta.team == "infra")",
      R"(Meta["team"] == "infra")",
      R"(Meta["a b"] == "c/d")",
      R"("/Meta/a b" == "c/d")",
      R"("team" in Meta)",
      R"(Meta contains "team")",
      R"(Constraints is empty)",
      R"(Meta is not empty)",
      R"(Periodic is nil)",
      R"(Meta is not nil)",
      R"(TaskGroups.0.Name == "front")",
      R"(TaskGroups.0.Tasks.0.Config.command == "/bin/sh")",
      R"("-c" in TaskGroups.0.Tasks.0.Config.args)",
      R"(any TaskGroups as g { g.Name == "back" })",
      R"(any TaskGroups as i, g { i == 1 and g.Name == "back" })",
      R"(all TaskGroups as _, g { g.Tasks is not empty })",
      R"(any TaskGroups as g { any g.Tasks as t { t.Driver == raw_exec and t.Name contains "front" } })",
      R"(any Meta as k { k == "team" })",
      R"(any Meta as k, v { v == "infra" })",
      R"(any Meta as _, v { v == "infra" } and ID == web)",
      "ID == `web`",
      R"(Name == "w\\eb" or Name == "web")",
  };
  for (const std::string& text : yes) {
    EXPECT_EQ(answer(text, job), "yes") << text;
    EXPECT_EQ(answer("not (" + text + ")", job), "no") << text;
  }
}

// Nothing that is missing makes a filter fail in the middle of a list.
TEST(Filter, whatIsNotThereIsEqualToNothing) {
  schema::Allocation alloc;
  alloc.set_client_status("running");
  const std::vector<std::string> no = {
      R"(DeploymentStatus.Healthy == true)",
      R"(DeploymentStatus.Healthy == false)",
      R"(TaskStates.web.State == "dead")",
      R"(TaskStates["web"].Failed == false)",
      R"(Job.Meta.team == "x")",
      R"("x" in Job.Datacenters)",
      R"(Job.TaskGroups.4.Name matches ".*")",
      R"(any Job.TaskGroups as g { g.Name == "x" })",
  };
  for (const std::string& text : no) EXPECT_EQ(answer(text, alloc), "no") << text;
  EXPECT_EQ(answer(R"(DeploymentStatus.Healthy != true and Job.Meta.team != "x" and Job is nil)", alloc), "yes");
  EXPECT_EQ(answer(R"(all Job.TaskGroups as g { g.Name == "x" })", alloc), "yes");
  // By value in Nomad: an object of zeros, never null.
  EXPECT_EQ(answer(R"(DesiredTransition is nil)", alloc), "refused: DesiredTransition: an object is never nil here");
}

TEST(Filter, timesAreTexts) {
  schema::Evaluation eval;
  eval.set_wait_until(1'700'000'000'000'000'000);
  EXPECT_EQ(answer(R"(WaitUntil matches "^2023-11-14T")", eval), "yes");
}

// A filter must not be a way to guess what the API hides.
TEST(Filter, secretsReadAsEmpty) {
  schema::Node node;
  node.set_secret_id("4c1d2b1e-0000-0000-0000-000000000000");
  EXPECT_EQ(answer(R"(SecretID matches "^4")", node), "no");
  EXPECT_EQ(answer(R"(SecretID is empty)", node), "yes");
}

TEST(Filter, mistakesAreNamed) {
  const schema::Job job = web();
  EXPECT_EQ(
      answer("Nosuch == 1", job),
      "refused: error finding value in datum: /Nosuch at part 0: couldn't find key: struct field with name \"Nosuch\"");
  EXPECT_EQ(answer("Priority == high", job), "refused: Priority: \"high\" is not a whole number");
  EXPECT_EQ(answer("Stop == perhaps", job), "refused: Stop: \"perhaps\" is not true or false");
  EXPECT_EQ(answer("TaskGroups == 1", job), "refused: TaskGroups: a list is not compared as a whole");
  EXPECT_EQ(answer("Priority is empty", job), "refused: Priority: a whole number is never empty");
  EXPECT_EQ(answer("ID.x == 1", job), "refused: ID.x: there is nothing below a text");
  EXPECT_EQ(answer("any ID as x { x == 1 }", job), "refused: ID: is not a list or a map");
  EXPECT_EQ(answer("ID matches \"(\"", job), "refused: failed to compile regular expression \"(\": missing ): (");
  EXPECT_EQ(
      answer("nonsense here", job),
      "refused: column 10: expected ==, !=, \"contains\", \"matches\", \"is empty\" or \"is nil\" (the words also "
      "with \"not\"), found \"here\"");
  EXPECT_EQ(answer("ID == \"web", job), "refused: column 7: the quote has no end, found \"\"web\"");
  EXPECT_EQ(answer("ID == web and", job), "refused: column 14: expected a name, found the end");
  EXPECT_EQ(answer("(ID == web", job), "refused: column 11: expected \")\", found the end");
  EXPECT_EQ(answer("", job), "refused: column 1: expected a name, found the end");
  EXPECT_TRUE(answer(std::string(40, '(') + "ID == web" + std::string(40, ')'), job).contains("more than 32 levels"));
  EXPECT_TRUE(answer("ID == " + std::string(9000, 'x'), job).contains("more than the 8192"));
}

// `any` inside `any` over the same long list: refused in the end, not a minute later.
TEST(Filter, comparisonsHaveALimit) {
  schema::Job job;
  for (int i = 0; i < 130; ++i) job.add_datacenters(std::format("dc{}", i));
  const std::string text = "any Datacenters as a { any Datacenters as b { any Datacenters as c { c == x } } }";
  EXPECT_TRUE(answer(text, job).starts_with("failed: the filter made more than 2000000 comparisons"))
      << answer(text, job);
}

TEST(Filter, knowsWhichFieldsItUses) {
  const auto filter =
      Filter::make(R"(not (ID == x or any TaskGroups as g { g.Name == y }))", *schema::Job::descriptor());
  ASSERT_TRUE(filter.ok());
  EXPECT_TRUE(filter->uses("ID"));
  EXPECT_TRUE(filter->uses("TaskGroups"));
  EXPECT_FALSE(filter->uses("Name"));
}

// A random expression and what it comes to, computed beside it.
class Maker {
 public:
  explicit Maker(uint64_t seed) : rng_(seed) {}

  struct Made {
    std::string text;
    bool holds;
    int strength;  // 0 `or`, 1 `and`, 2 all others
  };

  Made make(int depth) {
    const uint64_t pick = depth == 0 ? 3 : rng_.below(4);
    if (pick == 3) {
      const bool equal = rng_.below(2) == 0;
      const uint64_t value = rng_.below(2) == 0 ? 70 : rng_.below(100);
      return {std::format("Priority {} {}", equal ? "==" : "!=", value), (value == 70) == equal, 2};
    }
    if (pick == 2) {
      const Made inner = make(depth - 1);
      return {"not " + wrapped(inner, 2), !inner.holds, 2};
    }
    const Made left = make(depth - 1);
    const Made right = make(depth - 1);
    if (pick == 1) return {wrapped(left, 1) + " and " + wrapped(right, 1), left.holds && right.holds, 1};
    return {wrapped(left, 0) + " or " + wrapped(right, 0), left.holds || right.holds, 0};
  }

 private:
  std::string wrapped(const Made& made, int needed) {
    const bool must = made.strength < needed;
    return must || rng_.below(4) == 0 ? "( " + made.text + ")" : made.text;
  }

  SeededRng rng_;
};

TEST(Filter, randomExpressionsComeToWhatTheyShould) {
  const schema::Job job = web();
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    const Maker::Made made = Maker(seed).make(5);
    ASSERT_EQ(answer(made.text, job), made.holds ? "yes" : "no") << "seed " << seed << ": " << made.text;
  }
}

}  // namespace
}  // namespace steppe::filter
