#include <gmock/gmock.h>

#include <format>

#include "agent/os/rollout/leftovers.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/rows.h"
#include "agent/schema/netboot.pb.h"
#include "agent/schema/tenancy.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"
#include "tests/rollout/test_rack.h"

namespace steppe::rollout_sim {
namespace {

using namespace std::chrono_literals;
using endpoint::Method;
using testing::HasSubstr;

std::string states_of(const schema::RolloutReply& reply) {
  std::string out = reply.rollout().status() + ":";
  for (const schema::RolloutNode& node : reply.nodes()) out += " " + node.state();
  return out;
}

std::string versions_of(const Rack& rack) {
  std::string out;
  for (const auto& machine : rack.machines) out += (out.empty() ? "" : " ") + machine->runs.version;
  return out;
}

schema::RolloutChangeRequest latest(bool revert = false) {
  schema::RolloutChangeRequest request;
  request.set_rollout_id("latest");
  request.set_revert(revert);
  return request;
}

auto node_is(int at, const std::string& state) {
  return [=](const schema::RolloutReply& now) { return now.nodes_size() > at && now.nodes(at).state() == state; };
}

// A machine with an instance fails just before another is drained, and is not down for half a minute.
void drain_beside_a_failure(bool of_the_leader) {
  Rack rack(2);
  schema::Job job = job_of("web", "service", 4);
  job.add_constraints()->set_operand("distinct_hosts");
  job.mutable_constraints(0)->set_r_target("true");
  job.mutable_task_groups(0)->mutable_update()->set_max_parallel(0);
  ASSERT_TRUE(set_eligibility(rack, 0, "ineligible").ok());
  rack.run_job(job, 4);
  rack.servers.loop.run_for(10s);
  const cluster::SimServer* leader = rack.servers.wait_for_leader();
  const auto failing = std::ranges::find_if(rack.machines, [&](const auto& one) {
    return one->server != nullptr && (one->server == leader) == of_the_leader;
  });
  ASSERT_GT(failing - rack.machines.begin(), 1);
  (*failing)->power_off(cluster::End::kPowerCut, 2min);
  if (!of_the_leader) rack.servers.loop.run_for(6s);
  schema::NodeUpdateDrainRequest drain;
  drain.set_node_id(rack.machines[1]->node.node_id());
  drain.mutable_drain_spec()->set_deadline(Duration(1h).count());
  ASSERT_TRUE(rack.call<Method::kNodeUpdateDrain>(drain).ok());
  const auto drains = [&] { return rack.snapshot().node(*NodeId::parse(drain.node_id()))->draining(); };
  for (int i = 0; i < 3000 && drains(); ++i) {
    ASSERT_GE(rack.running("web"), 3U) << i;
    if (i == 150) ASSERT_TRUE(set_eligibility(rack, 0, "eligible").ok());  // until here nothing could be made up for
    rack.servers.loop.run_for(100ms);
  }
  EXPECT_FALSE(drains());
}

TEST(Rollout, ADrainDoesNotCountOnASilentNode) { drain_beside_a_failure(false); }
TEST(Rollout, ADrainDoesNotCountOnTheLeaderThatWasLost) { drain_beside_a_failure(true); }

// Registers a node that is like the first machine, and returns the report that it has yet to send.
schema::MachineReportRequest join_without_report(Rack& rack, const std::string& name, const std::string& system) {
  const state::Snapshot snapshot = rack.snapshot();
  const state::NodeView first = *snapshot.node(*NodeId::parse(rack.machines[0]->node.node_id()));
  schema::NodeRegisterRequest request;
  schema::Node& node = *request.mutable_node() = first.decode();
  node.set_id(std::format("00000000-0000-4000-8000-{:012}", crc32c(as_bytes(name), 0)));
  node.set_secret_id("1" + node.id().substr(1));
  node.set_name(name);
  (*node.mutable_attributes())["os.name"] = system;
  EXPECT_TRUE(rack.call<Method::kNodeRegister>(request).ok());

  schema::MachineReportRequest report;
  report.set_node_id(node.id());
  report.set_secret_id(node.secret_id());
  *report.mutable_report() = rollout::find_machine(snapshot, first).value().report;
  return report;
}

TEST(Rollout, NamesAMachineThatHasJoinedWithoutAReport) {
  Rack rack(1);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  join_without_report(rack, "host", "debian");
  join_without_report(rack, "mute", "steppe");
  ASSERT_TRUE(rack.call<Method::kRolloutReport>(join_without_report(rack, "new", "steppe")).ok());

  const MonoTime asked = rack.servers.loop.now();
  const schema::RolloutReply started = rack.start().value();
  EXPECT_GE(rack.servers.loop.now() - asked, 10s);
  EXPECT_EQ(started.nodes_size(), 7);
  for (const schema::RolloutNode& node : started.nodes()) {
    EXPECT_EQ(node.state() == "skipped", node.name() == "mute") << node.name();
    EXPECT_EQ(node.reason().contains("not yet reported"), node.name() == "mute") << node.name();
  }
}

io::Task<void> approve_once(server::Core& core, std::string id, std::string name_if_diskless) {
  schema::NetbootRule rule;
  rule.set_id(id);
  rule.set_verdict("approved");
  rule.set_name_if_diskless(name_if_diskless);

  server::ItemBatch batch;
  batch.put(tables::kNetbootSettings, "settings", schema::NetbootSettings());
  batch.put(tables::kNetbootRules, id, rule);
  EXPECT_TRUE((co_await batch.commit(core)).ok());
}

TEST(Rollout, SkipsADisklessMachineThatWouldWaitForAnApproval) {
  Rack rack(1);
  ASSERT_TRUE(rack.publish(make_image({})).ok());

  server::Core& core = rack.servers.wait_for_leader()->replica().core();
  io::start_root(rack.servers.loop, approve_once(core, "mac-02-00-00-00-00-01", ""), [] {});
  io::start_root(rack.servers.loop, approve_once(core, "mac-02-00-00-00-00-02", "no-disk"), [] {});
  rack.servers.loop.run_for(1s);

  for (const auto& [name, mac] : {std::pair{"once", "02:00:00:00:00:01"}, {"no-disk", "02:00:00:00:00:02"}}) {
    schema::MachineReportRequest request = join_without_report(rack, name, "steppe");
    schema::MachineReport& report = *request.mutable_report();
    report.set_has_slots(false);
    report.set_diskless(true);
    report.clear_server_id();
    report.add_boot_macs(mac);
    ASSERT_TRUE(rack.call<Method::kRolloutReport>(request).ok());
  }

  const schema::RolloutReply started = rack.start().value();
  EXPECT_EQ(started.nodes_size(), 7);
  for (const schema::RolloutNode& node : started.nodes()) {
    EXPECT_EQ(node.state() == "skipped", node.name() == "once") << node.name() << ": " << node.reason();
    EXPECT_EQ(node.reason().contains("approved for one start"), node.name() == "once") << node.name();
  }
}

TEST(Rollout, ExtensionsTravelWithTheirImage) {
  Rack rack(1);
  const std::string extension(700'001, 'e'), image = make_image({.extension = extension});
  ASSERT_EQ(rack.publish(image)->image().extensions(0).size(), 0);
  ASSERT_TRUE(rack.upload(extension).ok());
  const auto published = rack.publish(image);
  ASSERT_EQ(published->image().extensions(0).size(), extension.size());
  EXPECT_EQ(published->copies(), 3);

  schema::ImageReadRequest read;
  read.set_node_id(rack.machines[0]->node.node_id());
  read.set_secret_id(rack.machines[0]->node.node_secret());
  read.set_digest(digest_of(extension));
  EXPECT_FALSE(rack.call<Method::kImageFetch>(read).ok()) << "a node without a lease";

  rack.machines[1]->extensions = {digest_of(extension)};
  rack.machines[1]->follower->look_again();
  ASSERT_TRUE(rack.start().ok());
  (void)rack.run_to_rest();
  for (const auto& machine : rack.machines) {
    EXPECT_EQ(machine->runs.version, "2.0");
    EXPECT_EQ(machine->extensions, std::vector{digest_of(extension)});
  }
  EXPECT_EQ(rack.machines[1]->received, image.size());
}

TEST(Rollout, ThePlanSaysThatTheSitesOfAFixedIngressWillBeDown) {
  Rack rack(1);
  schema::NamespaceUpsertRequest space;
  space.mutable_space()->set_name("steppe");
  ASSERT_TRUE(rack.call<Method::kNamespaceUpsertNamespaces>(space).ok());
  schema::Job ingress = job_of("ingress", "service", 1);
  ingress.set_namespace_("steppe");
  rack.run_job(ingress, 1);

  const auto published = rack.publish(make_image({}));
  ASSERT_TRUE(published.ok()) << published.error().message();
  schema::RolloutStartRequest request;
  request.mutable_spec()->set_image(published->image().digest());
  const auto plan = rack.call<Method::kRolloutPlan>(request);
  ASSERT_TRUE(plan.ok()) << plan.error().message();
  EXPECT_THAT(plan->warnings(), testing::Contains(HasSubstr("all sites of the ingress will be down")));
}

TEST(Rollout, ReplacesAllMachinesUnderAServiceAsItsPlanSaid) {
  Rack rack(1);
  rack.run_job(job_of("web", "service", 6), 6);
  rack.run_job(job_of("every", "system", 1), 5);
  const auto published = rack.publish(make_image({}));
  ASSERT_TRUE(published.ok()) << published.error().message();
  EXPECT_EQ(published->copies(), 3);
  EXPECT_EQ(published->image().signer(), "/CN=ours");

  schema::RolloutStartRequest request;
  request.mutable_spec()->set_image(published->image().digest().substr(0, 8));
  const auto plan = rack.call<Method::kRolloutPlan>(request);
  ASSERT_TRUE(plan.ok()) << plan.error().message();
  ASSERT_EQ(plan->batches_size(), 5);
  const std::string leader = rack.servers.wait_for_leader()->ip();
  EXPECT_EQ(plan->batches(4).nodes(0), std::format("client-{}", 6 - (leader.back() - '0')));
  uint64_t planned = 0;
  for (const schema::RolloutBatch& batch : plan->batches()) {
    EXPECT_TRUE(batch.scheduled());
    for (const schema::RolloutMove& move : batch.moves()) planned += move.to().empty() ? 100 : 1;
  }
  EXPECT_GE(planned, 6U);
  EXPECT_LE(planned, 12U) << "only what leaves the first node has no updated one to go to";

  const uint64_t begun = rack.ground.begun();
  rack.watch = [&] {
    EXPECT_GE(rack.running("web"), 5U);
    EXPECT_GE(std::ranges::count_if(rack.machines, [](const auto& one) { return one->node.up(); }), 4);
  };
  ASSERT_TRUE(rack.start().ok());
  EXPECT_EQ(rack.start().error().http_status(), 409);
  EXPECT_THAT(rack.call<Method::kRolloutPlan>(request).value().warnings(),
              testing::Contains(HasSubstr("of 2.0 is still running")));
  EXPECT_EQ(states_of(rack.run_to_rest()), "complete: done done done done done");
  EXPECT_EQ(versions_of(rack), "2.0 2.0 2.0 2.0 2.0");
  EXPECT_EQ(rack.running("web"), 6U);
  EXPECT_EQ(rack.running("every"), 5U);
  EXPECT_LE(rack.ground.begun() - begun - 5, 12U);
  for (size_t at = 0; at < 5; ++at) EXPECT_EQ(held_by(rack, at), "eligible");
  EXPECT_THAT(rack.start().error().message(), HasSubstr("run this image already"));

  join_without_report(rack, "mute", "steppe");
  EXPECT_THAT(rack.start().error().message(), HasSubstr("mute has not yet reported its image"));
}

TEST(Rollout, RefusesBadImagesBeforeAnyNodeIsLeased) {
  Rack rack(2);
  const std::string good = make_image({});
  std::string changed = good;
  changed[changed.size() / 2] ^= 1;
  const std::pair<std::string, const char*> unpublished[] = {
      {good.substr(0, good.size() / 2), "cut short"},
      {good.substr(0, good.size() - 9), "cut short"},
      {changed, "not what was signed"},
      {make_image({.signer = -1}), "not signed"},
      {make_image({.signer = 1}), "no machine of this cluster trusts it"},
      {"#!/bin/sh\n", "no image"}};
  for (const auto& [bytes, why] : unpublished) {
    const auto refused = rack.publish(bytes);
    ASSERT_FALSE(refused.ok()) << why;
    EXPECT_EQ(refused.error().http_status(), 400);
    EXPECT_THAT(refused.error().message(), HasSubstr(why));
  }
  EXPECT_TRUE(rollout::stored_images(rack.snapshot()).empty());
  const std::pair<ImageOptions, const char*> unfit[] = {
      {{.version = "0.9"}, "no downgrade was allowed"},
      {{.version = "1.0"}, "with a new version"},
      {{.version = "3", .security_version = 0}, "takes nothing below 1"},
      {{.version = "4", .arm64 = true}, "is for arm64"}};
  for (const auto& [options, why] : unfit) {
    ASSERT_TRUE(rack.publish(make_image(options)).ok()) << why;
    schema::RolloutSpec spec;
    spec.set_image(options.version);
    const auto refused = rack.start(spec);
    ASSERT_FALSE(refused.ok()) << why;
    EXPECT_THAT(refused.error().message(), HasSubstr(why));
  }
  EXPECT_EQ(rack.start().error().http_status(), 404);
  EXPECT_EQ(rack.snapshot().item_index(tables::kLeases), 0U);

  schema::ImageChangeRequest gone;
  gone.set_image("0.9");
  ASSERT_TRUE(rack.call<Method::kImageRemove>(gone).ok());
  rack.servers.loop.run_for(5s);
  const auto files = std::filesystem::recursive_directory_iterator(rack.folder);
  const auto is_image = [](const auto& entry) {
    return entry.is_regular_file() && !entry.path().string().contains("/root-");
  };
  EXPECT_EQ(std::ranges::count_if(files, is_image), 3 * 3);
  const WallTime later = rack.servers.loop.wall() + rollout::kUnusedImageKept;
  EXPECT_EQ(rollout::find_leftovers(rack.snapshot(), later).rows.size(), 3);
  EXPECT_EQ(rollout::find_leftovers(rack.snapshot(), rack.servers.loop.wall()).rows.size(), 0);
}

TEST(Rollout, PausesWhenTheCanaryFallsBackAndRemembersIt) {
  Rack rack(3);
  for (const auto& machine : rack.machines) machine->trial = RackMachine::Trial::kFails;
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  schema::RolloutSpec spec;
  spec.set_max_unavailable("100%");
  ASSERT_TRUE(rack.start(spec).ok());
  const schema::RolloutReply paused = rack.run_to_rest();
  EXPECT_EQ(states_of(paused), "paused: reverted pending pending pending pending");
  EXPECT_THAT(paused.rollout().status_description(), HasSubstr("client-1: 2.0 failed its trial"));
  EXPECT_THAT(paused.nodes(0).failed_start(), HasSubstr("Kernel panic"));
  EXPECT_EQ(held_by(rack, 0), "eligible");
  for (size_t at = 1; at < 5; ++at) EXPECT_EQ(rack.machines[at]->boots, 1);

  ASSERT_TRUE(rack.call<Method::kRolloutAbort>(latest()).ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "aborted: reverted skipped skipped skipped skipped");
  EXPECT_THAT(rack.call<Method::kRolloutResume>(latest()).error().message(), HasSubstr("is over"));
  ASSERT_TRUE(rack.start().ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "paused: skipped pending pending pending pending");
}

TEST(Rollout, PausesOneClassOfHardwareAloneAndTurnsBack) {
  Rack rack(4);
  for (size_t at = 0; at < 2; ++at) {
    rack.machines[at]->product = "odd";
    rack.machines[at]->trial = RackMachine::Trial::kFails;
    rack.machines[at]->power_off(cluster::End::kKilled, 1s);
  }
  rack.servers.loop.run_for(30s);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.start().ok());
  const schema::RolloutReply paused = rack.run_to_rest();
  EXPECT_EQ(states_of(paused), "paused: reverted pending done done done");
  EXPECT_EQ(paused.rollout().status_description(), "the image failed on odd");
  ASSERT_TRUE(rack.call<Method::kRolloutAbort>(latest(/*revert=*/true)).ok());
  // Whoever lost the answer with the leader asks again.
  rack.servers.loop.run_for(5s);
  const cluster::SimServer* leader = rack.servers.wait_for_leader();
  for (const auto& machine : rack.machines) {
    if (machine->server == leader) machine->power_off(cluster::End::kPowerCut, 20s);
  }
  ASSERT_TRUE(rack.call<Method::kRolloutAbort>(latest(/*revert=*/true)).ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "reverted: reverted skipped reverted reverted reverted");
  EXPECT_EQ(versions_of(rack), "1.0 1.0 1.0 1.0 1.0");
}

TEST(Rollout, TakesANodeBackWhoseCheckJobFails) {
  Rack rack(5);
  schema::Job check = job_of("check", "batch", 1);
  check.mutable_parameterized_job()->set_payload("forbidden");
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  schema::RolloutSpec spec;
  spec.set_check_job("check");
  spec.set_healthy_deadline(Duration(1min).count());
  EXPECT_THAT(rack.start(spec).error().message(), HasSubstr("is not registered"));
  rack.run_job(check, 0);
  ASSERT_TRUE(rack.start(spec).ok());
  // A simulated task of this name never ends.
  ASSERT_TRUE(rack.run_until([&](const schema::RolloutReply&) { return !rack.ground.running().empty(); }));
  EXPECT_EQ(rack.ground.running().begin()->second.node, rack.machines[0]->node.ip());
  const schema::RolloutReply paused = rack.run_to_rest();
  EXPECT_EQ(states_of(paused), "paused: reverted pending pending pending pending");
  EXPECT_EQ(paused.nodes(0).reason(), "its check job has not ended");
  EXPECT_EQ(versions_of(rack), "1.0 1.0 1.0 1.0 1.0");
}

TEST(Rollout, NeverUndoesWhatAnOperatorDid) {
  Rack rack(6);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(set_eligibility(rack, 0, "ineligible").ok());
  ASSERT_TRUE(rack.start().ok());
  ASSERT_TRUE(rack.run_until(node_is(0, "trial")));
  EXPECT_EQ(held_by(rack, 0), "ineligible operator rollout");
  ASSERT_TRUE(rack.run_until(node_is(1, "trial")));
  EXPECT_EQ(held_by(rack, 0), "ineligible");
  EXPECT_EQ(held_by(rack, 1), "ineligible rollout");
  EXPECT_EQ(set_eligibility(rack, 1, "eligible").error().http_status(), 409);
  ASSERT_TRUE(set_eligibility(rack, 1, "ineligible").ok());
  ASSERT_TRUE(rack.call<Method::kRolloutPause>(latest()).ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "paused: done done pending pending pending");
  EXPECT_EQ(held_by(rack, 1), "ineligible");
  ASSERT_TRUE(set_eligibility(rack, 1, "eligible").ok());
  EXPECT_EQ(held_by(rack, 1), "eligible");
}

TEST(Rollout, HoldsALostNodeUntilItIsHeardAgain) {
  Rack rack(7);
  rack.machines[0]->trial = RackMachine::Trial::kHangs;
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  schema::RolloutSpec spec;
  spec.set_lease_deadline(Duration(2min).count());
  ASSERT_TRUE(rack.start(spec).ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "paused: lost pending pending pending pending");
  EXPECT_EQ(held_by(rack, 0), "ineligible fault");
  rack.machines[0]->power_on();
  ASSERT_TRUE(rack.run_until(node_is(0, "reverted")));
  EXPECT_EQ(held_by(rack, 0), "eligible");
}

TEST(Rollout, GoesOnWithANodeThatWasCutOffBeforeItRestarted) {
  Rack rack(7);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  schema::RolloutSpec spec;
  spec.set_lease_deadline(Duration(2min).count());
  ASSERT_TRUE(rack.start(spec).ok());
  ASSERT_TRUE(rack.run_until([](const auto& now) { return now.nodes(0).reason() == "writes its slot"; }));
  for (const std::string& server : rack.servers.addresses())
    rack.servers.network.cut_both(server, rack.machines[0]->node.ip());
  EXPECT_EQ(states_of(rack.run_to_rest()), "paused: lost pending pending pending pending");
  rack.servers.network.heal();
  ASSERT_TRUE(rack.run_until(node_is(0, "done")));
  EXPECT_EQ(versions_of(rack), "2.0 1.0 1.0 1.0 1.0");
  EXPECT_EQ(held_by(rack, 0), "eligible");
}

TEST(Rollout, TheFirstMachineWritesItsSlotBeforeItsDrain) {
  Rack rack(7);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.start({}).ok());
  ASSERT_TRUE(rack.run_until(node_is(0, "draining")));
  EXPECT_NE(rack.machines[0]->written_ahead, "");
}

TEST(Rollout, NamesALoaderThatWouldNotStartTheStagedImage) {
  Rack rack(7);
  rack.machines[0]->ignores_staged = true;
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(rack.start({}).ok());
  EXPECT_TRUE(rack.run_until([](const auto& now) {
    return now.nodes(0).state() == "draining" && now.nodes(0).reason().contains("the loader would start another");
  }));
}

TEST(Rollout, TakesANodeAgainThatWasToldToForgive) {
  Rack rack(3);
  RackMachine& first = *rack.machines[0];
  const std::string image = make_image({});
  ASSERT_TRUE(rack.publish(image).ok());
  const auto begins_as = [&](std::vector<std::string> refused) {
    first.refused = std::move(refused);
    first.follower->look_again();
    rack.servers.loop.run_for(20s);
    schema::RolloutSpec spec;
    spec.set_window("0 0 29 2 *");
    spec.set_window_duration(Duration(1min).count());
    const std::string states = states_of(rack.start(spec).value());
    EXPECT_TRUE(rack.call<Method::kRolloutAbort>(latest()).ok());
    rack.run_to_rest();
    return states;
  };
  EXPECT_THAT(begins_as({digest_of(image)}), HasSubstr("skipped"));
  EXPECT_THAT(begins_as({}), testing::Not(HasSubstr("skipped")));
}

TEST(Rollout, AnAbortEndsItsDrainOfANodeThatAnOperatorHadDisabled) {
  Rack rack(6);
  schema::Job slow = job_of("slow", "service", 15);
  slow.mutable_task_groups(0)->mutable_migrate()->set_min_healthy_time(Duration(2min).count());
  slow.add_spreads()->set_attribute("${node.unique.name}");
  slow.mutable_spreads(0)->set_weight(100);
  rack.run_job(slow, 15);
  ASSERT_TRUE(rack.publish(make_image({})).ok());
  ASSERT_TRUE(set_eligibility(rack, 0, "ineligible").ok());
  ASSERT_TRUE(rack.start().ok());
  const auto drains = [&] {
    return rack.snapshot().node(*NodeId::parse(rack.machines[0]->node.node_id()))->draining();
  };
  ASSERT_TRUE(rack.run_until([&](const auto&) { return drains(); }));
  ASSERT_TRUE(rack.call<Method::kRolloutAbort>(latest()).ok());
  EXPECT_EQ(states_of(rack.run_to_rest()), "aborted: skipped skipped skipped skipped skipped");
  EXPECT_FALSE(drains());
  EXPECT_EQ(held_by(rack, 0), "ineligible");
}

TEST(Rollout, CompletesWhileLeadersAndLeasedMachinesLoseTheirPower) {
  const char* asked = std::getenv("STEPPE_RACK_SEEDS");
  for (uint64_t seed = 1; seed <= (asked == nullptr ? 1 : std::strtoull(asked, nullptr, 10)) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Rack rack(100 + seed);
    rack.run_job(job_of("web", "service", 6), 6);
    ASSERT_TRUE(rack.publish(make_image({})).ok());
    schema::RolloutSpec spec;
    spec.set_bandwidth(100'000);
    ASSERT_TRUE(rack.start(spec).ok());
    int cuts = 0;
    rack.watch = [&] {
      if (!rack.servers.rng.chance(1, 25) || cuts >= 20) return;
      const schema::RolloutReply now = rack.status();
      const bool leader = ++cuts % 2 == 0;
      for (const auto& machine : rack.machines) {
        const auto is_leased = [&](const schema::RolloutNode& node) {
          return node.node_id() == machine->node.node_id() && !node.order().empty();
        };
        const bool leads = machine->server != nullptr && machine->server->up() && machine->server->replica().leading();
        if (leader ? leads : std::ranges::any_of(now.nodes(), is_leased))
          machine->power_off(cluster::End::kPowerCut, 8s);
      }
    };
    EXPECT_EQ(states_of(rack.run_to_rest()), "complete: done done done done done");
    EXPECT_EQ(versions_of(rack), "2.0 2.0 2.0 2.0 2.0");
    EXPECT_GT(cuts, 4);
  }
}

TEST(EdgeRollout, ItWaitsForAnAbsentMachineAndForAnUpdateLock) {
  Rack rack(1);
  RackMachine &absent = *rack.machines[0], &busy = *rack.machines[1];
  for (RackMachine* machine : {&absent, &busy}) {
    machine->node.edge = true;
    machine->power_off(cluster::End::kKilled, 5s);
  }
  rack.servers.loop.run_for(1min);
  rack.run_job(job_of("every", "system", 0), 5);
  ASSERT_TRUE(rack.publish(make_image({})).ok());

  absent.power_off(cluster::End::kPowerCut, 40min);
  busy.locked = true;
  schema::RolloutSpec spec;
  spec.set_lease_deadline(Duration(5min).count());
  ASSERT_TRUE(rack.start(spec).ok());
  ASSERT_TRUE(rack.run_until([](const auto& now) { return now.rollout().awaits_edge(); }));
  EXPECT_EQ(rack.status().rollout().nodes().at("done"), 3);
  EXPECT_THAT(rack.status().DebugString(), HasSubstr("mixer holds the lock"));
  EXPECT_TRUE(busy.has_a_file());

  // The task takes its lock again between the start of the turn and the reboot.
  busy.locked = false;
  ASSERT_TRUE(rack.servers.run_until([&] { return busy.next.version == "2.0"; }, 5min));
  busy.locked = true;
  rack.servers.loop.run_for(10min);
  EXPECT_EQ(busy.runs.version, "1.0");

  busy.locked = false;
  EXPECT_EQ(rack.run_to_rest().rollout().status(), "complete") << rack.status().DebugString();
  for (const auto& machine : rack.machines) EXPECT_EQ(machine->runs.version, "2.0");
}

}  // namespace
}  // namespace steppe::rollout_sim
