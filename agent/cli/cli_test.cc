#include <gtest/gtest.h>

#include <set>

#include "agent/cli/core/command.h"
#include "agent/cli/core/show.h"
#include "agent/cli/core/ui.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/plan.pb.h"

namespace steppe::cli {
namespace {

const std::vector<Flags::Spec> kSpecs{{"detach", kSwitch, ""}, {"var", kList, ""}, {"check-index", kText, ""}};

TEST(Flags, GoSyntax) {
  const Flags flags = Flags::parse(kSpecs, {"-detach", "--var", "a=b", "-var=c=d", "-check-index=7", "file", "-not-a-flag"}).value();
  EXPECT_TRUE(flags.on("detach"));
  EXPECT_EQ(flags.list("var"), (std::vector<std::string>{"a=b", "c=d"}));
  EXPECT_EQ(flags.number("check-index", 0).value(), 7);
  EXPECT_EQ(flags.words(), (std::vector<std::string>{"file", "-not-a-flag"}));
  EXPECT_FALSE(Flags::parse(kSpecs, {"-detach=false"}).value().on("detach"));
  EXPECT_EQ(Flags::parse(kSpecs, {"--", "-x"}).value().words().size(), 1u);
  EXPECT_EQ(Flags::parse(kSpecs, {"-x"}).error().message(), "flag provided but not defined: -x");
  EXPECT_EQ(Flags::parse(kSpecs, {"-var"}).error().message(), "flag needs an argument: -var");
  EXPECT_FALSE(Flags::parse(kSpecs, {"-detach=perhaps"}).ok());
}

TEST(Flags, NumbersNameTheFlagAndWhatItTakes) {
  const auto parsed = [](const char* value) { return Flags::parse(kSpecs, {std::string("-check-index=") + value}).value(); };
  EXPECT_EQ(parsed("abc").count("check-index", 0).error().message(), "invalid value \"abc\" for flag -check-index: expected a whole number, 0 to 1000000000");
  EXPECT_EQ(parsed("-5").count("check-index", 0).error().message(), "invalid value \"-5\" for flag -check-index: expected a whole number, 0 to 1000000000");
  EXPECT_FALSE(parsed("1000000001").count("check-index", 0).ok());
  EXPECT_EQ(parsed("0").count("check-index", 3).value(), 0);
  EXPECT_EQ(parsed("-5").number("check-index", 0).value(), -5);
  EXPECT_EQ(parsed("1.5").number("check-index", 0).error().message(), "invalid value \"1.5\" for flag -check-index: expected a whole number");
  EXPECT_EQ(parsed("-1").unsigned_number("check-index", 0).error().message(), "invalid value \"-1\" for flag -check-index: expected a whole number, not negative");
  EXPECT_EQ(Flags::parse(kSpecs, {}).value().count("check-index", 7).value(), 7);
}

TEST(Ui, TablesAlignByCharacters) {
  EXPECT_EQ(table({{"ID", "Name"}, {"1", "caf\xc3\xa9"}, {"22", ""}}), "ID  Name\n1   caf\xc3\xa9\n22  <none>");
  EXPECT_EQ(key_values({{"ID", "x"}, {"Status", "run"}}), "ID     = x\nStatus = run");
}

TEST(Ui, CellsCannotDriveTheTerminal) {
  EXPECT_EQ(table({{"a\nb", "\x1b[2Jc\x7f", "é"}}), "a\\nb  \\x1b[2Jc\\x7f  é");
}

TEST(Ui, PrintableEscapesWhatIsNoText) {
  EXPECT_EQ(printable("\x7f""ELF\xff\x9b""31m"), "\\x7fELF\\xff\\x9b31m");
  EXPECT_EQ(printable("\xc2\x9b""31m \xc2\xa0\xe2\x82\xac \xe2\x82"), "\\xc2\\x9b31m \xc2\xa0\xe2\x82\xac \\xe2\\x82");
}

TEST(Ui, AgesAndSizes) {
  constexpr int64_t kSecond = 1'000'000'000;
  EXPECT_EQ(age(1, 320 * kSecond, false), "5m19s ago");
  EXPECT_EQ(age(kSecond, kSecond, false), "0s ago");
  EXPECT_EQ(age(kSecond, (1 + 26 * 3600) * kSecond, false), "1d2h ago");
  EXPECT_EQ(size_text(17), "17 B");
  EXPECT_EQ(size_text(300 << 20), "300 MiB");
}

TEST(Commands, NamesAndAliasesAreOneEach) {
  std::set<std::string_view> names;
  for (const Command& command : commands()) {
    EXPECT_TRUE(names.insert(command.name).second) << command.name;
    if (!command.alias.empty()) EXPECT_TRUE(names.insert(command.alias).second) << command.alias;
    std::set<std::string_view> flags;
    for (const Flags::Spec& spec : command.flags) EXPECT_TRUE(flags.insert(spec.name).second) << command.name << " -" << spec.name;
    for (const Flags::Spec& spec : common_flags()) EXPECT_TRUE(flags.insert(spec.name).second) << command.name << " -" << spec.name;
  }
  EXPECT_EQ(find_command({"job", "run", "x.hcl"}).command->name, "job run");
  EXPECT_EQ(find_command({"run", "x.hcl"}).command->name, "job run");
  EXPECT_EQ(find_command({"system", "reconcile", "summaries"}).words, 3u);
  EXPECT_EQ(find_command({"nonsense"}).command, nullptr);
}

TEST(Commands, WordsThatAreNone) {
  const auto first_line = [](std::string text) { return text.substr(0, text.find('\n')); };
  EXPECT_EQ(first_line(no_such_command("steppe", "job", "vaildate")), "steppe job: no such subcommand \"vaildate\"; did you mean \"steppe job validate\"?");
  EXPECT_EQ(first_line(no_such_command("steppe", "job", "strat")), "steppe job: no such subcommand \"strat\"; did you mean \"steppe job start\"?");
  const std::string_view meant[][3] = {{"job", "lsit", "job list"}, {"job", "delete", "job stop"}, {"node", "ls", "node list"},
                                       {"var", "delete", "var purge"}, {"machine", "restart", "machine reboot"},
                                       {"operator", "save", "operator snapshot save"}, {"node", "exec", "alloc exec"}};
  for (const auto& [group, word, command] : meant)
    EXPECT_TRUE(first_line(no_such_command("steppe", group, word)).ends_with(" " + std::string(command) + "\"?")) << word;
  EXPECT_EQ(first_line(no_such_command("nomad", "", "jobb")), "nomad: no such command \"jobb\"; did you mean \"nomad job\"?");
  EXPECT_EQ(first_line(no_such_command("steppe", "", "signal")), "steppe: no such command \"signal\"; did you mean \"steppe alloc signal\"?");
  EXPECT_EQ(first_line(no_such_command("steppe", "node", "zzzzzzzz\x1b")), "steppe node: no such subcommand \"zzzzzzzz\\x1b\"");
  EXPECT_EQ(no_such_command("nomad", "operator", "utilization"), "nomad operator utilization: Nomad has this command, this version does not yet");
  EXPECT_EQ(no_such_command("steppe", "", "setup"), "steppe setup: Nomad has this command, this version does not yet");
  EXPECT_NE(no_such_command("steppe", "job", "strat").find("Usage: steppe job <subcommand>"), std::string::npos);
}

TEST(Show, MetricsSayWhyNodesWereNotTaken) {
  schema::AllocMetric metric;
  metric.set_nodes_evaluated(3);
  (*metric.mutable_constraint_filtered())["${attr.kernel.name} = windows"] = 2;
  metric.set_nodes_exhausted(1);
  (*metric.mutable_dimension_exhausted())["memory"] = 1;
  EXPECT_EQ(show_metric(metric, false, "  "),
            "  * Constraint \"${attr.kernel.name} = windows\": 2 nodes excluded by filter\n  * Resources exhausted on 1 nodes\n  * Dimension \"memory\" exhausted on 1 nodes");
}

schema::FieldDiff field_diff(const char* type, const char* name, const char* before, const char* after) {
  schema::FieldDiff diff;
  diff.set_type(type);
  diff.set_name(name);
  diff.set_old_value(before);
  diff.set_new_value(after);
  return diff;
}

TEST(Show, DiffsAreLaidOutAsByNomad) {
  schema::JobDiff diff;
  diff.set_type("Edited");
  diff.set_id("c-web");
  *diff.add_fields() = field_diff("Edited", "Meta[version]", "1", "2");
  schema::TaskGroupDiff& group = *diff.add_task_groups();
  group.set_type("Edited");
  group.set_name("g");
  (*group.mutable_updates())["canary"] = 1;
  (*group.mutable_updates())["ignore"] = 2;
  schema::ObjectDiff& update = *group.add_objects();
  update.set_type("Edited");
  update.set_name("Update");
  *update.add_fields() = field_diff("None", "AutoRevert", "false", "false");
  *update.add_fields() = field_diff("Edited", "Canary", "0", "1");
  schema::TaskDiff& task = *group.add_tasks();
  task.set_type("None");
  task.set_name("main");
  const Ui plain(nullptr, nullptr, false);
  EXPECT_EQ(show_diff(diff, false, plain),
            "+/- Job: \"c-web\"\n"
            "+/- Meta[version]: \"1\" => \"2\"\n"
            "+/- Task Group: \"g\" (1 canary, 2 ignore)\n"
            "  +/- Update {\n"
            "        AutoRevert: \"false\"\n"
            "    +/- Canary:     \"0\" => \"1\"\n"
            "      }\n"
            "      Task: \"main\"");

  schema::JobDiff made;
  made.set_type("Added");
  made.set_id("c-web");
  schema::TaskGroupDiff& first = *made.add_task_groups();
  first.set_type("Added");
  first.set_name("g");
  schema::TaskDiff& start = *first.add_tasks();
  start.set_type("Added");
  start.set_name("main");
  start.add_annotations("forces create");
  *start.add_fields() = field_diff("Added", "Driver", "", "exec");
  EXPECT_EQ(show_diff(made, false, plain), "+ Job: \"c-web\"\n+ Task Group: \"g\"\n  + Task: \"main\" (forces create)");
  EXPECT_TRUE(show_diff(made, true, plain).ends_with("(forces create)\n    + Driver: \"exec\"")) << "with what is in it, when asked for";
}

TEST(Show, ALogGoesOnBehindWhatWasSeen) {
  const auto known = [](std::vector<std::string> before, std::vector<std::string> now) { return lines_known(before, now); };
  EXPECT_EQ(known({"a", "b"}, {"a", "b", "c"}), 2U);
  EXPECT_EQ(known({"a", "b", "b"}, {"b", "b", "c"}), 2U);
  EXPECT_EQ(known({"a", "b"}, {"a", "b"}), 2U);
  EXPECT_EQ(known({"a", "b"}, {"x", "y"}), 0U) << "more was written than is shown";
}

TEST(Setting, OursWinsOverNomads) {
  EXPECT_EQ(setting({{"NOMAD_ADDR", "n"}}, "ADDR"), "n");
  EXPECT_EQ(setting({{"NOMAD_ADDR", "n"}, {"STEPPE_ADDR", "s"}}, "ADDR"), "s");
}

}  // namespace
}  // namespace steppe::cli
