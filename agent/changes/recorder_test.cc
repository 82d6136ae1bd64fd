#include "agent/changes/recorder.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <format>
#include <set>

#include "agent/changes/node_ledger.h"
#include "agent/changes/repeats.h"
#include "agent/changes/treatment.h"
#include "agent/endpoint/route.h"
#include "agent/schema/codec.h"
#include "agent/schema/operating.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "init/base/text.h"
#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::changes {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using endpoint::Outcome;
using Descriptor = google::protobuf::Descriptor;
using AnyField = google::protobuf::FieldDescriptor;

constexpr const char* kPlanted = "PLANTED";

bool is_among(std::string_view words, std::string_view word) { return std::ranges::contains(split(words, ' '), word); }

bool is_secret(const AnyField& field) { return field.options().GetExtension(schema::secret); }

// The fields whose text a record may have. All others get the planted secret.
bool is_a_name(const AnyField& field) {
  const std::string_view type = field.containing_type()->name(), name = field.name();
  if (is_secret(field) || field.type() == AnyField::TYPE_BYTES) return false;
  if (name == "key") return type.starts_with("Kv") || field.containing_type()->options().map_entry();
  if (name == "source" || name == "destination") return type.starts_with("Intention");
  if (name == "address") return !field.is_repeated();
  return name.ends_with("name") || (name.ends_with("id") && !name.contains("secret")) ||
         is_among(
             "namespace node_ids variable_path path image machine node nodes service repository tag artifact folder "
             "task instance disk auth_method action role eligibility signal direction user port version target_job "
             "commit type policies login",
             name);
}

void plant(endpoint::Message& message, int depth) {
  const auto* reflection = message.GetReflection();
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const AnyField* field = message.GetDescriptor()->field(i);
    if (field->cpp_type() == AnyField::CPPTYPE_MESSAGE && depth > 0) {
      plant(field->is_repeated() ? *reflection->AddMessage(&message, field)
                                 : *reflection->MutableMessage(&message, field),
            depth - 1);
    } else if (field->cpp_type() == AnyField::CPPTYPE_STRING) {
      const std::string text = is_a_name(*field) ? "x" : field->name() == "cmd" ? "KEY=PLANTED sh" : kPlanted;
      if (field->is_repeated()) reflection->AddString(&message, field, text);
      else reflection->SetString(&message, field, text);
    }
  }
}

class EndedStream final : public endpoint::Stream {
 public:
  explicit EndedStream(std::optional<endpoint::Failure> failure) : failure_(std::move(failure)) {}

  io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline) override {
    if (failure_) co_return *failure_;
    co_return std::unique_ptr<schema::StreamReply>();
  }
  io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply>, io::Deadline) override { co_return Outcome<>(); }
  void finish() override {}

 private:
  std::optional<endpoint::Failure> failure_;
};

// Answers each call with a reply full of secrets, or with `failure`.
class Handlers final : public endpoint::Caller {
 public:
  io::Task<Outcome<std::unique_ptr<endpoint::Message>>> call(Method method, const endpoint::Message& request,
                                                             endpoint::CallContext context) override {
    was_told = context.recorded;
    if (failure) co_return *failure;
    if (method == Method::kChangesReport) reported += static_cast<const schema::ChangeReport&>(request).drafts_size();

    std::unique_ptr<endpoint::Message> reply = endpoint::new_reply(method);
    plant(*reply, 2);
    co_return reply;
  }

  io::Task<Outcome<std::unique_ptr<endpoint::Stream>>> open(Method, const endpoint::Message&,
                                                            endpoint::CallContext) override {
    co_return std::unique_ptr<endpoint::Stream>(std::make_unique<EndedStream>(failure));
  }

  std::optional<endpoint::Failure> failure;
  bool was_told = false;
  int reported = 0;
};

class RecorderTest : public testing::Test, public Ledger {
 protected:
  void name(schema::ChangeDraft&) override {}
  void add(schema::ChangeDraft& draft) override { drafts_.push_back(draft); }
  bool settles_at_once() const override { return true; }
  io::Task<void> settle() override {
    ++settles_;
    co_return;
  }

  io::Task<void> make_call(endpoint::Caller& caller, Method method, const endpoint::Message& request) {
    if (endpoint::row(method).kind != endpoint::Kind::kStream) {
      (void)co_await caller.call(method, request, context_);
      co_return;
    }

    const auto stream = co_await caller.open(method, request, context_);
    (void)co_await (*stream)->receive({});
  }

  // Returns the records of one call.
  std::vector<schema::ChangeDraft> ask(Method method, const endpoint::Message& request) {
    io::start_root(loop_, make_call(*entrance_, method, request), [] {});
    loop_.run_for(1ms);
    return std::exchange(drafts_, {});
  }

  std::vector<schema::ChangeDraft> ask_with_secrets(Method method) {
    const std::unique_ptr<endpoint::Message> request = endpoint::new_request(method);
    plant(*request, 3);
    return ask(method, *request);
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  std::unique_ptr<endpoint::Resolver> resolver_ = endpoint::open_resolver();
  bool serves_ = true;
  Recorder recorder_{loop_, *resolver_, [this] { return serves_; }, [this]() -> Ledger& { return *this; }};
  Handlers handlers_;
  std::unique_ptr<endpoint::Caller> entrance_ = recorder_.at_entrance(handlers_);
  endpoint::CallContext context_{.home = &loop_, .token = Secret(kPlanted), .peer = {.address = "192.0.2.7:4000"}};
  std::vector<schema::ChangeDraft> drafts_;
  int settles_ = 0;
};

bool has_route(Method method) {
  return std::ranges::contains(endpoint::http_routes(), method, &endpoint::HttpRoute::method);
}

TEST_F(RecorderTest, EachWriteOfTheMethodTableHasARecordWithoutSecrets) {
  constexpr std::string_view kChangeNothing =
      "Job.Plan Job.Validate Job.Parse Job.Rights Folder.Plan Folder.Wait Compose.Convert Compose.Open Ingress.Render "
      "Rollout.Plan "
      "Rebalance.Plan Profile.Plan ACL.OIDCAuthURL Content.Write Cluster.RenewServer";
  int writes = 0;
  for (const endpoint::Row& row : endpoint::rows()) {
    handlers_.failure.reset();
    std::vector<schema::ChangeDraft> made = ask_with_secrets(row.method);
    if (row.kind == endpoint::Kind::kWrite && has_route(row.method)) {
      ++writes;
      const auto is_no_read = [](const schema::ChangeDraft& one) { return one.change().kind() != "secret"; };
      const auto count =
          row.method == Method::kBackupSetup ? std::ranges::count_if(made, is_no_read) : std::ssize(made);
      EXPECT_EQ(count, is_among(kChangeNothing, row.name) ? 0 : 1) << row.name;
    }

    handlers_.failure = endpoint::Failure(403, Code::kDenied, kPlanted);
    const std::vector<schema::ChangeDraft> refused = ask_with_secrets(row.method);
    if (has_route(row.method)) {
      ASSERT_FALSE(refused.empty()) << row.name;
      EXPECT_EQ(refused.back().change().result(), "denied") << row.name;
    }

    made.insert(made.end(), refused.begin(), refused.end());
    for (const schema::ChangeDraft& draft : made) {
      EXPECT_EQ(draft.change().action(), row.name);
      EXPECT_EQ(draft.change().address(), "192.0.2.7");
      EXPECT_FALSE(draft.SerializeAsString().contains(kPlanted)) << schema::write_json(draft);
    }
  }
  EXPECT_GT(writes, 150);
}

void find_secret_fields(const Descriptor& type, std::set<const Descriptor*>& seen, std::set<std::string>& found) {
  if (!seen.insert(&type).second) return;

  for (int i = 0; i < type.field_count(); ++i) {
    const AnyField& field = *type.field(i);
    if (is_secret(field)) found.emplace(field.full_name().substr(std::string_view("steppe.schema.").size()));
    if (field.message_type() != nullptr) find_secret_fields(*field.message_type(), seen, found);
  }
}

// A new read whose reply has a field for a secret must be listed in treatment.cc, or its field here.
TEST(Treatment, NoOtherReadAnswersWithASecret) {
  constexpr std::string_view kRedacted =
      "Job.consul_token Job.nomad_token_id Job.vault_token Evaluation.leader_acl Node.secret_id ACLCopy.secret_part "
      "BackupSource.password BackupSource.ticket CSIVolume.secrets CSISnapshot.secrets";
  std::set<const Descriptor*> seen;
  for (const endpoint::Row& row : endpoint::rows()) {
    if (!has_route(row.method) || row.kind != endpoint::Kind::kRead || treatment_of(row.method) == Treatment::kSecret)
      continue;

    std::set<std::string> found;
    find_secret_fields(*endpoint::new_reply(row.method)->GetDescriptor(), seen, found);
    for (const std::string& field : found) EXPECT_TRUE(is_among(kRedacted, field)) << row.name << " " << field;
  }
}

TEST_F(RecorderTest, ShellsAndReadsOfSecretsHaveRecords) {
  for (const Method method : {Method::kAllocationsExec, Method::kAllocationsDebug, Method::kMachineDebug})
    EXPECT_EQ(ask_with_secrets(method).at(0).change().kind(), "shell");
  for (const Method method : {Method::kVariablesRead, Method::kKvRead, Method::kOperatorSnapshotSave})
    EXPECT_EQ(ask_with_secrets(method).at(0).change().kind(), "secret");
  EXPECT_EQ(settles_, 6);

  const std::vector<schema::ChangeDraft> of_backups = ask_with_secrets(Method::kBackupSetup);
  EXPECT_EQ(of_backups.at(0).change().object(), "the backups' secret");
  EXPECT_TRUE(of_backups.at(1).change().detail().contains("new-secret"));

  EXPECT_TRUE(ask_with_secrets(Method::kJobList).empty());
  EXPECT_TRUE(ask_with_secrets(Method::kNodeUpdateStatus).empty());
  context_.token = Secret("a.task's.identity");
  EXPECT_TRUE(ask_with_secrets(Method::kACLGetAuthMethod).empty());
}

TEST_F(RecorderTest, TheFirstServerRecordsAndTellsThoseBehindIt) {
  context_.hops = 1;
  context_.origin = "[2001:db8::1]:5000";
  const schema::Change told = ask_with_secrets(Method::kJobDeregister).at(0).change();
  EXPECT_EQ(told.address(), "[2001:db8::1]");
  EXPECT_EQ(told.via(), "192.0.2.7");
  EXPECT_TRUE(handlers_.was_told);

  serves_ = false;
  EXPECT_TRUE(ask_with_secrets(Method::kJobDeregister).empty());
  EXPECT_FALSE(handlers_.was_told);

  serves_ = true;
  context_.recorded = true;
  EXPECT_TRUE(ask_with_secrets(Method::kJobDeregister).empty());
}

TEST_F(RecorderTest, TheResultIsWhatTheCallerGot) {
  const auto result_of_failure = [this](endpoint::Failure failure) {
    handlers_.failure = std::move(failure);
    const schema::Change change = ask_with_secrets(Method::kJobDeregister).at(0).change();
    return change.kind() + " " + change.result();
  };
  EXPECT_EQ(result_of_failure(endpoint::bad_request("no")), "refusal failed (400)");
  EXPECT_EQ(result_of_failure(Error(Code::kUncertain, "the leader has gone")), "change unknown");

  handlers_.failure.reset();
  EXPECT_EQ(ask_with_secrets(Method::kKvWrite).at(0).change().result(), "conflict");

  schema::VariableWriteRequest renewal;
  renewal.add_lock_operations("lock-renew");
  EXPECT_TRUE(ask(Method::kVariablesApply, renewal).empty());
}

TEST_F(RecorderTest, ARecordSaysWhatWasSet) {
  schema::ClusterSettingsRequest settings;
  (*settings.mutable_values())["pin-images"] = "off";
  (*settings.mutable_values())["kept-pulls"] = "512";
  EXPECT_EQ(ask(Method::kClusterSetSettings, settings).at(0).change().detail(), "kept-pulls=512 pin-images=off");

  schema::NodeUpdateDrainRequest drain;
  EXPECT_EQ(ask(Method::kNodeUpdateDrain, drain).at(0).change().detail(), "disable");
  drain.mutable_drain_spec()->set_deadline(-1);
  EXPECT_EQ(ask(Method::kNodeUpdateDrain, drain).at(0).change().detail(), "force");
}

TEST_F(RecorderTest, RepeatsAreCountedAndAFloodIsBounded) {
  std::stop_source stop;
  io::start_root(loop_, recorder_.run(stop.get_token()), [] {});
  handlers_.failure = endpoint::permission_denied();
  size_t records = 0;
  schema::VariableReadRequest request;
  for (int i = 0; i < 3000; ++i) {
    request.set_variable_path(i < 100 ? "same" : std::to_string(i));
    records += ask(Method::kVariablesRead, request).size();
  }
  EXPECT_EQ(records, Repeats::kMostOfKind);
  EXPECT_EQ(settles_, 0);

  loop_.run_for(1min);
  ASSERT_EQ(drafts_.size(), 2U);
  EXPECT_EQ(drafts_[0].change().count(), 99);
  EXPECT_EQ(records + drafts_[0].change().count() + drafts_[1].change().count(), 3000U);
  stop.request_stop();
  loop_.run_for(1s);
}

TEST_F(RecorderTest, ANodesRecordsWaitForAServerAndRefusalsLeaveThemRoom) {
  NodeLedger ledger(loop_, handlers_, {}, [] { return NodeLedger::Node{"n", Secret("s")}; });
  std::stop_source stop;
  io::start_root(loop_, ledger.run(stop.get_token()), [] {});
  handlers_.failure = endpoint::no_cluster_leader();

  schema::ChangeDraft draft;
  draft.mutable_change()->set_kind("refusal");
  for (int i = 0; i < 5000; ++i) ledger.add(draft);
  draft.mutable_change()->set_kind("shell");
  ledger.add(draft);
  loop_.run_for(10min);
  EXPECT_FALSE(ledger.settles_at_once());

  handlers_.failure.reset();
  loop_.run_for(3min);
  EXPECT_EQ(handlers_.reported, NodeLedger::kMostWaiting / 2 + 1);
  stop.request_stop();
  loop_.run_for(1s);
}

}  // namespace
}  // namespace steppe::changes
