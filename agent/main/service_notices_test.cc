#include "agent/main/service_notices.h"

#include <gtest/gtest.h>

#include <vector>

#include "init/io/scope.h"
#include "tests/sim/sim_loop.h"

namespace steppe::agent {
namespace {

using std::chrono::seconds;

class ServiceNotices : public testing::Test {
 protected:
  ~ServiceNotices() override {
    scope_.request_stop();
    loop_.run_for(seconds(1));
  }
  Tell tell() {
    return [this](const std::string& words) { told_.push_back(words); };
  }

  SeededRng rng_{1};
  sim::SimLoop loop_{rng_};
  io::Scope scope_{loop_};
  std::vector<std::string> told_;
};

TEST_F(ServiceNotices, a_sign_of_life_comes_at_half_of_the_limit) {
  scope_.spawn(tell_alive(loop_, seconds(60), [] { return true; }, tell(), scope_.token()));
  loop_.run_for(seconds(29));
  EXPECT_EQ(told_.size(), 0u);
  loop_.run_for(seconds(272));
  EXPECT_EQ(told_, std::vector<std::string>(10, "WATCHDOG=1"));
}

TEST_F(ServiceNotices, another_loop_that_stands_still_keeps_it_silent) {
  bool turns = false;
  scope_.spawn(tell_alive(loop_, seconds(60), [&] { return turns; }, tell(), scope_.token()));
  loop_.run_for(seconds(50));
  EXPECT_EQ(told_.size(), 0u);
  turns = true;
  loop_.run_for(seconds(4));
  EXPECT_EQ(told_.size(), 1u) << "late, but within the limit";
  turns = false;
  loop_.run_for(seconds(600));
  EXPECT_EQ(told_.size(), 1u);
}

TEST_F(ServiceNotices, the_standing_is_told_when_it_changes) {
  Standing standing{.server_leads = false, .client_connected = false};
  scope_.spawn(tell_standing(loop_, [&] { return standing; }, tell(), scope_.token()));
  loop_.run_for(seconds(60));
  standing = {true, true};
  loop_.run_for(seconds(60));
  EXPECT_EQ(told_, (std::vector<std::string>{"STATUS=server looks for a leader, client looks for servers", "STATUS=server leads the cluster, client is connected to this server"}));
}

TEST_F(ServiceNotices, a_standing_that_announces_its_changes_is_not_polled) {
  io::Event changed(loop_);
  int looks = 0;
  const auto look = [&] { return Standing{.client_connected = ++looks > 1}; };
  scope_.spawn(tell_standing(loop_, look, tell(), scope_.token(), &changed));
  loop_.run_for(seconds(60));
  changed.pulse();
  loop_.run_for(seconds(60));
  EXPECT_EQ(looks, 2);
  EXPECT_EQ(told_.back(), "STATUS=client is connected to a server");

  scope_.request_stop();
  loop_.run_for(seconds(1));
}

TEST(Standing, names_only_the_roles_that_there_are) {
  EXPECT_EQ(standing_text({.server_leads = true, .client_connected = {}}), "server leads the cluster");
  EXPECT_EQ(standing_text({.server_leads = {}, .client_connected = false}), "client looks for servers");
  EXPECT_EQ(standing_text({.server_leads = true, .client_connected = {}, .awaits_bootstrap = true}),
            "server leads the cluster; for the first token: steppe acl bootstrap");
}

}  // namespace
}  // namespace steppe::agent
