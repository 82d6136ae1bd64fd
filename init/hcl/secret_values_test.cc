#include "init/hcl/secret_values.h"

#include <gtest/gtest.h>

#include "init/hcl/eval.h"
#include "init/hcl/parser.h"

namespace steppe::hcl {
namespace {

std::string errors_of_line(const std::string& line) {
  const Source source{"f", line + "\n"};
  Diagnostics diagnostics;
  const Body body = parse_body(source, diagnostics);
  if (diagnostics.has_errors()) return diagnostics.text();

  Budget budget;
  const FunctionTable functions;
  Evaluation evaluation{source, nullptr, functions, budget, diagnostics};
  for (const Attribute& attribute : body.attributes) (void)evaluate(*attribute.expr, evaluation);
  return diagnostics.text();
}

TEST(SecretValues, NoErrorRepeatsOne) {
  for (const char* line :
       {"password = Sesame77", "password = open Sesame77", "password = 7777 7777", "password Sesame77",
        "password: Sesame77", R"(passphrase = "a${Sesame77}")", R"(passphrase = "a${b Sesame77}")",
        R"(DB_PASSWORD = "Sesame77)", "api_token = 'Sesame77'", "a = { \"secret\" = Sesame77() }",
        R"(address = "https://ann:Sesame77@host" x)", "key = “Sesame77”"}) {
    const std::string errors = errors_of_line(line);
    EXPECT_TRUE(errors.starts_with("f:1,") && !errors.contains("77")) << errors;
  }
}

TEST(SecretValues, OtherLinesAreQuoted) {
  for (const std::string line :
       {"name = Sesame77", "token_ttl = Sesame77", "password = var.Sesame77", R"(image = "docker://a:1@sha256:77" x)"})
    EXPECT_TRUE(errors_of_line(line).contains(line)) << errors_of_line(line);
}

}  // namespace
}  // namespace steppe::hcl
