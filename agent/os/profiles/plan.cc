#include "agent/os/profiles/plan.h"

#include <algorithm>
#include <format>

#include "agent/os/profiles/conflicts.h"
#include "agent/os/profiles/effects.h"
#include "agent/os/rollout/rows.h"
#include "init/machine/document_edits.h"

namespace steppe::profiles {
namespace {

using endpoint::Outcome;

endpoint::Failure refusal_at(const Document& document, const std::string& key, const std::string& why) {
  return endpoint::bad_request(std::format("{}: {}", document.content.place_of(key), why));
}

Outcome<> resolve_image(const state::Snapshot& snapshot, Document& document) {
  schema::ProfileVersion& version = document.version;
  if (version.spec().image().empty()) return {};

  const Outcome<std::vector<schema::Image>> builds = rollout::find_images(snapshot, version.spec().image());
  if (!builds.ok()) return refusal_at(document, "image", builds.error().message());
  for (const schema::Image& image : *builds) version.add_digests(image.digest());

  for (const std::string& name : version.extensions()) {
    const auto has_it = [&](const schema::Image& image) {
      return std::ranges::contains(image.extensions(), name, &schema::ImageExtension::name);
    };
    if (std::ranges::none_of(*builds, has_it))
      return refusal_at(document, "extensions.use",
                        std::format("the image {} has no extension {}", version.spec().image(), name));
  }
  return {};
}

Outcome<> check_against_cluster(Planning& planning, const std::vector<schema::Profile>& profiles, Document& document) {
  STEPPE_TRY_VOID(resolve_image(planning.snapshot, document));
  if (const Outcome<> job = rollout::check_the_check_job(planning.snapshot, document.version.spec()); !job.ok())
    return refusal_at(document, "rollout.check_job", job.error().message());

  for (const auto& [key, value] : document.content.values) {
    if (value.text == value.shown || planning.grants_pools) continue;
    return refusal_at(
        document, key,
        key + " is a secret, and in this cluster a node can claim any pool: secure it with `steppe cluster adopt`");
  }

  for (const Layer& other : rollout::target_layers(profiles)) {
    if (other.profile->name() == document.name || other.version->priority() != document.version.priority()) continue;
    if (!may_overlap(document.version.spec(), other.version->spec())) continue;

    STEPPE_TRY(const Content* theirs, planning.library.content(other));
    STEPPE_TRY_VOID(check_conflicts(document.content, other.profile->name(), *theirs));
  }
  return {};
}

Result<std::string> settings_id_for(Planning& planning, const schema::Profile& profile, const Content& content) {
  if (content.settings.children.empty()) return std::string();

  const std::string wanted = machine::write_settings(content.settings);
  for (const schema::ProfileVersion& version : profile.versions()) {
    STEPPE_TRY(const Content* older, planning.library.content({&profile, &version}));
    if (machine::write_settings(older->settings) == wanted) return version.settings_id();
  }
  return planning.settings_id;
}

Result<> add_version(Planning& planning, const Document& document, Plan& plan) {
  auto& versions = *plan.profile.mutable_versions();
  schema::ProfileVersion version = document.version;
  STEPPE_TRY(*version.mutable_settings_id(), settings_id_for(planning, plan.profile, document.content));
  version.set_version(versions.empty() ? 1 : versions.rbegin()->version() + 1);
  version.set_status(rollout::kNewVersion);
  version.set_create_time(planning.now.unix_ns);
  planning.library.add(text_id(document.name, version.version()), document.content);

  // A failure must not bring back what was deleted.
  for (schema::ProfileVersion& older : versions) {
    if (plan.profile.deleted() && older.status() == rollout::kStableVersion) older.set_status(rollout::kNewVersion);
  }
  plan.profile.set_deleted(false);
  plan.profile.set_modify_time(planning.now.unix_ns);
  *versions.Add() = std::move(version);

  if (versions.size() > kVersionsKept) {
    const int oldest = rollout::stable_version(plan.profile) == &versions.Get(0) ? 1 : 0;
    plan.dropped.push_back(versions.Get(oldest).version());
    versions.DeleteSubrange(oldest, 1);
  }
  return {};
}

Outcome<Plan> finish_plan(Planning& planning, std::vector<schema::Profile> profiles, const Content& after, Plan plan) {
  plan.profile.clear_halted();
  plan.profile.clear_setbacks();
  plan.reply.set_name(plan.profile.name());
  if (!plan.profile.deleted()) plan.reply.set_version(plan.profile.versions().rbegin()->version());

  const Content nothing;
  const Content* before = &nothing;
  const schema::Profile* stored = find_profile(profiles, plan.profile.name());
  if (stored != nullptr && rollout::target_version(*stored) != nullptr) {
    STEPPE_TRY(before, planning.library.content({stored, rollout::target_version(*stored)}));
  }
  add_differences(*before, after, plan.reply);

  std::erase_if(profiles, [&](const schema::Profile& one) { return one.name() == plan.profile.name(); });
  profiles.push_back(plan.profile);
  const Survey survey(planning.snapshot, std::move(profiles), planning.now, Survey::BegunTurns::kFinished);
  STEPPE_TRY_VOID(add_effects(survey, planning.library, after, plan.reply));
  return plan;
}

Outcome<Plan> plan_document(Planning& planning, std::vector<schema::Profile> profiles, Document document,
                            std::string text) {
  STEPPE_TRY_VOID(check_against_cluster(planning, profiles, document));

  Plan plan;
  bool same = false;
  if (const schema::Profile* stored = find_profile(profiles, document.name)) {
    plan.profile = *stored;
    const schema::ProfileVersion& newest = *stored->versions().rbegin();
    STEPPE_TRY(const std::string stored_text, planning.library.text({stored, &newest}));
    same = rollout::target_version(*stored) == &newest && stored_text == text &&
           std::ranges::equal(newest.digests(), document.version.digests());
  } else if (profiles.size() >= kMostProfiles) {
    return endpoint::bad_request(
        std::format("a cluster holds {} profiles, and deleted ones count for 30 days", kMostProfiles));
  } else {
    plan.profile.set_name(document.name);
    plan.profile.set_settled_index(planning.snapshot.index());
  }

  for (const std::string& key : document.ignored) plan.reply.add_warnings("the agent does not act on " + key);
  if (!same) {
    plan.text = std::move(text);
    STEPPE_TRY_VOID(add_version(planning, document, plan));
  }
  return finish_plan(planning, std::move(profiles), document.content, std::move(plan));
}

}  // namespace

endpoint::Failure no_such_profile(std::string_view name) {
  return {404, Code::kNotFound,
          std::format("there is no profile \"{:.64}\": `steppe machine profile list` shows them", name)};
}

Outcome<Plan> plan_apply(Planning& planning, hcl::Source source) {
  std::vector<schema::Profile> profiles = rollout::stored_profiles(planning.snapshot);
  const size_t hidden = source.text.find(machine::hcl_text(machine::kHiddenContent));
  if (hidden != std::string::npos) {
    std::string known;
    if (const schema::Profile* stored = find_profile(profiles, name_in(source))) {
      STEPPE_TRY(known, planning.library.text({stored, &*stored->versions().rbegin()}));
    }

    Result<std::string> restored = with_secrets_restored(source.text, known);
    if (!restored.ok()) {
      return endpoint::bad_request(
          std::format("{}:{}: \"(hidden)\" keeps a secret of the profile's newest version, and from this line on there "
                      "is one that it lacks: write the value",
                      source.name, hcl::position_at(source, static_cast<uint32_t>(hidden)).line));
    }
    source.text = *std::move(restored);
  }

  STEPPE_TRY(Document document, parse_profile(source));
  return plan_document(planning, std::move(profiles), std::move(document), std::move(source.text));
}

Outcome<Plan> plan_revert(Planning& planning, const std::string& name, int64_t version) {
  std::vector<schema::Profile> profiles = rollout::stored_profiles(planning.snapshot);
  const schema::Profile* stored = find_profile(profiles, name);
  if (stored == nullptr) return no_such_profile(name);

  const schema::ProfileVersion* wanted = find_version(*stored, version);
  for (const schema::ProfileVersion& one : stored->versions()) {
    const bool is_earlier = stored->deleted() || &one != &*stored->versions().rbegin();
    if (version == 0 && is_earlier && one.status() != rollout::kFailedVersion) wanted = &one;
  }
  if (wanted == nullptr)
    return endpoint::bad_request(
        std::format("there is no such version to revert to: `steppe machine profile status {}` lists them", name));

  STEPPE_TRY(std::string text, planning.library.text({stored, wanted}));
  STEPPE_TRY(Document document, parse_profile({wanted->file(), text}));
  document.version.mutable_spec()->set_downgrade(true);
  return plan_document(planning, std::move(profiles), std::move(document), std::move(text));
}

Outcome<Plan> plan_delete(Planning& planning, const std::string& name) {
  std::vector<schema::Profile> profiles = rollout::stored_profiles(planning.snapshot);
  const schema::Profile* stored = find_profile(profiles, name);
  if (stored == nullptr) return no_such_profile(name);

  Plan plan;
  plan.profile = *stored;
  plan.profile.set_deleted(true);
  plan.profile.set_modify_time(planning.now.unix_ns);
  return finish_plan(planning, std::move(profiles), Content(), std::move(plan));
}

}  // namespace steppe::profiles
