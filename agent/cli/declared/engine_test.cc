// The engine with two kinds whose objects are in memory, against an agent that keeps only the record.
// agent/folders tests the real one.
#include <gtest/gtest.h>

#include <format>
#include <functional>

#include "agent/cli/declared/apply.h"
#include "agent/cli/declared/saved_plan.h"
#include "agent/cli/declared_base/difference.h"
#include "agent/cli/declared_base/own_files.h"
#include "agent/cli/declared_base/servers.h"
#include "agent/http/server.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::cli::declared {
namespace {

using Names = std::vector<std::string>;

// A kind's functions take no state of their own.
struct MemoryCluster {
  std::map<Key, Object> objects;
  std::map<Key, schema::FolderHolding> record;
  std::set<Key> hidden;
  uint64_t index = 0;
  Names writes;
  int writes_left = INT32_MAX;  // The last one takes effect, and its answer is lost.

  void put(const Key& key, const std::string& value) {
    const uint64_t created = objects.contains(key) ? objects[key].create_index : index + 1;
    objects[key] = {.name = key.name, .fields = {{"value", value}}, .index = ++index, .create_index = created};
  }
} memory;

constexpr const char* kKindNames[] = {"base", "thing"};

template <int kNumber>
struct MemoryKind {
  static io::Task<Result<Objects>> list(Session& /*session*/) {
    if (memory.writes_left == 0) co_return Error(Code::kIo, "cut");
    Objects all;
    for (const auto& [key, object] : memory.objects) {
      if (key.kind == kKindNames[kNumber]) all.push_back(object);
    }
    co_return all;
  }

  static io::Task<Result<>> plan(Session& /*session*/, Change& /*change*/) { co_return Result<>(); }

  static io::Task<Result<>> write(Session& /*session*/, const Change& change) {
    const Key key{kKindNames[kNumber], "", change.object().name};
    if (change.wanted == nullptr) memory.objects.erase(key);
    else memory.put(key, change.wanted->fields.at("value"));

    memory.writes.push_back((change.wanted == nullptr ? "-" : "+") + key.name);
    co_return --memory.writes_left == 0 ? Result<>(Code::kIo, "cut") : Result<>();
  }

  static Kind kind() {
    return {.name = kKindNames[kNumber], .list = list, .plan = plan, .apply = write, .remove = write};
  }
};

http::Response answer_about_record(const http::Request& request) {
  if (memory.writes_left == 0) return http::Response::text(500, "cut");
  schema::FolderRequest asked;
  EXPECT_TRUE(schema::read_json(request.body, &asked).ok());

  schema::FolderReply reply;
  for (const schema::FolderObject& object : asked.objects()) {
    const Key key = key_of(object.key());
    schema::FolderVerdict& verdict = *reply.add_verdicts();
    *verdict.mutable_key() = object.key();
    verdict.set_state(memory.hidden.contains(key) ? "hidden" : "");
    verdict.set_may_record(true);
    verdict.set_is_recorded(memory.record.contains(key));

    if (object.action() == "create") memory.record[key].set_made(true);
    if (object.action() == "keep") memory.record[key].set_created_at(object.index());
    if (object.action() == "forget") memory.record.erase(key);
  }
  if (request.path.ends_with("/apply") && --memory.writes_left == 0) return http::Response::text(500, "cut");
  return http::Response::json(schema::write_json(reply));
}

io::Task<void> serve_record(http::Request& request, http::ResponseWriter& writer) {
  (void)co_await writer.send(answer_about_record(request));
}

Key thing(const std::string& name) { return {"thing", "", name}; }

Declarations folder_of(const Names& things) {
  Declarations folder;
  for (const std::string& one : things) folder.objects[thing(one)] = {.name = one, .fields = {{"value", "1"}}};
  return folder;
}

using Between = std::function<void(Session&, Plan&)>;

class FolderEngine : public testing::Test {
 protected:
  FolderEngine() { memory = {}; }

  // Applies with -prune, and returns the error's text. `between` runs after the plan.
  std::string apply(const Declarations& folder, const Between& between = {}) {
    memory.writes.clear();
    io::start_root(*loop_, drive(folder, between), [this] { loop_->stop(); });
    loop_->run();
    return result_.ok() ? "" : result_.error().message();
  }

  std::vector<Kind> kinds_{MemoryKind<0>::kind(), MemoryKind<1>::kind()};

 private:
  io::Task<Result<>> plan_and_apply(Context& context, Declarations folder, const Between& between) {
    STEPPE_CO_TRY_VOID(context.configure({}));
    Session session{context};
    session.options.set_folder("site");
    folder.record = memory.record;
    STEPPE_CO_TRY(Plan plan, co_await make_plan(session, kinds_, folder, Pruning::kOn));
    if (between) between(session, plan);
    co_return co_await apply_plan(session, folder, plan);
  }

  io::Task<void> drive(const Declarations& folder, const Between& between) {
    http::Server server(*loop_, io::system_rng(), {}, {}, serve_record);
    auto listener = network_->listen(io::Address::parse("127.0.0.1:0").value()).value();
    const std::string address = std::format("http://127.0.0.1:{}", listener->local().port);
    server.serve(std::move(listener));

    std::FILE* output = std::tmpfile();
    Ui ui(output, output, false);
    Context context(*loop_, *network_, io::system_rng(), ui, {{"STEPPE_ADDR", address}});
    result_ = co_await plan_and_apply(context, folder, between);
    (void)std::fclose(output);
    co_await server.stop();
  }

  std::unique_ptr<io::EpollLoop> loop_ = io::EpollLoop::create(1).value();
  std::unique_ptr<io::Network> network_ = io::make_posix_network(*loop_);
  Result<> result_;
};

TEST_F(FolderEngine, WritesInOrderAndPrunesInReverseWhatNothingNeeds) {
  const Key base{"base", "", "z"};
  Declarations user = folder_of({"a"});
  user.objects[thing("a")].needs = {base};
  EXPECT_TRUE(apply(user).contains("neither the folder nor the cluster has the base \"z\""));

  Declarations both = user;
  both.objects[base] = {.name = "z", .fields = {{"value", "1"}}};
  EXPECT_EQ(apply(both), "");
  EXPECT_EQ(memory.writes, (Names{"+z", "+a"}));

  EXPECT_EQ(apply(user), "");
  EXPECT_EQ(memory.writes, Names());
  EXPECT_EQ(apply(folder_of({"b"})), "");
  EXPECT_EQ(memory.writes, (Names{"+b", "-a", "-z"}));
}

TEST_F(FolderEngine, PrunesOnlyWhatItMade) {
  memory.put(thing("found"), "0");
  ASSERT_EQ(apply(folder_of({"found", "own", "remade", "moved", "doubted", "kept"})), "");
  memory.objects.erase(thing("remade"));
  memory.put(thing("remade"), "1");
  memory.record[thing("moved")].set_is_shared(true);
  memory.record[thing("doubted")].set_doubted_in("team");

  EXPECT_EQ(apply(folder_of({"kept"})), "");
  EXPECT_EQ(memory.writes, Names{"-own"});
  EXPECT_EQ(memory.record.size(), 2U);
}

TEST_F(FolderEngine, PruningMostOfAKindIsAHarm) {
  std::string harm;
  const auto read_harm = [&](Session&, Plan& plan) { harm = plan.harms().empty() ? "" : plan.harms()[0].id(); };
  ASSERT_EQ(apply(folder_of({"a", "b", "c", "d", "e", "f"})), "");
  apply(folder_of({"a", "b", "c"}), read_harm);
  EXPECT_EQ(harm, "");
  apply(folder_of({"a"}), read_harm);
  EXPECT_EQ(harm, "prune-most:thing");
  apply(folder_of({}), read_harm);
  EXPECT_EQ(harm, "prune-most:thing");
}

TEST_F(FolderEngine, GoesOnWithoutWhatTheTokenCannotSee) {
  memory.hidden.insert(thing("a"));
  EXPECT_EQ(apply(folder_of({"a", "b"}), [](Session&, Plan& plan) { EXPECT_EQ(plan.unseen(), 1U); }), "");
  EXPECT_EQ(memory.writes, Names{"+b"});
}

TEST_F(FolderEngine, SparesAKindThatIsNeverPruned) {
  ASSERT_EQ(apply(folder_of({"a", "b"})), "");
  kinds_[1].remove = nullptr;
  EXPECT_EQ(apply(folder_of({"a"})), "");
  EXPECT_EQ(memory.objects.size(), 2U);
}

TEST_F(FolderEngine, StopsAtAnObjectThatChangedSinceThePlanAndDoesNotClaimIt) {
  const std::string error =
      apply(folder_of({"a", "b", "c"}), [](Session&, Plan&) { memory.put(thing("b"), "theirs"); });
  EXPECT_EQ(error, "thing \"b\": it was changed in the cluster since the plan");
  EXPECT_EQ(memory.writes, Names{"+a"});

  EXPECT_EQ(apply(folder_of({"a"})), "");
  EXPECT_EQ(memory.writes, Names());
}

TEST_F(FolderEngine, KnowsAllThatItMadeAfterACutAtAnyWrite) {
  for (int cut = 1; cut <= 7; ++cut) {
    memory = {.writes_left = cut};
    EXPECT_TRUE(apply(folder_of({"a", "b", "c"})).contains("cut")) << cut;

    memory.writes_left = INT32_MAX;
    EXPECT_EQ(apply(folder_of({"d"})), "");
    EXPECT_EQ(memory.objects.size(), 1U) << cut;
  }
}

TEST_F(FolderEngine, ASavedPlanCoversOnlyItsOwnChanges) {
  std::string saved;
  const auto save = [&](Session& session, Plan& plan) { saved = SavedPlan::text_of(session, plan, Pruning::kOn); };
  ASSERT_EQ(apply(folder_of({"a"}), save), "");
  const auto is_covered = [&](const Names& things) {
    bool covered = false;
    apply(folder_of(things),
          [&](Session& session, Plan& plan) { covered = SavedPlan::parse(saved)->covers(session, plan).ok(); });
    return covered;
  };

  EXPECT_TRUE(is_covered({"a"}));
  memory.put(thing("a"), "theirs");
  EXPECT_FALSE(is_covered({"a"}));
  EXPECT_FALSE(is_covered({"a", "b"}));
  EXPECT_FALSE(SavedPlan::parse(saved + "thing\tcut").ok());
}

TEST(FolderNames, AnyNameHasOneShortComponentThatIsFoundAgain) {
  SeededRng rng(1);
  const Names pieces{".", "/", "%", "\n", "2F", "a", "ё", "語", "\xff"};
  for (int i = 0; i < 5000; ++i) {
    std::string name;
    const size_t kinds = pieces.size() - rng.below(2);
    for (size_t left = rng.below(rng.chance(1, 2) ? 6 : 200); left > 0; --left) name += pieces[rng.below(kinds)];

    const std::string file = file_name_of(name);
    ASSERT_FALSE(file.contains('/') || file.starts_with('.') || file.size() > 210) << file;
    ASSERT_TRUE(name.size() > 60 || name_of_file(file) == name) << file;
    if (is_utf8(name) && !name.contains('\n')) ASSERT_EQ(file_name_of(name_of_file(file)), file);
  }
  EXPECT_EQ(file_name_of("отчёт/1"), "отчёт%2F1");
}

TEST(FolderFiles, OtherToolsFilesAreKnownByTheirContent) {
  struct Case {
    const char *path, *text;
    bool is_ours;
  };
  const Case cases[] = {
      {"jobs/a/b/web.hcl", "# ours\r\nvariable \"x\" {}\r\n  job web {}", true},
      {"jobs/web.hcl", "locals {\njob \"web\" {", true},
      {"jobs/web.nomad.hcl", "", true},
      {"jobs/web.json", R"({"Job": {"TaskGroups": []}})", true},
      {"jobs/db/volume.nomad.hcl", "type = \"csi\"", false},
      {"jobs/pack/metadata.hcl", "app {}\npack {}", false},
      {"jobs/dashboard.json", R"({"job": "node", "panels": []})", false},
      {"jobs/settings.json", R"({"port": {{ env "PORT" }}})", false},
      {"jobs/web.json", R"({"Job": {"ID": "web",)", true},
      {"jobs/web.json", R"({"Jbo": {"TaskGroups": []}})", true},
      {"jobs/web.json", "", true},
      {"jobs/web.hcl", "\n", true},
      {"jobs/web.hcl", "jobweb\" {\n}", true},
      {"jobs/web.hcl", "jbo \"web\" {\n  task \"t\" {}\n}", true},
      {"namespaces/shop.hcl", "nmae = \"shop\"", true},
      {"pools/gpu.hcl", "node_pol \"gpu\" {}", true},
      {"profiles/seccomp.json", R"({"defaultAction": "SCMP_ACT_ERRNO"})", false},
      {"policies/ops.hcl", "nodes {}", true},
      {"policies/ops.hcl", "namespace \"a\" {\nvariables {\npath \"*\" {}", true},
      {"policies/vault.hcl", "path \"secret/*\" { capabilities = [\"read\"] }", false},
      {"policies/consul.hcl", "node \"a\" {}\nservice_prefix \"\" {}", false},
      {"volumes/data.hcl", "type = \"host", true},
      {"volumes/terragrunt.hcl", "include {}", false},
  };
  for (const Case& one : cases) EXPECT_EQ(is_declaration(one.path, one.text), one.is_ours) << one.path << one.text;
}

TEST(FieldDifference, ShowsValuesAndTheChangedLinesOfTexts) {
  EXPECT_EQ(field_difference({{"a", "1"}, {"b", "2"}, {"t", "x\ny\nz"}}, {{"b", "3"}, {"c", "4"}, {"t", "x\nY\nz"}}),
            (Names{"- a: 1", "~ b: 2 => 3", "+ c: 4", "t:", "  - y", "  + Y"}));
}

}  // namespace
}  // namespace steppe::cli::declared
