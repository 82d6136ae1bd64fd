#include "agent/monitoring/notifications/notifier.h"

#include <fstream>

#include "agent/monitoring/conditions/test_watched_cluster.h"
#include "agent/monitoring/notifications/presets.h"
#include "agent/schema/codec.h"

namespace steppe::notifications {
namespace {

using namespace std::chrono_literals;

schema::NotificationRequest target_request(const std::string& json) {
  schema::NotificationRequest request;
  EXPECT_TRUE(schema::read_json(json, &request).ok()) << json;
  if (request.name().empty()) request.set_name("ops");
  if (request.target().type().empty()) request.mutable_target()->set_type("webhook");
  if (request.secrets().url().empty()) request.mutable_secrets()->set_url("https://hooks.example/s3cret");
  return request;
}

class Notifications : public conditions::WatchedCluster {
 protected:
  Notifications() {
    notifier.add_methods(*cluster.dispatcher);
    duties.spawn(notifier.run(duties.token()));
  }

  void set_target(const std::string& json) { cluster.call<Method::kNotificationApply>(target_request(json)); }

  io::Task<Result<>> receive(Post post) {
    ++attempts;
    post.on_retry_after(retry_after);
    if (refuses) co_return Error(Code::kUnavailable, "refused");
    bodies.push_back(std::move(post.body));
    co_return Result<>();
  }

  Notifier notifier{cluster.server->core(), monitor,
                    [this](Post post, const std::stop_token&) { return receive(std::move(post)); }};
  std::string shop = deploy("shop", 1)[0], wiki = deploy("wiki", 1)[0];
  std::vector<std::string> bodies;
  int attempts = 0;
  Duration retry_after{};
  bool refuses = false;
};

TEST_F(Notifications, OneGroupedMessageLeavesAtOnceAndAnElectionRepeatsNothing) {
  set_target("{}");
  pass(3s);
  report_check(shop, "critical");
  report_check(wiki, "critical");
  pass(2s);
  ASSERT_EQ(bodies.size(), 1U);
  EXPECT_TRUE(bodies[0].contains("2 new problems"));
  EXPECT_FALSE(bodies[0].contains("private"));

  elect_again();
  pass(100s);
  report_check(shop, "passing");
  pass(2s);
  ASSERT_EQ(bodies.size(), 2U);
  EXPECT_TRUE(bodies[1].contains("[resolved] job shop"));
  for (const std::string& entry : cluster.log.entries) EXPECT_FALSE(entry.contains("s3cret"));
}

TEST_F(Notifications, OmittedSecretsStayUnlessTheyAreClearedOrTheReceiverChanges) {
  const auto after = [&](const std::string& json) {
    set_target(R"({"Secrets":{"Headers":{"Authorization":"a"},"BodyTemplate":"t"}})");
    set_target(json);
    const schema::NotificationSecrets secrets = open_target(cluster.server->core(), "ops")->secrets;
    return std::to_string(secrets.headers_size()) + secrets.body_template();
  };
  EXPECT_EQ(after(R"({"Secrets":{"URL":"https://hooks.example/new"}})"), "1t");
  EXPECT_EQ(after(R"({"Secrets":{"URL":"https://other.example/s3cret"}})"), "0t");
  EXPECT_EQ(after(R"({"Secrets":{"BodyTemplate":""}})"), "1");
  EXPECT_EQ(after(R"({"ClearHeaders":true})"), "0t");
}

TEST_F(Notifications, ADeadReceiverIsTriedLessOftenAndThenToldOnce) {
  set_target(R"({"Target":{"Jobs":["sh*"]},"Secrets":{"BodyTemplate":"{{ range .Begun }}{{ .JobID }}{{ end }}"}})");
  refuses = true;
  report_check(shop, "critical");
  report_check(wiki, "critical");
  pass(120s);
  EXPECT_LT(attempts, 12);
  EXPECT_EQ(cluster.call<Method::kNotificationList>({}).targets(0).last_error(), "refused");

  refuses = false;
  pass(70s);
  EXPECT_EQ(bodies, std::vector<std::string>{"shop"});
}

TEST_F(Notifications, AFailedTestShowsFromTheStartUntilADeliveryOrAnEdit) {
  const auto last_error = [&] { return cluster.call<Method::kNotificationList>({}).targets(0).last_error(); };
  const auto fail_test = [&] {
    refuses = true;
    EXPECT_EQ(cluster.failure<Method::kNotificationTest>(target_request("{}")).http_status(), 500);
    refuses = false;
  };
  pass(3s);

  set_target("{}");
  fail_test();
  EXPECT_EQ(last_error(), "refused");
  pass(10s);
  EXPECT_EQ(last_error(), "refused");

  set_target(R"({"Target":{"Severity":"info"}})");
  EXPECT_EQ(last_error(), "");
  fail_test();
  pass(10s);
  EXPECT_EQ(last_error(), "refused");

  report_check(shop, "critical");
  pass(3s);
  EXPECT_EQ(last_error(), "");
}

TEST_F(Notifications, ARefusingTargetGetsItsPauseAndIsAConditionAcrossElections) {
  refuses = true;
  retry_after = 100s;
  set_target(R"({"Target":{"Type":"heartbeat","Interval":"10s"}})");
  pass(90s);
  EXPECT_EQ(attempts, 1);

  elect_again();
  pass(3s);
  EXPECT_EQ(account(), "notification-failing: Notifications do not reach the target \"ops\": refused.\n");

  refuses = false;
  pass(110s);
  EXPECT_EQ(account(), "");
}

TEST_F(Notifications, ADeadNodeOutlastsItsCollectionAndEndsAsRemoved) {
  set_target(R"({"Target":{"Kinds":["node-down"]}})");
  cluster.run_for(25h);
  ASSERT_EQ(cluster.snapshot().node_count(), 0U);
  EXPECT_TRUE(account().contains("node-down")) << account();
  ASSERT_EQ(bodies.size(), 1U);

  cluster.call<Method::kSystemGarbageCollect>({});
  cluster.run_for(5s);
  ASSERT_EQ(bodies.size(), 2U);
  EXPECT_TRUE(bodies[1].contains(R"("EndReason":"removed")") && !bodies[1].contains("resolved")) << bodies[1];
}

TEST(RetryAfter, IsSecondsOrADateWithinTheLimit) {
  const std::pair<const char*, Duration> cases[] = {{" 60 ", 60s},
                                                    {"2.5", 2s},
                                                    {"Thu, 01 Jan 1970 00:02:00 GMT", 120s},
                                                    {"9999999999999", kLongestRetryAfter},
                                                    {"-4", 0s},
                                                    {"soon", 0s},
                                                    {"", 0s}};
  for (const auto& [text, pause] : cases) EXPECT_EQ(parse_retry_after(text, {}), pause) << text;
}

TEST_F(Notifications, AFullLogNeitherStopsNorRepeatsAMessage) {
  set_target("{}");
  report_check(shop, "critical");
  cluster.log.failing = true;
  cluster.run_for(8s);
  EXPECT_EQ(bodies.size(), 1U);
}

TEST_F(Notifications, AHeartbeatIsSentUntilItsTargetIsDeleted) {
  set_target(R"({"Target":{"Type":"heartbeat","Interval":"10s"}})");
  pass(26s);
  cluster.call<Method::kNotificationDelete>(target_request("{}"));
  pass(30s);
  EXPECT_EQ(bodies.size(), 3U);
}

TEST_F(Notifications, BadTargetsAreRefused) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"Name":"a/b"})", "name has"},
      {R"({"Target":{"Type":"mail"}})", "must be one of"},
      {R"({"Target":{"Type":"telegram"}})", "chat ID"},
      {R"({"Target":{"Kinds":["node-dwon"]}})", "node-down"},
      {R"({"Target":{"Severity":"high"}})", "severity"},
      {R"({"Target":{"Interval":"1m"}})", "only a heartbeat"},
      {R"({"Target":{"Type":"heartbeat","Jobs":["a"]}})", "no filter"},
      {R"({"Secrets":{"URL":"file:///a"}})", "http://"},
      {R"({"Secrets":{"Headers":{"A":"b\r\nC: d"}}})", "one line"},
      {R"({"Secrets":{"BodyTemplate":"{{ range .Ended }}{{ .Cuase }}{{ end }}"}})", "Cuase"},
  };
  for (const auto& [json, expected] : cases) {
    const endpoint::Failure refusal = cluster.failure<Method::kNotificationApply>(target_request(json));
    EXPECT_EQ(refusal.http_status(), 400) << json;
    EXPECT_TRUE(refusal.message().contains(expected)) << refusal.message();
  }
}

TEST(StoredRows, ThoseOfTheFirstVersionAreRead) {
  std::map<std::string, std::string> rows;
  std::ifstream file("tests/data/conditions-1.tsv");
  for (std::string type, value; file >> type >> value;) rows[type] = unhex(value).value();

  Target target;
  schema::Notification message;
  schema::RollingRestart restart;
  ASSERT_TRUE(target.settings.ParseFromString(rows["NotificationTarget"]));
  ASSERT_TRUE(target.secrets.ParseFromString(rows["NotificationSecrets"]));
  ASSERT_TRUE(message.add_ended()->ParseFromString(rows["Condition"]));
  ASSERT_TRUE(restart.ParseFromString(rows["RollingRestart"]));

  const Post post = compose(target, message, {}).value();
  EXPECT_TRUE(wants(target.settings, message.ended(0)));
  EXPECT_EQ(post.url, "https://chat.example/bot1/sendMessage");
  EXPECT_TRUE(post.body.contains("[resolved] job backup: The last run failed."));
  EXPECT_EQ(restart.restarts_before().at("web"), 3U);
}

TEST(Presets, ACommandIsSentAsItIsOrNotAtAll) {
  schema::Notification message = test_message("global", {1});
  const auto sent = [&](const std::string& next_step) {
    message.mutable_begun(0)->set_next_step(next_step);
    return compose(checked_target(target_request(R"({"Target":{"Type":"discord"}})")).value(), message, {2})
        .value()
        .body;
  };

  EXPECT_TRUE(sent("`steppe job stop 'a;b'`.").contains("`steppe job stop 'a;b'`."));
  EXPECT_FALSE(sent("`steppe job stop " + std::string(900, 'a') + "`.").contains("job stop"));
}

TEST(Presets, NamesStayTextAndLongListsAreCut) {
  schema::Notification message = test_message("global", {1});
  message.mutable_begun(0)->set_subject("job <!channel> ``` \"");
  for (int i = 0; i < 99; ++i) *message.add_begun() = schema::Condition(message.begun(0));

  const auto sent = [&](const std::string& settings, const std::string& field) {
    const Post post =
        compose(checked_target(target_request("{\"Target\":" + settings + "}")).value(), message, {2}).value();
    schema::Value body;
    EXPECT_EQ(schema::read_json(post.body, &body).ok(), !field.empty());
    return field.empty() ? post.body : body.object().fields().at(field).text();
  };
  EXPECT_TRUE(sent(R"({"Type":"slack"})", "text").contains("job &lt;!channel&gt;"));
  EXPECT_TRUE(sent(R"({"Type":"discord"})", "content").contains("<!channel> ''' \""));
  EXPECT_LE(sent(R"({"Type":"discord"})", "content").size(), 2000U);
  EXPECT_EQ(sent(R"({"Type":"telegram","ChatID":"-7"})", "chat_id"), "-7");
  EXPECT_TRUE(sent(R"({"Type":"ntfy"})", "").ends_with("more: see steppe health"));
}

}  // namespace
}  // namespace steppe::notifications
