// The engine with two kinds whose objects are in memory, against an agent that has only variables.
#include <gtest/gtest.h>

#include <format>
#include <functional>

#include "agent/cli/declared/apply.h"
#include "agent/cli/declared/saved_plan.h"
#include "agent/cli/declared_base/difference.h"
#include "agent/http/server.h"
#include "agent/schema/codec.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/epoll_loop.h"
#include "init/io/posix_net.h"

namespace steppe::cli::declared {
namespace {

using Names = std::vector<std::string>;

// A kind's functions take no state of their own.
struct MemoryCluster {
  std::map<Key, Object> objects;
  std::map<std::string, schema::Variable> variables;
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

http::Response answer_about_variables(const http::Request& request) {
  if (memory.writes_left == 0) return http::Response::text(500, "cut");
  if (request.path == "/v1/vars") {
    Names all;
    for (const auto& [path, variable] : memory.variables) all.push_back(std::format(R"({{"Path":"{}"}})", path));
    return http::Response::json("[" + join(all, ",") + "]");
  }

  schema::Variable& variable = memory.variables[request.path.substr(std::string_view("/v1/var/").size())];
  if (request.method == "PUT") {
    if (request.query.value("cas") != std::to_string(variable.modify_index())) return http::Response::text(409, "");
    EXPECT_LT(request.body.size(), 64U << 10);
    EXPECT_TRUE(schema::read_json(request.body, &variable).ok());
    variable.set_modify_index(++memory.index);
    if (--memory.writes_left == 0) return http::Response::text(500, "cut");
  }
  return http::Response::json(schema::write_json(variable));
}

io::Task<void> serve_variables(http::Request& request, http::ResponseWriter& writer) {
  (void)co_await writer.send(answer_about_variables(request));
}

Key thing(const std::string& name) { return {"thing", "", name}; }

Declarations folder_of(const Names& things, const std::string& name = "site") {
  Declarations folder{name, {}};
  for (const std::string& one : things) folder.objects[thing(one)] = {.name = one, .fields = {{"value", "1"}}};
  return folder;
}

class FolderEngine : public testing::Test {
 protected:
  FolderEngine() { memory = {}; }

  // Applies with -prune, and returns the error's text. `between` runs after the plan.
  std::string apply(const Declarations& folder, const std::function<void(Plan&)>& between = {}) {
    memory.writes.clear();
    io::start_root(*loop_, drive(folder, between), [this] { loop_->stop(); });
    loop_->run();
    return result_.ok() ? "" : result_.error().message();
  }

  std::vector<Kind> kinds_{MemoryKind<0>::kind(), MemoryKind<1>::kind()};

 private:
  io::Task<Result<>> plan_and_apply(Context& context, const Declarations& folder,
                                    const std::function<void(Plan&)>& between) {
    STEPPE_CO_TRY_VOID(context.configure({}));
    Session session{context};
    STEPPE_CO_TRY(Plan plan, co_await make_plan(session, kinds_, folder, Pruning::kOn));
    if (between) between(plan);
    co_return co_await apply_plan(session, plan);
  }

  io::Task<void> drive(const Declarations& folder, const std::function<void(Plan&)>& between) {
    http::Server server(*loop_, io::system_rng(), {}, {}, serve_variables);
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

TEST_F(FolderEngine, PrunesOnlyWhatItMadeOrAdopted) {
  memory.put(thing("found"), "0");
  ASSERT_EQ(apply(folder_of({"found", "own", "remade", "moved", "kept"})), "");
  memory.objects.erase(thing("remade"));
  memory.put(thing("remade"), "1");
  ASSERT_EQ(apply(folder_of({"moved", "theirs"}, "other"), adopt_objects), "");

  EXPECT_EQ(apply(folder_of({"kept"})), "");
  EXPECT_EQ(memory.writes, Names{"-own"});
  EXPECT_EQ(apply(folder_of({"theirs"}, "other")), "");
  EXPECT_EQ(memory.writes, Names{"-moved"});
}

TEST_F(FolderEngine, SparesAllForAnEmptyFolderOrAKindThatIsNeverPruned) {
  ASSERT_EQ(apply(folder_of({"a", "b"})), "");
  EXPECT_TRUE(apply(folder_of({})).contains("declares nothing"));
  kinds_[1].remove = nullptr;
  EXPECT_EQ(apply(folder_of({"a"})), "");
  EXPECT_EQ(memory.objects.size(), 2U);
}

TEST_F(FolderEngine, StopsAtAnObjectThatChangedSinceThePlanAndDoesNotClaimIt) {
  const std::string error = apply(folder_of({"a", "b", "c"}), [](Plan&) { memory.put(thing("b"), "theirs"); });
  EXPECT_EQ(error, "thing \"b\": it was changed in the cluster since the plan");
  EXPECT_EQ(memory.writes, Names{"+a"});

  EXPECT_EQ(apply(folder_of({"a"})), "");
  EXPECT_EQ(memory.writes, Names());
}

TEST_F(FolderEngine, StopsWhenAnotherApplyWritesTheRecord) {
  const auto race = [](Plan&) { memory.variables["steppe/folders/site/0"].set_modify_index(9); };
  EXPECT_TRUE(apply(folder_of({"a"}), race).contains("another apply"));
  EXPECT_TRUE(memory.objects.empty());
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

TEST_F(FolderEngine, SplitsALargeRecord) {
  Names many(300, std::string(250, 'x'));
  for (size_t i = 0; i < many.size(); ++i) many[i] += std::to_string(i);
  ASSERT_EQ(apply(folder_of(many)), "");
  EXPECT_GT(memory.variables.size(), 1U);

  EXPECT_EQ(apply(folder_of({"a"})), "");
  EXPECT_EQ(memory.objects.size(), 1U);
}

TEST_F(FolderEngine, ReadsTheFirstFormatAndKeepsKindsThatItDoesNotKnow) {
  schema::Variable& page = memory.variables["steppe/folders/site/0"];
  const std::string stored = read_input_file("tests/data/folder-record-1.json", Bytes::kib(4), Input::kText).value();
  ASSERT_TRUE(schema::read_json(stored, &page).ok());
  const std::string lines = page.items().at("objects");

  Record record;
  ASSERT_EQ(apply(folder_of({"a"}), [&](Plan& plan) { record = plan.record; }), "");
  EXPECT_EQ(record.entry({"job", "shop", "web/eu"}), (Record::Entry{true, 41, ""}));
  EXPECT_EQ(record.entry({"job", "default", "migrate"}), (Record::Entry{false, 0, "5fb8c2e1"}));
  EXPECT_TRUE(page.items().at("objects").starts_with(lines));

  (*page.mutable_items())["format"] = "2";
  EXPECT_TRUE(apply(folder_of({"b"})).contains("unknown format"));
}

TEST_F(FolderEngine, ASavedPlanCoversOnlyItsOwnChanges) {
  std::string saved;
  ASSERT_EQ(apply(folder_of({"a"}), [&](Plan& plan) { saved = SavedPlan::text_of(plan, Pruning::kOn); }), "");
  const auto is_covered = [&](const Names& things) {
    bool covered = false;
    apply(folder_of(things), [&](Plan& plan) { covered = SavedPlan::parse(saved).value().covers(plan).ok(); });
    return covered;
  };

  EXPECT_TRUE(is_covered({"a"}));
  memory.put(thing("a"), "theirs");
  EXPECT_FALSE(is_covered({"a"}));
  EXPECT_FALSE(is_covered({"a", "b"}));
  EXPECT_FALSE(SavedPlan::parse(saved + "thing\tcut").ok());
}

TEST(FolderNames, AnyBytesSurviveALineAndStayInOneComponent) {
  SeededRng rng(1);
  const auto draw = [&] {
    std::string text(rng.below(6), ' ');
    for (char& c : text) c = rng.chance(1, 2) ? "./%\t\n2F"[rng.below(7)] : static_cast<char>(rng.next());
    return text;
  };

  for (int i = 0; i < 5000; ++i) {
    const Key key{draw(), draw(), draw()};
    const Names values{draw()};
    ASSERT_EQ(parse_keyed_lines(keyed_line(key, values), 1).value(), (KeyedLines{{key, values}}));
    ASSERT_FALSE(file_name_of(key.name).contains('/') || file_name_of(key.name).starts_with('.'));
  }
}

TEST(FieldDifference, ShowsValuesAndTheChangedLinesOfTexts) {
  EXPECT_EQ(field_difference({{"a", "1"}, {"b", "2"}, {"t", "x\ny\nz"}}, {{"b", "3"}, {"c", "4"}, {"t", "x\nY\nz"}}),
            (Names{"- a: 1", "~ b: 2 => 3", "+ c: 4", "t:", "  - y", "  + Y"}));
}

}  // namespace
}  // namespace steppe::cli::declared
