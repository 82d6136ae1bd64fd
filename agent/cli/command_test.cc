// Commands against an agent that is a table of answers.
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <format>
#include <functional>
#include <map>

#include "agent/cli/core/command.h"
#include "agent/http/server.h"
#include "agent/schema/codec.h"
#include "agent/schema/value.pb.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::cli {
namespace {

class CommandTest : public testing::Test {
 protected:
  CommandTest() : loop_(io::EpollLoop::create(1).value()), network_(io::make_posix_network(*loop_)), said_(std::tmpfile()), stdin_(dup(STDIN_FILENO)) {}
  ~CommandTest() override {
    dup2(stdin_, STDIN_FILENO);
    close(stdin_);
    std::fclose(said_);
  }

  // What the command reads on its standard input.
  void type(std::string_view text) {
    int ends[2];
    ASSERT_EQ(pipe(ends), 0);
    ASSERT_EQ(write(ends[1], text.data(), text.size()), static_cast<ssize_t>(text.size()));
    close(ends[1]);
    dup2(ends[0], STDIN_FILENO);
    close(ends[0]);
  }

  // Runs `steppe WORDS...`; its exit code. `host` is the name by which it asks for the agent.
  int run(std::vector<std::string> words, std::string host = "127.0.0.1") {
    io::start_root(*loop_, drive(std::move(words), std::move(host)), [this] { loop_->stop(); });
    loop_->run();
    return code_;
  }

  std::string said() {
    std::string text(static_cast<size_t>(std::ftell(said_)), '\0');
    std::rewind(said_);
    text.resize(std::fread(text.data(), 1, text.size(), said_));
    std::fseek(said_, 0, SEEK_END);
    return text;
  }

  std::map<std::string, std::string> answers_;  // "GET /v1/jobs" -> JSON
  std::function<std::string(const http::Request&)> log_;
  std::vector<std::string> asked_, bodies_;
  std::string next_token_;

 private:
  io::Task<void> answer(http::Request& request, http::ResponseWriter& writer) {
    asked_.push_back(request.method + " " + request.path);
    bodies_.push_back(request.body);
    const auto found = answers_.find(asked_.back());
    http::Response response = found == answers_.end() ? http::Response::text(404, "not found") : http::Response::json(found->second);
    if (log_ && (request.path.contains("/logs") || request.path.contains("/readat/"))) response = http::Response::text(200, log_(request));
    if (!next_token_.empty()) response.headers.emplace_back("X-Nomad-NextToken", next_token_);
    static_cast<void>(co_await writer.send(std::move(response)));
  }

  io::Task<void> drive(std::vector<std::string> words, std::string host) {
    http::Server server(*loop_, io::system_rng(), {}, {}, [this](http::Request& request, http::ResponseWriter& writer) { return answer(request, writer); });
    auto listener = network_->listen(io::Address::parse("127.0.0.1:0").value()).value();
    Ui ui(said_, said_, false);
    Context context(*loop_, *network_, io::system_rng(), ui, {{"NOMAD_ADDR", std::format("http://{}:{}", host, listener->local().port)}});
    server.serve(std::move(listener));
    code_ = co_await run_command(context, "steppe", std::move(words));
    co_await server.stop();
  }

  std::unique_ptr<io::EpollLoop> loop_;
  std::unique_ptr<io::Network> network_;
  std::FILE* said_;
  const int stdin_;
  int code_ = -1;
};

// Without moments: "2026-12-23T05:30:21Z" is "T".
std::string timeless(std::string text) {
  constexpr std::string_view kShape = "0000-00-00T00:00:00Z";
  const auto alike = [](char c, char shape) { return shape == '0' ? c >= '0' && c <= '9' : c == shape; };
  for (size_t at = 0; at + kShape.size() <= text.size(); ++at) {
    if (std::ranges::equal(std::string_view(text).substr(at, kShape.size()), kShape, alike)) text.replace(at, kShape.size(), "T");
  }
  return text;
}

constexpr const char* kJobs = R"([{"ID":"web-prod","Namespace":"default","Status":"running"}])";

TEST_F(CommandTest, StopsAnotherJobThanTheNamedOneOnlyWhenTold) {
  const std::string stop = "DELETE /v1/job/web-prod";
  const auto stopped = [&] { return std::ranges::count(asked_, stop); };
  answers_ = {{"GET /v1/jobs", kJobs}, {stop, R"({"EvalID":""})"}};
  type("");
  EXPECT_EQ(run({"job", "stop", "-purge", "web"}), 1);
  type("n\n");
  EXPECT_EQ(run({"job", "stop", "-purge", "web"}), 0);
  type("yes\n");
  EXPECT_EQ(run({"job", "stop", "-purge", "web"}), 0);
  EXPECT_EQ(stopped(), 0);
  EXPECT_NE(said().find("Are you sure you want to stop job \"web-prod\"? [y/N]"), std::string::npos);
  type("y\nn\n");
  EXPECT_EQ(run({"job", "stop", "-purge", "web", "web"}), 0);
  EXPECT_EQ(stopped(), 1);
  type("");
  EXPECT_EQ(run({"job", "stop", "-yes", "web"}), 0);
  EXPECT_EQ(run({"job", "stop", "web-prod"}), 0);
  EXPECT_EQ(stopped(), 3);
}

TEST_F(CommandTest, ChecksAllNamesAndOptionsBeforeItActs) {
  const std::string node = "11111111-2222-3333-4444-555555555555";
  answers_ = {{"GET /v1/jobs", R"([{"ID":"web"},{"ID":"shop"}])"},
              {"DELETE /v1/job/web", "{}"},
              {"GET /v1/volume/csi/a", "{}"},
              {"GET /v1/nodes", R"([{"ID":")" + node + R"("}])"},
              {"GET /v1/client/containers/volumes", R"({"Volumes":[{"Name":"a","Namespace":"default"}]})"}};
  const auto deletions = [&] {
    return std::ranges::count_if(asked_, [](const std::string& call) { return call.starts_with("DELETE"); });
  };

  const std::vector<std::pair<std::vector<std::string>, std::string>> refused{
      {{"job", "stop", "web", "typo"}, "No job was stopped"},
      {{"job", "stop", "web", "-prge"}, "not defined: -prge"},
      {{"job", "stop", "web", "-namespace"}, "needs an argument: -namespace"},
      {{"system", "gc", "web"}, "takes no arguments"},
      {{"volume", "delete", "a", "typo"}, "\"typo\"; none was deleted"},
      {{"container", "volume", "remove", "a", "typo", "-node-id", node}, "none was removed: volume \"typo\""}};
  for (const auto& [words, error] : refused) {
    EXPECT_EQ(run(words), 1) << error;
    EXPECT_TRUE(said().contains(error)) << said();
  }
  EXPECT_EQ(run({"job", "stop", "web", "-help"}), 0);
  EXPECT_EQ(deletions(), 0);

  EXPECT_EQ(run({"job", "stop", "web", "-namespace", "shop"}), 0);
  EXPECT_EQ(deletions(), 1);
}

TEST_F(CommandTest, FindsTheAgentByItsName) {
  answers_ = {{"GET /v1/jobs", "[]"}};
  EXPECT_EQ(run({"job", "status"}, "no..name"), 1);
  EXPECT_NE(said().find("resolve no..name: "), std::string::npos);
  EXPECT_EQ(run({"version"}, "no..name"), 0);
  EXPECT_EQ(run({"job", "status"}, "LocalHost"), 0);
}

TEST_F(CommandTest, FollowsALogFromItsLastLinesWithoutAGap) {
  constexpr const char* kId = "12345678-1234-1234-1234-123456789012";
  answers_ = {{"GET /v1/allocations", std::format(R"([{{"ID":"{}"}}])", kId)}, {std::format("GET /v1/allocation/{}", kId), R"({"TaskGroup":"g","Job":{"TaskGroups":[{"Name":"g","Tasks":[{"Name":"t"}]}]}})"}};
  std::string log = "1\n2\n3\n";
  int line = 3;
  // The task writes a line between any two requests.
  log_ = [&](const http::Request& request) {
    const size_t offset = static_cast<size_t>(std::stoul(request.query.value("offset")));
    std::string text = request.query.value("origin") == "end" ? log.substr(log.size() - std::min(offset, log.size())) : log.substr(offset);
    log += std::format("{}\n", ++line);
    return text;
  };
  EXPECT_EQ(run({"alloc", "logs", "-f", "-tail", "-n", "2", kId}), 0);
  EXPECT_EQ(said(), "3\n4\n");
}

TEST_F(CommandTest, FollowsTheMachinesLogUntilTheAgentIsGone) {
  std::vector<std::string> looks{"", R"({"Lines":["2","3","4"]})", R"({"Lines":["1","2","3"]})"};
  log_ = [&](const http::Request&) {
    std::string look = looks.back();
    looks.pop_back();
    return look;
  };
  EXPECT_EQ(run({"machine", "logs", "-f", "-n", "2"}), 1);
  EXPECT_TRUE(said().starts_with("2\n3\n4\nError querying the machine: ")) << said();
}

TEST_F(CommandTest, ShowsTheAgentsStatsInGroups) {
  answers_ = {{"GET /v1/agent/self", R"({"config":{"Region":"global"},"stats":{"raft":{"pending":"0","applied_index":"12"},"nomad":{"server":"true","known":3}}})"}};
  EXPECT_EQ(run({"agent-info"}), 0);
  EXPECT_EQ(said(), "nomad\n  known = 3\n  server = true\nraft\n  applied_index = 12\n  pending = 0\n");
  EXPECT_EQ(run({"agent-info", "-json"}), 0);
  EXPECT_NE(said().find("\"Region\": \"global\""), std::string::npos);
}

TEST_F(CommandTest, ADeploymentThatSucceedsCountsMoreThanAPlacementThatFailed) {
  const auto eval = [](std::string_view metric, std::string_view deployment) {
    return std::format(R"({{"ID":"e1","Status":"complete","DeploymentID":"{}","FailedTGAllocs":{{"web":{}}}}})", deployment, metric);
  };
  constexpr std::string_view kFull = R"({"NodesExhausted":1})", kNowhere = R"({"NodesFiltered":1})";
  answers_ = {{"GET /v1/jobs", kJobs}, {"PUT /v1/job/web-prod/evaluate", R"({"EvalID":"e1"})"}, {"GET /v1/evaluation/e1/allocations", "[]"},
              {"GET /v1/deployment/d1", R"({"ID":"d1","Status":"successful"})"}};
  const auto follow = [&](std::string_view metric, std::string_view deployment) {
    answers_["GET /v1/evaluation/e1"] = eval(metric, deployment);
    return run({"job", "eval", "web-prod"});
  };
  EXPECT_EQ(follow(kFull, "d1"), 0);
  EXPECT_EQ(follow(kFull, ""), 2);
  EXPECT_EQ(follow(kNowhere, "d1"), 2) << "no room will do";
  answers_["GET /v1/deployment/d1"] = R"({"ID":"d1","Status":"running","TaskGroups":{"web":{"DesiredTotal":1,"ProgressDeadline":1}}})";
  EXPECT_EQ(follow(kFull, "d1"), 2) << "the servers would never end it";
}

TEST_F(CommandTest, JobsAsJsonHaveNomadsShapes) {
  const std::string job = "GET /v1/job/web-prod";
  answers_ = {{"GET /v1/jobs", kJobs}, {job, R"({"ID":"web-prod","Version":2})"}, {job + "/versions", R"({"Versions":[{"ID":"web-prod","Version":2},{"ID":"web-prod","Version":1}]})"},
              {job + "/summary", R"({"JobID":"web-prod"})"}, {job + "/allocations", R"([{"ID":"a1"}])"}, {job + "/evaluations", R"([{"ID":"e1"}])"}, {job + "/deployment", R"({"ID":"d2"})"}};
  // What is printed, or inside that the value at the keys and places of `path`, as text.
  const auto printed = [&](std::vector<std::string> words, std::vector<std::string> path) {
    const size_t before = said().size();
    EXPECT_EQ(run(std::move(words)), 0);
    schema::Value value;
    EXPECT_TRUE(schema::read_json(said().substr(before), &value).ok()) << said().substr(before);
    for (const std::string& step : path) {
      schema::Value next = value.has_list() ? value.list().items(std::stoi(step)) : value.object().fields().at(step);
      value = std::move(next);
    }
    return schema::write_json(value);
  };
  for (const auto& words : {std::vector<std::string>{"job", "status", "-json"}, {"job", "status", "-json", "web"}}) {
    EXPECT_EQ(printed(words, {"0", "Summary", "JobID"}), "\"web-prod\"");
    EXPECT_EQ(printed(words, {"0", "Allocations", "0", "ID"}), "\"a1\"");
    EXPECT_EQ(printed(words, {"0", "LatestDeployment", "ID"}), "\"d2\"");
    EXPECT_EQ(printed(words, {"0", "Evaluations", "0", "ID"}), "\"e1\"");
  }
  EXPECT_EQ(printed({"job", "deployments", "-json", "-latest", "web"}, {"ID"}), "\"d2\"");
  EXPECT_EQ(printed({"job", "inspect", "web"}, {"Job", "Version"}), "2");
  EXPECT_EQ(printed({"job", "inspect", "-json", "web"}, {"Version"}), "2");
  EXPECT_EQ(printed({"job", "history", "-json", "web"}, {"1", "Version"}), "1");
  EXPECT_EQ(printed({"job", "history", "-json", "-version", "1", "web"}, {"Version"}), "1");
  EXPECT_EQ(run({"job", "history", "-json", "-version", "7", "web"}), 1);
  answers_["GET /v1/jobs"] = "[]";
  EXPECT_EQ(printed({"job", "status", "-json"}, {}), "[]");
}

TEST_F(CommandTest, EntersTheGroupThatIsAskedFor) {
  const auto alloc = [](const char* id, const char* group, int index) { return std::format(R"({{"ID":"{}","TaskGroup":"{}","ClientStatus":"running","CreateIndex":{}}})", id, group, index); };
  answers_ = {{"GET /v1/jobs", kJobs}, {"GET /v1/job/web-prod/allocations", "[" + alloc("aaaaaaaa", "api", 1) + "," + alloc("bbbbbbbb", "db", 2) + "]"}};
  EXPECT_EQ(run({"alloc", "exec", "-job", "-group", "api", "web-prod", "true"}), 1);
  EXPECT_EQ(asked_.back(), "GET /v1/allocation/aaaaaaaa");
}

TEST_F(CommandTest, TellsHowAnEvaluationAndItsDeploymentEnd) {
  constexpr const char* kEval = "467a8991-e855-1346-c30f-7c8bb661e338";
  answers_ = {{"GET /v1/jobs", kJobs},
              {"PUT /v1/job/web-prod/evaluate", std::format(R"({{"EvalID":"{}"}})", kEval)},
              {std::format("GET /v1/evaluation/{}", kEval), std::format(R"({{"ID":"{}","JobID":"web-prod","Status":"complete","DeploymentID":"e02e14cb-1","CreateIndex":7}})", kEval)},
              {std::format("GET /v1/evaluation/{}/allocations", kEval),
               R"([{"ID":"2809df1d-1","NodeID":"a4db69be-1","TaskGroup":"g","DesiredStatus":"run","ClientStatus":"pending","CreateIndex":8},
                   {"ID":"5fda9fcd-1","NodeID":"a4db69be-1","TaskGroup":"g","DesiredStatus":"run","ClientStatus":"running","CreateIndex":5},
                   {"ID":"ca6a527e-1","NodeID":"a4db69be-1","TaskGroup":"g","DesiredStatus":"stop","ClientStatus":"running","CreateIndex":9}])"},
              {"GET /v1/deployment/e02e14cb-1", R"({"ID":"e02e14cb-1","JobID":"web-prod","JobVersion":3,"Status":"successful","StatusDescription":"Deployment completed successfully",
                                                    "TaskGroups":{"g":{"DesiredTotal":2,"PlacedAllocs":2,"HealthyAllocs":2}}})"}};
  EXPECT_EQ(run({"job", "eval", "web"}), 0);
  EXPECT_EQ(timeless(said()), R"(==> T: Monitoring evaluation "467a8991"
    T: Evaluation triggered by job "web-prod"
    T: Evaluation within deployment: "e02e14cb"
    T: Allocation "2809df1d" created: node "a4db69be", group "g"
    T: Allocation "5fda9fcd" modified: node "a4db69be", group "g"
    T: Evaluation status changed: "pending" -> "complete"
==> T: Evaluation "467a8991" finished with status "complete"
==> T: Monitoring deployment "e02e14cb"
    
T
ID          = e02e14cb
Job ID      = web-prod
Job Version = 3
Status      = successful
Description = Deployment completed successfully

Deployed
Task Group  Desired  Placed  Healthy  Unhealthy
g           2        2       2        0
)");
}

TEST_F(CommandTest, ShowsWhatAnEvaluationDecided) {
  constexpr const char* kEval = "1602b9dc-e855-1346-c30f-7c8bb661e338";
  answers_ = {{"GET /v1/evaluations", std::format(R"([{{"ID":"{}"}}])", kEval)}, {std::format("GET /v1/evaluation/{}/allocations", kEval), "[]"},
              {std::format("GET /v1/evaluation/{}", kEval),
               std::format(R"({{"ID":"{}","JobID":"c","Namespace":"default","Type":"service","TriggeredBy":"job-register","Priority":50,"Status":"complete","BlockedEval":"821df57a-1",
                               "RelatedEvals":[{{"ID":"821df57a-1","Priority":50,"TriggeredBy":"queued-allocs","Status":"blocked","StatusDescription":"waits"}}],
                               "PlanAnnotations":{{"DesiredTGUpdates":{{"g":{{"Place":1,"Canary":2}}}}}},"FailedTGAllocs":{{"g":{{"NodesEvaluated":1,"ConstraintFiltered":{{"x":1}}}}}}}})", kEval)}};
  EXPECT_EQ(run({"eval", "status", "1602b9dc"}), 0);
  const std::string text = said();
  EXPECT_EQ(text.substr(text.find("Job ID")), R"(Job ID             = c
Namespace          = default
Priority           = 50
Placement Failures = true
Previous Eval      = <none>
Next Eval          = <none>
Blocked Eval       = 821df57a

Related Evaluations
ID        Priority  Triggered By   Node ID  Status   Description
821df57a  50        queued-allocs  <none>   blocked  waits

Plan Annotations
Task Group  Ignore  Place  Stop  InPlace  Destructive  Canary
g           0       1      0     0        0            2

Failed Placements
Task Group "g" (failed to place 1 allocation):
  * Constraint "x": 1 nodes excluded by filter

Evaluation "821df57a" waiting for additional capacity to place remainder
)");
}

TEST_F(CommandTest, ShowsANodeOfAServerThatSaysMoreThanWeKnow) {
  constexpr const char* kNode = "a4db69be-c5c1-3891-cb1c-98ae2e130453";
  answers_ = {{"GET /v1/nodes", std::format(R"([{{"ID":"{}"}}])", kNode)}, {std::format("GET /v1/node/{}/allocations", kNode), "[]"},
              {std::format("GET /v1/node/{}", kNode), std::format(R"({{"ID":"{}","Name":["?"],"Status":"ready","NodeResources":{{"Processors":{{"Topology":{{"Cores":[{{"Grade":true,"ID":0}},7]}}}}}}}})", kNode)}};
  EXPECT_EQ(run({"node", "status", "-short", "a4db"}), 0) << said();
  EXPECT_NE(said().find("Status          = ready"), std::string::npos) << said();
  EXPECT_EQ(run({"node", "status", "-t", "{{.ID}} {{.Status}}", "a4db"}), 0);
  EXPECT_TRUE(said().ends_with(std::format("\n{} ready\n", kNode))) << said();
}

TEST_F(CommandTest, SaysWhereToReadWhatACommandTakes) {
  EXPECT_EQ(run({"job", "revert", "web"}), 1);
  EXPECT_EQ(run({"stop"}), 1);
  EXPECT_EQ(said(), "This command takes two arguments: <job> <version|tag>\nFor additional help try 'steppe job revert -help'\n"
                    "This command takes at least one argument: <job>\nFor additional help try 'steppe job stop -help'\n");
  EXPECT_EQ(run({"job", "nosuch"}), 1) << "as without a subcommand";
  EXPECT_EQ(run({"nosuch"}), 127);
}

TEST_F(CommandTest, WritesVariablesFromWordsAndFiles) {
  const std::string path = testing::TempDir() + "steppe-spec.hcl";
  std::FILE* file = std::fopen(path.c_str(), "w");
  std::fputs("path = \"app/two\"\nitems {\n  port = 80\n  k = \"v\"\n}\n", file);
  std::fclose(file);
  answers_ = {{"PUT /v1/var/app/one", R"({"Path":"app/one","ModifyIndex":7,"Items":{"k":"v"}})"}, {"PUT /v1/var/app/two", R"({"Path":"app/two","ModifyIndex":8})"},
              {"GET /v1/var/app/one", R"({"Path":"app/one","Items":{"k":"v"}})"}};
  // After the write it asks who holds an old value.
  EXPECT_EQ(run({"var", "put", "-out=none", "app/one", "k=v", "gone="}), 0);
  EXPECT_EQ(bodies_.end()[-2], R"({"Namespace":"","Path":"app/one","Items":{"k":"v"}})");
  EXPECT_EQ(run({"var", "put", "-out=none", "@" + path, "k=w"}), 0);
  EXPECT_EQ(bodies_.end()[-2], R"({"Namespace":"","Path":"app/two","Items":{"k":"w","port":"80"}})");
  EXPECT_EQ(run({"var", "get", "-item", "k", "app/one"}), 0);
  EXPECT_EQ(said(), "Created variable \"app/one\" with modify index 7\nCreated variable \"app/two\" with modify index 8\nv");
  EXPECT_EQ(run({"var", "put", "app/one", "k"}), 1);
  EXPECT_EQ(run({"var", "put", "app/one"}), 1);
  EXPECT_EQ(run({"var", "get", "app/none"}), 1);
  std::remove(path.c_str());
}

TEST_F(CommandTest, ChangesANamespaceAndKeepsWhatItIsNotTold) {
  answers_ = {{"GET /v1/namespace/two", R"({"Name":"two","Description":"old","Meta":{"owner":"sre"},"ModifyIndex":9})"}, {"PUT /v1/namespace", ""},
              {"GET /v1/namespaces", R"([{"Name":"two","Description":"new"},{"Name":"default","Description":"Default shared namespace"}])"}};
  EXPECT_EQ(run({"namespace", "apply", "-description", "new", "two"}), 0);
  EXPECT_NE(bodies_.back().find("\"Description\": \"new\""), std::string::npos) << bodies_.back();
  EXPECT_NE(bodies_.back().find("\"owner\": \"sre\""), std::string::npos);
  EXPECT_EQ(run({"namespace", "list"}), 0);
  EXPECT_EQ(said(), "Successfully applied namespace \"two\"!\nName     Description\ndefault  Default shared namespace\ntwo      new\n");
}

constexpr const char* kSomeId = "12345678-1234-1234-1234-123456789012";

TEST_F(CommandTest, RevertsToAVersionByItsTag) {
  answers_ = {{"GET /v1/jobs", kJobs},
              {"GET /v1/job/web-prod/versions", R"({"Versions":[{"Version":4},{"Version":3,"VersionTag":{"Name":"good"}}]})"},
              {"PUT /v1/job/web-prod/revert", R"({"EvalID":"e"})"}};
  EXPECT_EQ(run({"job", "revert", "-detach", "web-prod", "good"}), 0);
  EXPECT_TRUE(bodies_.back().contains(R"("JobVersion":3)")) << bodies_.back();
  EXPECT_EQ(said(), "Evaluation ID: e\n");
  EXPECT_EQ(run({"job", "revert", "web-prod", "best"}), 1);
  EXPECT_TRUE(said().contains("version tag best not found"));
}

TEST_F(CommandTest, ListsWholeIdsWhenQuietAndNamesTheNextPage) {
  const std::string list = std::format(R"([{{"ID":"{}"}}])", kSomeId);
  answers_ = {{"GET /v1/nodes", list}, {"GET /v1/evaluations", list}};
  EXPECT_EQ(run({"node", "status", "-quiet"}), 0);
  EXPECT_EQ(said(), std::format("{}\n", kSomeId));
  next_token_ = "b";
  EXPECT_EQ(run({"eval", "list", "-page-token", "a", "-per-page", "1"}), 0);
  EXPECT_TRUE(said().ends_with("\nsteppe eval list -per-page 1 -page-token b\n")) << said();
  EXPECT_EQ(run({"node", "status", "-per-page=1"}), 0);
  EXPECT_TRUE(said().ends_with("\nsteppe node status -per-page=1 -page-token b\n")) << said();
}

TEST_F(CommandTest, SaysWhenAFailedAllocationIsTriedAgain) {
  const std::string alloc = std::format(R"({{"ID":"{}","TaskGroup":"g","FollowupEvalID":"e"}})", kSomeId);
  const std::string eval = R"({"ID":"e","WaitUntil":"2200-01-01T00:00:00Z"})";
  answers_ = {{"GET /v1/jobs", kJobs},
              {"GET /v1/job/web-prod", "{}"},
              {"GET /v1/job/web-prod/summary", "{}"},
              {"GET /v1/job/web-prod/deployment", "null"},
              {"GET /v1/job/web-prod/allocations", "[" + alloc + "]"},
              {"GET /v1/job/web-prod/evaluations", "[" + eval + "]"},
              {"GET /v1/allocations", "[" + alloc + "]"},
              {std::format("GET /v1/allocation/{}", kSomeId), alloc},
              {"GET /v1/evaluation/e", eval}};
  EXPECT_EQ(run({"job", "status", "web-prod"}), 0);
  EXPECT_TRUE(said().contains("Future Rescheduling Attempts\nTask Group  Eval ID  Eval Time\ng ")) << said();
  EXPECT_EQ(run({"alloc", "status", kSomeId}), 0);
  EXPECT_TRUE(said().contains("Reschedule Eligibility = ")) << said();
}

TEST_F(CommandTest, ShowsAHostsStatisticsWhenAsked) {
  const std::string node = std::format(R"({{"ID":"{}","Status":"ready"}})", kSomeId);
  answers_ = {{"GET /v1/nodes", "[" + node + "]"},
              {std::format("GET /v1/node/{}", kSomeId), node},
              {std::format("GET /v1/node/{}/allocations", kSomeId), "[]"},
              {"GET /v1/client/stats", R"({"CPU":[{"CPU":"cpu0","User":12.5}],"Memory":{"Total":1024}})"}};
  EXPECT_EQ(run({"node", "status", "-stats", kSomeId}), 0);
  EXPECT_TRUE(said().contains("CPU Stats\nCPU    = cpu0\nUser   = 12.50%\n")) << said();
  EXPECT_TRUE(said().contains("Memory Stats\nTotal     = 1.0 KiB\n")) << said();
}

TEST_F(CommandTest, ValidatesAJobWithoutAnAgent) {
  type(R"(job "j" {
    group "g" {
      task "t" { driver = "exec" }
    }
  })");
  EXPECT_EQ(run({"job", "validate", "-"}, "no..name"), 0) << said();
  EXPECT_TRUE(said().starts_with("Driver configuration not validated")) << said();
  type(R"(job "j" {
    group "g" {
      task "t" {}
    }
  })");
  EXPECT_EQ(run({"job", "validate", "-"}, "no..name"), 1);
  EXPECT_TRUE(said().contains("Missing task driver")) << said();
}

TEST_F(CommandTest, AMistakeInAJobFileBeginsALineWithItsPlace) {
  type("job \"j\" {\n  tusk {}\n}\n");
  EXPECT_EQ(run({"job", "validate", "-"}), 1);
  EXPECT_TRUE(said().starts_with("Error getting job struct: Error parsing job file from -:\n<stdin>:")) << said();
}

TEST_F(CommandTest, SaysThatASnapshotIsNotThere) {
  EXPECT_EQ(run({"operator", "snapshot", "restore", "/no/x.snap"}), 1);
  EXPECT_EQ(said(), "Error opening snapshot file: open /no/x.snap: no such file or directory\n");
}

TEST_F(CommandTest, APlanNamesTheNamespaceThatItWasMadeIn) {
  answers_ = {{"PUT /v1/job/j/plan", R"({"JobModifyIndex":4,"Diff":{"Type":"None"}})"}};
  type(R"({"ID":"j"})");
  EXPECT_EQ(run({"job", "plan", "-namespace", "shop", "-json", "-"}), 0);
  EXPECT_TRUE(said().contains("\nsteppe job run -check-index 4 -namespace=shop -json -\n")) << said();
}

TEST_F(CommandTest, WaitsForADispatchedJobWhenAsked) {
  answers_ = {{"GET /v1/jobs", kJobs},
              {"PUT /v1/job/web-prod/dispatch", R"({"DispatchedJobID":"child","EvalID":"e"})"},
              {"GET /v1/evaluation/e", R"({"ID":"e","Status":"complete"})"},
              {"GET /v1/evaluation/e/allocations", "[]"},
              {"GET /v1/job/child", R"({"Status":"dead"})"},
              {"GET /v1/job/child/summary", R"({"Summary":{"g":{"Failed":1}}})"}};
  EXPECT_EQ(run({"job", "dispatch", "web-prod"}), 0);
  EXPECT_EQ(run({"job", "dispatch", "-wait", "web-prod"}), 2);
  answers_["GET /v1/job/child/summary"] = R"({"Summary":{"g":{"Complete":1}}})";
  EXPECT_EQ(run({"job", "dispatch", "-wait", "web-prod"}), 0);
}

TEST_F(CommandTest, RestartsAJobInBatches) {
  answers_ = {{"GET /v1/jobs", kJobs},
              {"GET /v1/job/web-prod/deployment", "null"},
              {"GET /v1/job/web-prod/allocations",
               R"([{"ID":"a","TaskGroup":"g","ClientStatus":"running"},{"ID":"b","TaskGroup":"g","ClientStatus":"running"},
                   {"ID":"c","TaskGroup":"g","ClientStatus":"running"}])"},
              {"PUT /v1/client/allocation/a/restart", ""},
              {"PUT /v1/client/allocation/b/restart", ""}};
  EXPECT_EQ(run({"job", "restart", "-yes", "-batch-size=2", "-batch-wait=1ms", "web-prod"}), 1);
  EXPECT_EQ(timeless(said()), R"x(==> T: Restarting 3 allocations
==> T: Restarting 1st batch of 2 allocations
    T: Restarting running tasks in allocation "a" for group "g"
    T: Restarting running tasks in allocation "b" for group "g"
==> T: Waiting 1ms before restarting the next batch
==> T: Restarting 2nd batch of 1 allocations
    T: Restarting running tasks in allocation "c" for group "g"
==> T: Job restart finished with errors
1 error occurred while restarting job:
* Error restarting allocation "c": Unexpected response code: 404 (not found)
)x");
}

TEST_F(CommandTest, ShowsAJobsActionsAndWhenItsAllocationsAreEnded) {
  answers_ = {{"GET /v1/jobs", kJobs},
              {"GET /v1/job/web-prod", R"({"Type":"batch","DispatchIdempotencyToken":"once","TaskGroups":[
                 {"Name":"g","MaxRunDuration":60000000000,"Tasks":[{"Name":"t","Actions":[{"Name":"flush"}]}]}]})"},
              {"GET /v1/job/web-prod/summary", "{}"},
              {"GET /v1/job/web-prod/deployment", "null"},
              {"GET /v1/job/web-prod/allocations", R"([{"ID":"a","TaskGroup":"g","CreateTime":1000000000}])"},
              {"GET /v1/job/web-prod/evaluations", "[]"}};
  EXPECT_EQ(run({"job", "status", "-verbose", "web-prod"}), 0);
  EXPECT_TRUE(said().contains("Idempotency Token = once\n")) << said();
  EXPECT_TRUE(said().contains("\nActions\nAction Name  Task Group  Task\nflush        g           t\n")) << said();
  EXPECT_TRUE(said().contains("  Max Run Deadline\n")) << said();
  EXPECT_TRUE(said().ends_with("  1970-01-01T00:01:01Z\n")) << said();
}

TEST_F(CommandTest, FollowsAFileUntilItIsGone) {
  answers_ = {{"GET /v1/allocations", std::format(R"([{{"ID":"{}"}}])", kSomeId)}};
  std::string file = "1\n";
  std::vector<std::string> later{"new\n", "1\n2\n3\n"};
  const std::string stat = std::format("GET /v1/client/fs/stat/{}", kSomeId);
  answers_[stat] = R"({"Size":2})";
  // The file changes behind each read; the second time it is replaced.
  log_ = [&](const http::Request& request) {
    std::string piece = file.substr(std::stoul(request.query.value("offset")));
    if (later.empty()) {
      answers_.erase(stat);
      return piece;
    }
    file = later.back();
    later.pop_back();
    answers_[stat] = std::format(R"({{"Size":{}}})", file.size());
    return piece;
  };
  EXPECT_EQ(run({"alloc", "fs", "-f", kSomeId, "file"}), 1);
  EXPECT_TRUE(said().starts_with("1\n2\n3\nnew\nError tailing file: ")) << said();
}

TEST_F(CommandTest, ShowsATokensTimesAsGoDoesAndWarnsOfAPolicyThatIsNone) {
  answers_ = {{"PUT /v1/acl/token", R"({"Type":"client","CreateTime":"2026-11-21T11:16:05.25Z"})"}};
  EXPECT_EQ(run({"acl", "token", "create", "-policy", "raed"}), 0);
  EXPECT_TRUE(said().starts_with("Warning: there is no policy raed yet.")) << said();
  EXPECT_TRUE(said().contains("Create Time  = 2026-11-21 11:16:05.25 +0000 UTC\nExpiry Time  = <none>\n")) << said();
  EXPECT_EQ(run({"acl", "token", "create", "-t", "{{.CreateTime}}"}), 0);
  EXPECT_TRUE(said().ends_with("\n2026-11-21 11:16:05.25 +0000 UTC\n")) << said();
}

TEST_F(CommandTest, ALoginSendsNoEmptyRegionAndKeysKeepTheirLines) {
  answers_ = {{"GET /v1/acl/auth-methods", R"([{"Name":"m","Type":"JWT"}])"},
              {"GET /v1/acl/auth-method/m", R"({"Config":{"JWTValidationPubKeys":["BEGIN\nkey\nEND\n"]}})"},
              {"PUT /v1/acl/login", "{}"}};
  EXPECT_EQ(run({"login", "-method=m", "-login-token=jwt"}), 0);
  EXPECT_TRUE(bodies_.back().contains(R"("LoginToken": "jwt")")) << bodies_.back();
  EXPECT_FALSE(bodies_.back().contains("Region")) << bodies_.back();
  EXPECT_EQ(run({"acl", "auth-method", "info", "m"}), 0);
  EXPECT_TRUE(said().contains("Public Keys = BEGIN\nkey\nEND\nJWKS URL ")) << said();
}

TEST_F(CommandTest, AManagementTokenHasNoPoliciesOfItsOwn) {
  answers_ = {{"GET /v1/acl/token/self", R"({"Type":"management"})"}, {"GET /v1/acl/policy/self", R"([{"Name":"p"}])"}};
  EXPECT_EQ(run({"acl", "policy", "self", "-token", kSomeId}), 0);
  EXPECT_EQ(said(), "This is a management token. No individual policies are assigned.\n");
}

TEST_F(CommandTest, NamesTheFlagThatIsMissing) {
  answers_ = {{"GET /v1/acl/role/r", R"({"Name":"dev","Policies":[{"Name":"p"}]})"}};
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases{
      {{"acl", "role", "create", "-policy=p"}, "ACL role name must be specified using the -name flag"},
      {{"acl", "role", "update", "r"}, "Please provide at least one flag to update the ACL role"},
      {{"acl", "role", "update", "-no-merge", "-name=x", "r"}, "At least one policy name must be specified"},
      {{"acl", "auth-method", "create", "-name=m"}, "Token locality must be set to either 'local' or 'global'"},
      {{"acl", "binding-rule", "create", "-auth-method=m"}, "ACL binding rule bind type must be specified"},
      {{"acl", "policy", "apply", "-job=j", "p", "/dev/null"}, "-namespace is required if -job is set"},
      {{"acl", "token", "create", "secret.txt"}, "A SecretID file path was provided but -accessor was not set"},
      {{"var", "list", "-out=go-template"}, "A template must be supplied using '-template'"},
      {{"var", "put", "-in=yaml", "a", "k=v"}, R"(Invalid value for "-in")"}};
  for (const auto& [words, text] : cases) {
    const size_t before = said().size();
    EXPECT_EQ(run(words), 1) << text;
    EXPECT_TRUE(said().substr(before).starts_with(text)) << said().substr(before);
  }
  EXPECT_TRUE(std::ranges::all_of(asked_, [](const std::string& request) { return request.starts_with("GET "); }));
}

TEST_F(CommandTest, AVariablesPageNamesTheNextOneAndOddKeysAreWarnedOf) {
  answers_ = {{"GET /v1/vars", R"([{"Path":"a"}])"}, {"PUT /v1/var/a", R"({"Path":"a"})"}};
  EXPECT_EQ(run({"var", "put", "-out=none", "a", "db.host=x", "plain_1=y"}), 0);
  EXPECT_TRUE(said().starts_with("Variable Warnings:\n1 warning:\n\n* \"db.host\" contains characters [\".\"]")) << said();
  next_token_ = "default.b";
  EXPECT_EQ(run({"var", "list", "-out=json", "-per-page=1"}), 0);
  EXPECT_TRUE(said().contains(R"("NextToken": "default.b")")) << said();
}

}  // namespace
}  // namespace steppe::cli
