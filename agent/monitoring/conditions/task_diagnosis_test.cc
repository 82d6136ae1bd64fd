#include "agent/monitoring/conditions/task_diagnosis.h"

#include <gmock/gmock.h>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/task_cause.h"

namespace steppe::conditions {
namespace {

using schema::TaskCause;
using testing::HasSubstr;

Diagnosis diagnose_event(const std::string& type, const std::string& message, const TaskCause& cause = {}) {
  schema::Allocation alloc;
  alloc.set_namespace_("default");
  schema::TaskEvent& event = *(*alloc.mutable_task_states())["t"].add_events();
  event.set_type(type);
  event.set_message(message);
  cause.write_to(*event.mutable_details());
  return why_unhealthy(alloc).value_or(Diagnosis());
}

TEST(TaskDiagnosis, AdvisesByTheCauseAndNotByTheSentence) {
  EXPECT_THAT(diagnose_event("Template", "?", {TaskCause::Kind::kVariableMissing, "db", "", "shop"}).next_step.text(),
              HasSubstr("shop db KEY=VALUE"));
  EXPECT_THAT(diagnose_event("Template", "?", {TaskCause::Kind::kKeyMissing, "a(b)@c"}).cause,
              HasSubstr("key a(b)@c,"));
  EXPECT_THAT(diagnose_event("Driver Failure", "?", {TaskCause::Kind::kNodeForbids}).next_step.text(),
              HasSubstr("allow it"));
  EXPECT_THAT(diagnose_event("Driver Failure", "no file \"not allowed on this node\"").next_step.text(),
              HasSubstr("correct the job"));
  EXPECT_THAT(diagnose_event("Driver Failure", "?").next_step.text(), HasSubstr("job eval -force-reschedule"));
}

TEST(TaskDiagnosis, KeepsWhatAScriptWroteOutOfTheCause) {
  const std::string verdict = "check \"c\" is critical";
  for (const TaskCause& cause : {TaskCause{TaskCause::Kind::kCheckFails, "c", verdict}, TaskCause()}) {
    const Diagnosis found = diagnose_event("Alloc Unhealthy", verdict + ": HTTP secret", cause);
    EXPECT_EQ(found.cause, verdict);
    EXPECT_EQ(found.check_output, "HTTP secret");
  }
}

TEST(TaskDiagnosis, AddsTheDriversWarningsButNoNoticeAboutTheHost) {
  schema::Allocation alloc;
  schema::TaskState& state = (*alloc.mutable_task_states())["t"];
  state.set_failed(true);
  for (const auto& [kind, text] :
       {std::pair(TaskCause::Kind::kHostNotice, "no cgroups"), {TaskCause::Kind::kDriverWarning, "no file"}}) {
    schema::TaskEvent& event = *state.add_events();
    event.set_message(text);
    TaskCause{kind}.write_to(*event.mutable_details());
  }
  state.add_events()->set_type("Terminated");
  state.mutable_events()->rbegin()->set_exit_code(3);

  EXPECT_EQ(why_unhealthy(alloc).value_or(Diagnosis()).cause, "task \"t\" exited with code 3; no file");
}

TEST(TaskDiagnosis, QuotesTheWaitsOfEarlierReleases) {
  EXPECT_THAT(diagnose_event("Template", "Missing: kv.block(a)").cause,
              HasSubstr("cannot start yet: Missing: kv.block(a)"));
  EXPECT_THAT(diagnose_event("Task Setup", "Waiting for volume v: away").cause, HasSubstr("volume v: away"));
  EXPECT_EQ(diagnose_event("Task Setup", "Building Task Directory").cause, "");
}

}  // namespace
}  // namespace steppe::conditions
