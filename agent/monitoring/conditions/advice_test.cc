#include "agent/monitoring/conditions/advice.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "agent/cli/core/command.h"
#include "agent/endpoint/route.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/rights/task_rules.h"

namespace steppe::conditions {
namespace {

schema::Condition advised(const Advice& advice) {
  schema::Condition condition;
  advice.append_to(condition);
  return condition;
}

std::vector<Advice> data_steps(const std::string& name) {
  const steps::Named named{"red", name};
  const steps::Copy copy{named, name, name};

  return {steps::keep_copy(copy),
          steps::release_copy(copy),
          steps::accept_loss(named, name),
          steps::restore_backup(named, name),
          steps::refresh_standby(copy),
          steps::fail_over(copy),
          steps::fail_over_replacing(copy),
          steps::dismiss_restore(named),
          steps::save_snapshot(),
          steps::show_backups(),
          steps::set_up_backups(),
          steps::run_backups(),
          steps::resume_backups(),
          steps::rebuild_from_backups(),
          steps::verify_backups(),
          steps::show_backup_secret(),
          steps::back_up_edge_nodes(),
          steps::restore_all(),
          steps::restore_snapshot(),
          steps::print_recovery_key(),
          steps::list_content("default"),
          steps::restore_content(),
          steps::give_up_content("default"),
          steps::settle_bind("-keep", name)};
}

std::vector<Advice> cluster_steps(const std::string& name) {
  return {steps::ingress_status(),
          steps::ingress_log(),
          steps::restart_ingress(),
          steps::enable_ingress(),
          steps::replace_ingress(),
          steps::choose_authority(),
          steps::float_ingress(),
          steps::rotate_ingress_root(),
          steps::add_address("red"),
          steps::add_address("red", name),
          steps::list_addresses(),
          steps::add_server(),
          steps::join_server(),
          steps::recover_quorum(),
          steps::add_notification_target(),
          steps::publish_image(),
          steps::enable_netboot(),
          steps::catch_up(),
          steps::catch_up(name),
          steps::catch_up_automatically(),
          steps::forgive_image("11111111", "0123456789abcdef"),
          steps::finalize_upgrade(),
          steps::resume_scheduler({})};
}

std::vector<Advice> other_steps(const std::string& name) {
  const std::string id = "11111111-2222-4333-8444-555555555555";
  const steps::Named named{"red", name}, alloc{"red", id};
  const steps::Member member{id, name};
  schema::ACLPolicy policy;
  policy.set_name("policy");
  policy.mutable_job()->set_job_id(name);
  policy.mutable_job()->set_task(name);

  return {steps::alloc_status(alloc),
          steps::alloc_checks(alloc),
          steps::task_output(alloc, name),
          steps::task_errors(alloc, name),
          steps::job_status(named),
          steps::list_nodes(),
          steps::node_details(id),
          steps::machine_logs(id),
          steps::machine_extensions(id),
          steps::machine_disks(id),
          steps::reboot_machine(id),
          steps::repair_machine(id),
          steps::list_volumes("red"),
          steps::follow_move(named, id),
          steps::server_health(),
          steps::rollout_status(),
          steps::list_profiles(),
          steps::channel_status(),
          steps::some_alloc_status(),
          steps::some_node_details(),
          steps::redeploy_job(named),
          steps::revert_job(named),
          steps::revert_job_to(named, 1, 2),
          steps::put_variable(named),
          steps::put_some_variable("red"),
          steps::attach_policy(named),
          steps::create_volume("red"),
          steps::change_volume(named),
          steps::join_cluster(),
          steps::demote_member(member),
          steps::stop_job(named),
          steps::restart_job(named),
          steps::grant_job(named),
          steps::apply_policy(policy),
          steps::allow_call(name, name),
          steps::end_drain(id),
          steps::make_ineligible(id),
          steps::job_devices(named),
          steps::release_to_device(named, id),
          steps::drain_with_data(id),
          steps::cancel_move({named, id, "named volume", ""}),
          steps::collect_allocs(id),
          steps::remove_server(member),
          steps::remove_peer(id),
          steps::revert_profile(name),
          steps::delete_profile(name),
          steps::evaluate_job(named),
          steps::reschedule_job(named),
          steps::dismiss_restart(named),
          steps::make_eligible(id),
          steps::prune_images(id),
          steps::test_target(name),
          steps::remove_member(member, id),
          steps::purge_node(id)};
}

std::vector<Advice> every_step(const std::string& name) {
  std::vector<Advice> all = data_steps(name);
  std::ranges::move(cluster_steps(name), std::back_inserter(all));
  std::ranges::move(other_steps(name), std::back_inserter(all));
  return all;
}

// The usage has "<job>" for an operand that is required, and "[node]" or "[<node>]" for one that is not.
void expect_operands(std::string_view usage, size_t given) {
  const auto required = static_cast<size_t>(std::ranges::count(usage.substr(0, usage.find('[')), '<'));
  EXPECT_GE(given, required) << usage;
  EXPECT_LE(given, required + static_cast<size_t>(std::ranges::count(usage, '['))) << usage;
}

TEST(NextSteps, TheCommandLineAcceptsEachWhateverTheNames) {
  for (const char* name : {"shop", "web server", "-purge", "--", "it's `r&d` $(id)"}) {
    for (const Advice& step : every_step(name)) {
      SCOPED_TRACE(step.text());
      const schema::AdviceCommand command = advised(step).advice(0).command();
      std::vector<std::string> words(command.args().begin(), command.args().end());
      const cli::Found found = cli::find_command(words);
      ASSERT_TRUE(found.command != nullptr && found.command->run != nullptr);

      std::vector<cli::Spec> specs = cli::common_flags();
      specs.insert(specs.end(), found.command->flags.begin(), found.command->flags.end());
      words.erase(words.begin(), words.begin() + static_cast<ptrdiff_t>(found.words));
      const Result<cli::Flags> flags = cli::Flags::parse(specs, words);
      ASSERT_TRUE(flags.ok()) << flags.error().message();
      EXPECT_FALSE(flags->given("purge"));
      if (!flags->given("all")) expect_operands(found.command->arguments, flags->words().size());
    }
  }
}

// agent/ui/tests/dead_ends.js checks that every step is listed here, and that the pages exist.
TEST(NextSteps, EachHasAButtonOrAPageOrNeedsAShell) {
  for (const Advice& step : every_step("shop")) {
    SCOPED_TRACE(step.text());
    const schema::AdviceCommand& command = step.only_step().command();
    EXPECT_EQ(int{command.has_call()} + int{command.has_link()} + int{command.needs_shell()}, 1);
    if (!command.has_call()) continue;

    const schema::AdviceCall& call = command.call();
    const std::string path = call.path().substr(0, call.path().find('?'));
    EXPECT_NE(endpoint::match_route(*endpoint::parse_verb(call.method()), path).route, nullptr) << path;
    EXPECT_FALSE((call.label() + " " + call.question()).contains(" -"));
  }
}

TEST(NextSteps, TheSentenceAndTheCallComeFromTheSameNames) {
  const schema::Condition condition = advised("run\nthis: " + steps::evaluate_job({"red", "-r&d/x"}) + ", then wait");
  EXPECT_EQ(condition.next_step(), "Run this: `steppe job eval -namespace red -- '-r&d/x'`, then wait.");
  ASSERT_EQ(condition.advice_size(), 3);
  EXPECT_EQ(*condition.advice(1).command().args().rbegin(), "-r&d/x");
  EXPECT_EQ(condition.advice(1).command().call().path(), "/v1/job/-r%26d%2Fx/evaluate?namespace=red");
}

TEST(NextSteps, ACommandIsNeverCut) {
  const std::string name(900, 'x');
  EXPECT_EQ(advised(steps::stop_job({"default", name})).next_step(), "`steppe job stop " + name + "`.");

  const schema::Condition too_long = advised(steps::stop_job({"default", name + name + name}));
  EXPECT_EQ(too_long.next_step(), "`steppe job stop`.");
  EXPECT_TRUE(too_long.advice(0).command().incomplete());
}

TEST(NextSteps, AVariablesPathNamesNoFile) {
  EXPECT_EQ(steps::put_variable({"default", "@notes"}).text(), "`steppe var put PATH KEY=VALUE`");
}

}  // namespace
}  // namespace steppe::conditions
