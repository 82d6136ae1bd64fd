#include "agent/acl/reads/task_reads.h"

#include <gtest/gtest.h>

#include "agent/server/rights/task_rules.h"

namespace steppe::rights {
namespace {

TEST(TaskReads, AreWhatTheTextShows) {
  const std::pair<const char*, const char*> rows[] = {
      {R"({{ keyOrDefault "/a/b@dc1" "x" }})", "read the key a/b;"},
      {R"({{ if false }}{{ else }}{{ "a" | key }}{{ end }})", "read the key a;"},
      {R"({{ range ls "site" }}{{ key .Value }}{{ end }})", "read the keys site/*;"},
      {R"({{ $p := printf "%s/port" (env "NOMAD_JOB_ID") }}{{ key $p }})", "read the key shop/port;"},
      {R"({{ key (print "hosts/" (env "node.unique.name")) }})", "read the keys hosts/*;"},
      {R"({{ key (env "PLACE") }})", "read the key team/x;"},
      {R"({{ define "a" }}{{ (nomadVar "db/@other.global").x }}{{ end }})", "read the variable db in namespace other;"},
      {R"({{ range nomadVarList "c@default" }}{{ nomadVar .Path }}{{ end }})",
       "list the variables c*;read the variables c*;"},
      {R"({{ range nomadVarList "nomad/" }}{{ nomadVar .Path }}{{ end }})", ""},
      {R"({{ nomadVar (printf "db/%s" (env "X")) }}{{ key (printf "%") }}{{ key }})", ""},
      {R"({{/* key "a" */}} key "a")", ""},
      {R"({{ key "a" )", ""},
  };
  schema::Job job;
  job.set_id("shop");
  job.set_namespace_("team");
  for (const auto& [text, expected] : rows) {
    schema::Task task;
    (*task.mutable_env())["PLACE"] = "${NOMAD_NAMESPACE}/x";
    task.add_templates()->set_embedded_tmpl(text);

    std::string found;
    for (const endpoint::Right& right : reads_of(job, {}, task)) found += describe(right) + ";";
    EXPECT_EQ(found, expected) << text;
  }
}

}  // namespace

}  // namespace steppe::rights
