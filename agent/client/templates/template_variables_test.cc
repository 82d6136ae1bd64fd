#include "agent/client/templates/template_variables.h"

#include <gtest/gtest.h>

#include "agent/client/templates/template_render.h"
#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/render.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/rng.h"
#include "init/json/writer.h"

namespace steppe::client {
namespace {

class TemplateVariables : public testing::Test {
 protected:
  TemplateVariables() {
    know({"default", "db"}, R"({"Variables":[{"Path":"db","Items":{"user":"me","pass":"s3<cr\"et\n"}}]})");
    know({"default", "none"}, "{}");
    know({"other", "db"}, R"({"Denied":true})");
    know({"default", "d", true}, R"({"Variables":[{"Path":"db"}]})");
    know({"default", "x", true}, "{}");
  }
  void know(const VariableRead& key, std::string_view json) {
    schema::VariablesFound found;
    ASSERT_TRUE(schema::read_json(json, &found).ok());
    known.by_key[key] = KnownVariable::of(key, found);
  }
  std::string shown(std::string_view text) {
    reads = {};
    const VariableScope scope{known, reads, "default", "global"};
    gotemplate::Functions functions = gotemplate::consul_template_functions({});
    add_variable_functions(functions, scope);
    const gotemplate::Options options{.missing_key = gotemplate::Options::MissingKey::kZero,
                                      .printed_missing = std::bind_front(note_missing_item, std::ref(reads))};
    const auto out = gotemplate::render(text, {}, functions, options);
    return out.ok() ? *out : "error: " + without_secrets(out.error().message(), text, known);
  }

  KnownVariables known;
  VariableReads reads;
};

TEST_F(TemplateVariables, ItemsHaveTheShapesThatJobsKnow) {
  EXPECT_EQ(
      shown(R"({{ with nomadVar "db" }}{{ .user }} {{ .user.Value | toUpper }} {{ .Keys }} [{{ .no }}]{{ end }})"),
      "me ME [pass user] []");
  EXPECT_EQ(shown(R"({{ range (nomadVar "/db@default.global").Tuples }}{{ .K }};{{ end }})"), "pass;user;");
  EXPECT_EQ(shown(R"({{ range $k, $v := nomadVar "db" }}{{ $k }}:{{ len $v.Value }} {{ end }})"), "pass:9 user:2 ");
  EXPECT_EQ(shown(R"({{ range nomadVarList "d" }}{{ . }}={{ (nomadVar .Path).Metadata.Path }}{{ end }})"), "db=db");
  EXPECT_EQ(shown(R"({{ nomadVarExists "db" }} {{ nomadVarExists "none" }} {{ len (nomadVarList "x") }})"),
            "true false 0");
  EXPECT_TRUE(reads.missing.empty() && !reads.unknown());
  EXPECT_EQ(parse_env_file(shown(R"(P={{ (nomadVar "db").pass | toJSON }})")).value().at("P"), "s3<cr\"et\n");
}

TEST_F(TemplateVariables, AMissingItemIsNotedOnlyWhenItIsPrinted) {
  shown(R"({{ with nomadVar "db" }}{{ if .optional }}x{{ end }}{{ .pass }}{{ end }})");
  EXPECT_EQ(reads.missing_item, "");
  EXPECT_EQ(shown(R"({{ with nomadVar "db" }}{{ .psas }}{{ end }})"), "");
  EXPECT_TRUE(reads.missing_item.contains("db had no item \"psas\"")) << reads.missing_item;
}

TEST(EnvFile, WhatToJsonWritesIsReadBack) {
  constexpr std::string_view kAwkward = "\"'\\ #\n\t$=an";
  SeededRng rng(1);
  for (int round = 0; round < 500; ++round) {
    std::string value(rng.below(12), ' ');
    for (char& c : value) c = kAwkward[rng.below(kAwkward.size())];

    std::string line = "A=";
    json::append_quoted(&line, value);
    EXPECT_EQ(parse_env_file(line + ":1 # note").value().at("A"), value + ":1");
  }
}

TEST(EnvFile, QuotedAndBarePartsAreJoined) {
  const std::pair<std::string, std::string> cases[] = {
      {R"("db.example.org":5432)", "db.example.org:5432"},
      {R"("-Xmx1g" -Dmode=prod)", "-Xmx1g -Dmode=prod"},
      {R"('a'"b"c'\d')", R"(abc\d)"},
      {R"("a\d\"")", R"(a\d")"},
      {R"("a #b"  # it's a comment)", "a #b"},
      {R"("a"#b)", "a#b"},
      {R"({"a": 1})", R"({"a": 1})"},
  };
  for (const auto& [written, meant] : cases) EXPECT_EQ(parse_env_file("A=" + written).value().at("A"), meant);
  EXPECT_EQ(parse_env_file(R"(A="se"cret")").error().message(), "line 1: a quote has no end");
}

TEST_F(TemplateVariables, ARenderingSaysWhatItLacksAndWhenItIsOld) {
  shown(R"({{ nomadVar "new" }})");
  EXPECT_TRUE(reads.unknown());
  shown(R"({{ nomadVar "none" }}{{ nomadVar "none" }}{{ nomadVarListSafe "x" }})");
  EXPECT_EQ(reads.missing,
            (std::vector<std::string>{"nomad.var.block(none@default.global)", "nomad.var.list(x@default.global)"}));
  know({"default", "db"}, "{}");
  EXPECT_FALSE(reads.outdated_by(known));
  know({"default", "none"}, R"({"Variables":[{"Path":"none"}]})");
  EXPECT_TRUE(reads.outdated_by(known));
  EXPECT_TRUE(shown(R"({{ nomadVarExists "db@other" }})").contains("Permission denied"));
  EXPECT_TRUE(shown(R"({{ nomadVar "db@default.far" }})").contains("own region"));
}

TEST_F(TemplateVariables, AnErrorShowsNoValue) {
  for (const char* use :
       {".pass.Value | parseInt", "range .pass.Value }}{{ end", ".pass.Value | toUpper | parseBool"}) {
    const std::string out = shown(std::string(R"({{ with nomadVar "db" }}{{ )") + use + " }}{{ end }}");
    EXPECT_TRUE(out.starts_with("error: ") && out.contains("<redacted>")) << out;
    EXPECT_FALSE(out.contains("s3") || out.contains("S3")) << out;
  }
}

}  // namespace
}  // namespace steppe::client
