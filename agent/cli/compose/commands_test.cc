#include "agent/cli/compose/commands.h"

#include <gtest/gtest.h>

#include "agent/cli/compose/docker_words.h"
#include "agent/cli/compose/one_off.h"
#include "agent/cli/compose/resolved_file.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

std::string respelled(std::string_view line) {
  std::vector<Command> all;
  add_compose_commands(all);
  std::vector<std::string> words{"compose"};
  for (const std::string_view word : split(line, ' ')) words.emplace_back(word);
  respell_docker_words(words, all, {{"namespace", kText}});
  return join({words.begin() + 1, words.end()}, " ");
}

compose::Project project_of_text(const std::string& text) {
  struct OneFile final : compose::Files {
    std::string text;
    Result<std::string> read(const std::string&) override { return text; }
    Kind kind(const std::string& path) override { return path == "/shop/compose.yaml" ? Kind::kFile : Kind::kMissing; }
  } files;
  files.text = text;
  return compose::load_project({.working_directory = "/shop"}, files).value();
}

TEST(DockerWords, AreRespelled) {
  EXPECT_EQ(respelled("-f a --dry-run -p=b -namespace up down -vt 3"),
            "down -file a --dry-run -project-name=b -namespace up -v -timeout 3");
  EXPECT_EQ(respelled("-f a logs -fn50 web"), "logs -file a -f -n=50 web");
  EXPECT_EQ(respelled("exec -itu0 -e -it web ls -it"), "exec -i -t -u=0 -e -it -- web ls -it");
  EXPECT_EQ(respelled("-p a run --rm -p 80:80 -i=false web --help"),
            "run -project-name a --rm -publish 80:80 -i=false -- web --help");
  for (const char* same : {"down -purge", "up -detach", "up -h", "--help", "-f", "stop -timeout", "nothing -x"})
    EXPECT_EQ(respelled(same), same);
}

TEST(ResolvedFile, ReadsBackAsTheSameProject) {
  const compose::Project project = project_of_text(R"(services:
    web:
      image: a:1
      init: true
      command: [sh, -c, "echo $$HOME: #\n"]
      environment: {A: no, B: "010", C: "", D: "true", "E F": "${UNSET:-1.10}"}
      ports: ["22:22"]
      volumes: [./data:/data]
      dns: [])");
  const std::string yaml = project_as_yaml(project), json = project_as_json(project);
  EXPECT_EQ(project_as_yaml(project_of_text(yaml)), yaml);
  EXPECT_EQ(project_as_yaml(project_of_text(json)), yaml);
  for (const char* part :
       {"name: shop\n", "    init: true\n", "A: \"no\"", "D: \"true\"", "$$HOME", "source: /shop/data"})
    EXPECT_TRUE(yaml.contains(part)) << part << yaml;
}

TEST(OneOff, ChoosesItsArgumentsAsDockerDoes) {
  const auto arguments = [](const std::string& keys, OneOff one_off) {
    compose::Project project = project_of_text("services: {web: {image: a, " + keys + "}}");
    one_off.service = "web";
    one_off.name = "web-run";
    EXPECT_TRUE(one_off.add_to(project).ok());
    return join(one_off.arguments({"entry"}, {"cmd"}), ",");
  };
  EXPECT_EQ(arguments("", {}), "entry,cmd");
  EXPECT_EQ(arguments("command: a 'b c'", {}), "entry,a,b c");
  EXPECT_EQ(arguments("command: a", {.command = OneOff::Words{"b"}}), "entry,b");
  EXPECT_EQ(arguments("entrypoint: [own]", {}), "own");
  EXPECT_EQ(arguments("entrypoint: [''], command: a", {}), "a");
  EXPECT_EQ(arguments("command: a", {.entrypoint = OneOff::Words{"sh"}}), "sh");
}

}  // namespace
}  // namespace steppe::cli
