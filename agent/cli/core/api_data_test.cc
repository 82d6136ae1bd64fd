#include "agent/cli/core/api_data.h"

#include <gtest/gtest.h>

namespace steppe::cli {
namespace {

std::string as_json(std::string_view json, std::string_view type) {
  const Result<gotemplate::Value> data = read_api_data(json, type, DataUse::kJson);
  return data.ok() ? data_json(*data) : "failed: " + data.error().message();
}

std::string render(std::string_view text, std::string_view json, std::string_view type = "") {
  const Result<gotemplate::Value> data = read_api_data(json, type, DataUse::kTemplate);
  const Result<std::string> out = data.ok() ? render_data(text, *data) : Result<std::string>(data.error());
  return out.ok() ? *out : "failed: " + out.error().message();
}

TEST(ApiData, HasTheFieldsOfNomadsClientWhateverTheServerSends) {
  EXPECT_EQ(as_json(R"({"Unit":"MiB","Int":3,"Newer":[1,{"a":2}]})", "Attribute"),
            "{\n    \"Int\": 3,\n    \"Unit\": \"MiB\"\n}");
  EXPECT_EQ(as_json(R"({"Segments":{"zone":"a"}})", "*CSITopology"),
            "{\n    \"Segments\": {\n        \"zone\": \"a\"\n    }\n}");
  EXPECT_EQ(as_json("{}", "ServiceWeights"), "{\n    \"Passing\": 0,\n    \"Warning\": 0\n}");
  EXPECT_EQ(as_json("{}", "DrainStrategy"),
            "{\n    \"Deadline\": 0,\n    \"ForceDeadline\": null,\n    "
            "\"IgnoreSystemJobs\": false,\n    \"StartedAt\": null\n}");
  EXPECT_EQ(as_json("null", "*Evaluation"), "null");
  EXPECT_TRUE(as_json("{", "Job").starts_with("failed: "));
}

TEST(ApiData, TellsKindsOfNumbersAndOfNothing) {
  EXPECT_EQ(as_json(R"({"NodeID":"n","NormScore":1,"Scores":{"binpack":0.5,"spread":-1}})", "NodeScoreMeta"),
            "{\n    \"NodeID\": \"n\",\n    \"NormScore\": 1.0,\n    \"Scores\": {\n        \"binpack\": 0.5,\n        "
            "\"spread\": -1.0\n    }\n}");
  EXPECT_EQ(as_json(R"({"Servers":[],"Options":null})", "DNSConfig"),
            "{\n    \"Options\": null,\n    \"Searches\": null,\n    \"Servers\": []\n}");
  EXPECT_EQ(
      as_json(R"({"ForceDeadline":"0001-01-01T00:00:00Z","StartedAt":"2026-01-02T03:04:05Z"})", "DrainStrategy"),
      "{\n    \"Deadline\": 0,\n    \"ForceDeadline\": null,\n    \"IgnoreSystemJobs\": false,\n    \"StartedAt\": "
      "\"2026-01-02T03:04:05Z\"\n}");
}

TEST(ApiData, ListsAreInTheOrderOfNomadsCommands) {
  EXPECT_EQ(render("{{range .}}{{.ID}} {{end}}", R"([{"ID":"a","CreateIndex":3},{"ID":"b","CreateIndex":9}])",
                   "[*Evaluation"),
            "b a ");
  EXPECT_EQ(render("{{range .}}{{.ID}} {{end}}", R"([{"ID":"b"},{"ID":"a"}])", "[*JobListStub"), "a b ");
  EXPECT_EQ(render("{{range .}}{{.Name}} {{end}}", R"([{"Name":"b"},{"Name":"a"}])", "[*Namespace"), "b a ");
}

TEST(ApiData, TemplatesKnowTheFieldsAlone) {
  EXPECT_EQ(
      render("{{range .TaskGroups}}{{.Name}}{{end}}{{len .Datacenters}}{{.Priority}}", R"({"Priority":50})", "Job"),
      "050");
  EXPECT_NE(render("{{.Nonsense}}", "{}", "Job").find("can't evaluate field Nonsense in type api.Job"),
            std::string::npos);
}

TEST(ApiData, TemplatesGoThroughDataOfOurOwn) {
  constexpr std::string_view kAllocs =
      R"([{"ID":"a1","Running":true,"Tasks":{"web":{"Restarts":2}}},{"ID":"b2","Running":false,"Tasks":null}])";
  EXPECT_EQ(render("{{(index . 0).ID}}", kAllocs), "a1");
  EXPECT_EQ(render("{{range .}}{{.ID}}={{if .Running}}up{{else}}down{{end}} {{end}}", kAllocs), "a1=up b2=down ");
  EXPECT_EQ(render("{{range $name, $task := (index . 0).Tasks}}{{$name}} {{$task.Restarts}}{{end}}", kAllocs), "web 2");
  EXPECT_EQ(render("{{len .}} {{. | len | printf \"%03d\"}}", kAllocs), "2 002");
  EXPECT_TRUE(render("{{range .}}", kAllocs).starts_with("failed: "));
}

}  // namespace
}  // namespace steppe::cli
