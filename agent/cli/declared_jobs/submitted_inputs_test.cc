#include "agent/cli/declared_jobs/submitted_inputs.h"

#include <gtest/gtest.h>

#include "agent/jobspec/parse.h"

namespace steppe::cli::declared {
namespace {

TEST(SubmittedInputs, TheLastFileAndThenAFlagWin) {
  schema::JobSubmission submission;
  submission.set_source("variables {\na = \"\"\nb = \"\"\nc = \"\"\n}\nvariable \"d\" { type = list(string) }\n");
  submission.set_variables("a = \"old\"\nb = <<E\nline\nE\n\n{\n\"c\": \"${x}\"\n}\na = \"new\"\nd = []\n");
  (*submission.mutable_variable_flags())["d"] = "[\"x\"]";
  (*submission.mutable_variable_flags())["of_another_job"] = "sesame";

  const SubmittedInputs inputs = submitted_inputs(submission).value();
  ASSERT_EQ(inputs.size(), 4U);
  EXPECT_EQ(inputs.at("a").text, "new");
  EXPECT_EQ(inputs.at("b").text, "line\n");
  EXPECT_EQ(inputs.at("c").expression, "\"$${x}\"");
  EXPECT_EQ(inputs.at("d").expression, "[\"x\"]");
}

TEST(SubmittedInputs, AnyFlagMeansTheSameInAVarFile) {
  constexpr std::string_view kCharacters = "a $%{}\"\\\n#";
  SeededRng rng(1);
  schema::JobSubmission submission;
  submission.set_source("variable \"a\" {}\njob \"j\" {\nmeta { a = var.a }\n}\n");

  for (int i = 0; i < 2000; ++i) {
    std::string value(rng.below(8), ' ');
    for (char& c : value) c = kCharacters[rng.below(kCharacters.size())];
    (*submission.mutable_variable_flags())["a"] = value;

    const std::string file = "a = " + submitted_inputs(submission).value().at("a").expression + "\n";
    const Result<schema::Job> job = jobspec::parse("j.hcl", submission.source(), {.var_files = {{"v.hcl", file}}});
    ASSERT_TRUE(job.ok()) << job.error().message();
    ASSERT_EQ(job->meta().at("a"), value);
  }
}

TEST(SubmittedInputs, ACallThatReadsAFileIsFound) {
  for (const char* text : {"a = file(\"x\")", "a = trim(file (\"x\"))", "a = filebase64(\"x\")"})
    EXPECT_TRUE(reads_files(text)) << text;
  EXPECT_FALSE(reads_files("logs { max_files = 1 }\nprofile = \"a\" # file"));
}

}  // namespace
}  // namespace steppe::cli::declared
