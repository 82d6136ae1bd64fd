#include "agent/client/templates/template_lookups.h"

#include <gtest/gtest.h>

#include "agent/jobspec/template_library/library.h"
#include "agent/lib/gotemplate/providers.h"
#include "agent/lib/gotemplate/render.h"

namespace steppe::client {
namespace {

class TemplateLookups : public testing::Test {
 protected:
  // Every request of the template gets that answer.
  std::string shown(std::string_view text, std::string_view json) {
    KnownVariables known;
    const VariableScope scope{known, reads = {}, "default", "global", "own"};
    gotemplate::Functions functions = gotemplate::consul_template_functions({});
    add_lookup_functions(functions, scope);
    (void)gotemplate::render(text, {}, functions, {});
    for (const auto& [key, version] : std::exchange(reads, {}).versions) {
      known.by_key[key] = {.value = value_of_answer(json).value(), .version = "1"};
      asked = key;
    }
    const auto out = gotemplate::render(text, {}, functions, {});
    return out.ok() ? *out : "error: " + without_secrets(out.error().message(), text, known);
  }

  VariableReads reads;
  Dependency asked;
};

TEST_F(TemplateLookups, ServicesAreFilteredByHealth) {
  constexpr std::string_view kTwo = R"([
    {"Node":{"Node":"b","Address":"10.0.0.2"},"Service":{"Port":2},"Checks":[{"Status":"warning"}]},
    {"Node":{"Node":"a"},"Service":{"Address":"10.0.0.1","Port":1,"Tags":["z","y"]},"Checks":[]}])";
  EXPECT_EQ(shown(R"({{ range service "v1.2.web@dc2" }}{{ .Address }}:{{ .Port }} {{ .Tags }}{{ end }})", kTwo),
            "10.0.0.1:1 [y z]");
  EXPECT_TRUE(asked == Dependency(CatalogQuery{.name = "web", .tag = "v1.2", .datacenter = "dc2"}));
  EXPECT_EQ(shown(R"({{ range service "web|any" }}{{ .Address }} {{ .Status }},{{ end }})", kTwo),
            "10.0.0.1 passing,10.0.0.2 warning,");
  EXPECT_TRUE(shown(R"({{ service "web|sick" }})", kTwo).contains("invalid filter"));
}

TEST_F(TemplateLookups, KeysAreWaitedFor) {
  EXPECT_EQ(shown(R"({{ key "/a b/c?d" }})", R"([{"Value":"aGk="}])"), "hi");
  EXPECT_TRUE(asked == Dependency(KeyRead{"a b/c?d"}));
  EXPECT_EQ(shown(R"({{ keyOrDefault "a" "else" }} {{ keyExists "a" }})", "null"), "else false");
  EXPECT_TRUE(reads.missing.empty());
  shown(R"({{ key "a" }})", "null");
  EXPECT_EQ(reads.missing, std::vector<std::string>{"kv.block(a)"});
  constexpr std::string_view kTree = R"([{"Key":"a/"},{"Key":"a/b"},{"Key":"a/c/d"}])";
  EXPECT_EQ(shown(R"({{ range ls "a" }}{{ .Key }} {{ end }}{{ range tree "a" }}{{ .Key }},{{ end }})", kTree),
            "b b,c/d,");
}

TEST_F(TemplateLookups, SecretsKeepTheirTypesAndStayOutOfErrors) {
  constexpr std::string_view kSecret = R"({"data":{"data":{"port":5432,"word":"sesame"},"metadata":{}}})";
  EXPECT_EQ(shown(R"({{ with secret "kv/db" }}{{ .Data.data.port }} {{ .Data.data.word }}{{ end }})", kSecret),
            "5432 sesame");
  const std::string error = shown(R"({{ with secret "kv/db" }}{{ .Data.data.word | parseInt }}{{ end }})", kSecret);
  EXPECT_TRUE(error.starts_with("error: ") && !error.contains("sesame")) << error;
  shown(R"({{ secret "pki/issue/web" "common_name=a\",\"b" }})", "{}");
  EXPECT_TRUE(asked == Dependency(VaultRequest{"pki/issue/web", R"({"common_name":"a\",\"b"})"}));
}

TEST_F(TemplateLookups, NumbersInSecretsStayAsWritten) {
  const auto of_data = [this](const std::string& text) {
    return shown(R"({{ with secret "kv/db" }}{{ with .Data }})" + text + "{{ end }}{{ end }}",
                 R"({"data":{"big":12345678901234567890123,"port":5432,"rate":1.50,"zero":0}})");
  };

  EXPECT_EQ(of_data("{{ .big }} {{ .rate }}"), "12345678901234567890123 1.50");
  EXPECT_EQ(of_data("{{ toJSON . }}"), R"({"big":12345678901234567890123,"port":5432,"rate":1.50,"zero":0})");
  EXPECT_EQ(of_data(R"({{ printf "%s" .port }} {{ eq .port "5432" }} {{ if .zero }}set{{ end }})"), "5432 true set");
  EXPECT_EQ(of_data(R"({{ add .port 1 }} {{ eq .port 5432 }} {{ lt 600 .port }} {{ printf "%d" .port }})"),
            "5433 true true 5432");
}

TEST_F(TemplateLookups, ServersKnowThemByName) {
  const KnownVariables known;
  const VariableScope scope{known, reads};
  gotemplate::Functions functions;
  add_lookup_functions(functions, scope);
  EXPECT_EQ(functions.size(), 17U);
  for (const auto& [name, function] : functions) EXPECT_TRUE(gotemplate::is_lookup_function(name)) << name;
}

}  // namespace
}  // namespace steppe::client
