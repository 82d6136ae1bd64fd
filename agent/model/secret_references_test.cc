#include "agent/model/secret_references.h"

#include <gtest/gtest.h>

#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

std::string secrets_used_by(const schema::Task& task) {
  std::vector<std::string> names;
  for (const SecretReference& reference : secret_references(task)) names.push_back(reference.name);
  return join(names, " ");
}

TEST(SecretReferences, AreFoundInExpressionsAndNotInScripts) {
  const std::pair<const char*, const char*> rows[] = {
      {"x${secret.db.a}${secret.db.b}", "secret.db.a secret.db.b"},
      {"${upper(secret.db.a)}", "secret.db.a"},
      {R"(${secret.db["a/b"]})", "secret.db.a/b"},
      {R"(%{ if secret.db.a == "" }x%{ endif })", "secret.db.a"},
      {"${WORD:-${secret.db.a}}", "secret.db.a"},
      {"$${secret.db.a} secret.db.a ${FILE:-secret.tar.gz} ${meta.secret.a.b}", ""},
      {R"(${upper(" secret.db.a")} ${secret.length} ${secret.db.a)", ""}};

  for (const auto& [text, names] : rows) {
    schema::Task task;
    (*task.mutable_config())["args"].mutable_list()->add_items()->set_text(text);
    EXPECT_EQ(secrets_used_by(task), names) << text;
  }
}

TEST(SecretReferences, AreFoundInEveryInterpolatedField) {
  schema::Task task;
  task.set_user("${secret.s.a}");
  (*task.add_artifacts()->mutable_getter_headers())["Key"] = "${secret.s.b}";
  task.add_services()->add_checks()->add_args("${secret.s.c}");
  task.add_templates()->set_embedded_tmpl("${secret.s.text}");
  EXPECT_EQ(secrets_used_by(task), "secret.s.a secret.s.b secret.s.c");
}

TEST(SecretReferences, NeedABlockAndAnItem) {
  schema::Task task;
  const auto refusal = [&](const char* text) {
    (*task.mutable_env())["WORD"] = text;
    const Result<> checked = check_secret_references(task);
    return checked.ok() ? "" : checked.error().message();
  };
  EXPECT_TRUE(refusal("${secret.db.word}").contains("has no secret block"));

  task.add_secrets()->set_name("db");
  EXPECT_EQ(refusal("${secret.db.word}"), "");
  for (const char* text : {"${secret.dbs.word}", "${secret.db}", "${secret.word}"})
    EXPECT_TRUE(refusal(text).ends_with("secret blocks: \"db\"")) << text;
  EXPECT_TRUE(refusal("${upper(secret.db.word)}").contains("only `config` evaluates"));
}

}  // namespace
}  // namespace steppe::model
