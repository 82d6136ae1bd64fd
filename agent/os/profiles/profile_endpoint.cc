#include "agent/os/profiles/profile_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/os/profiles/delivery.h"
#include "agent/os/profiles/status.h"
#include "agent/os/rollout/rows.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/keyring/keyring.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"

namespace steppe::profiles {

using endpoint::Method;
using endpoint::Outcome;

uint64_t survey_index(const state::Snapshot& snapshot) {
  return std::max({snapshot.item_index(tables::kProfiles), snapshot.item_index(tables::kMachines),
                   snapshot.item_index(tables::kRollouts), snapshot.item_index(tables::kImages),
                   snapshot.table_index(state::Table::kNodes)});
}

Result<std::string> ProfileEndpoint::open_text(const std::string& id) {
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto row = snapshot.item(tables::kProfileTexts, id);
  if (!row) return Error(Code::kNotFound, std::format("the profile has no version {}", id));

  STEPPE_TRY(const server::Keyring::Opened opened, core_.keyring->open_item(tables::kProfileTexts, *row));
  return std::string(opened.secret.reveal());
}

Result<Library> ProfileEndpoint::library_for_other_thread() {
  std::map<std::string, std::string> texts;
  for (const schema::Profile& profile : rollout::stored_profiles(core_.store.snapshot())) {
    for (const schema::ProfileVersion& version : profile.versions()) {
      const std::string id = text_id(profile.name(), version.version());
      STEPPE_TRY(texts[id], open_text(id));
    }
  }
  return Library([texts = std::move(texts)](const std::string& id) -> Result<std::string> { return texts.at(id); });
}

io::Task<Outcome<>> ProfileEndpoint::change(const schema::ProfileChangeRequest& request, const Call& call,
                                            schema::ProfilePlanReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await changing_.take(call.deadline()));
  STEPPE_CO_TRY(Library texts, library_for_other_thread());
  Planning planning{.snapshot = core_.store.snapshot(),
                    .library = std::move(texts),
                    .now = core_.loop.wall(),
                    .settings_id = std::format("{:012x}", core_.rng.next() >> 16),
                    .grants_pools = server::cluster_authority(core_.store.snapshot()).has_value()};

  const Method method = call.row().method;
  auto work = [&] {
    if (method == Method::kProfileDelete) return plan_delete(planning, request.name());
    if (method == Method::kProfileRevert) return plan_revert(planning, request.name(), request.version());
    return plan_apply(planning,
                      {request.file().empty() ? "profile" : std::format("{:.200}", request.file()), request.text()});
  };
  STEPPE_CO_TRY(Plan plan, co_await io::run_blocking(core_.loop, work));
  reply = std::move(plan.reply);
  if (method == Method::kProfilePlan) co_return Outcome<>();

  const std::string& name = plan.profile.name();
  if (method == Method::kProfileApply && request.version() != 0 && request.version() != reply.version()) {
    co_return endpoint::Failure(409, Code::kExists,
                                std::format("The profile {} has changed since the plan: plan again.", name));
  }

  const auto stored = planning.snapshot.item(tables::kProfiles, name);
  server::ItemBatch batch;
  batch.put(tables::kProfiles, name, plan.profile).if_index(stored ? stored->modify_index() : 0);
  for (const int64_t version : plan.dropped) batch.erase(tables::kProfileTexts, text_id(name, version));
  if (!plan.text.empty()) {
    STEPPE_CO_TRY(schema::ItemWrite sealed,
                  core_.keyring->seal_item(tables::kProfileTexts, text_id(name, reply.version()), {}, plan.text));
    batch.add(std::move(sealed));
  }

  STEPPE_CO_TRY_VOID(co_await batch.commit(core_, *reply.mutable_meta()));
  core_.log.info(plan.profile.deleted() ? "profile deleted" : "profile applied",
                 {{"profile", name}, {"version", reply.version()}, {"by", call.identity().name()}});
  co_return Outcome<>();
}

io::Task<Outcome<>> ProfileEndpoint::await_change(const schema::ProfileRequest& request, const Call& call,
                                                  schema::QueryMeta& meta) {
  auto look = [](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::whole(state::Table::kNodes)};
    for (const std::string_view kind :
         {tables::kProfiles.name(), tables::kMachines.name(), tables::kRollouts.name(), tables::kImages.name()})
      keys.push_back(state::WatchKey::item(kind, ""));
    return survey_index(snapshot);
  };
  co_return co_await server::answer(core_, request.query(), call, &meta, look);
}

io::Task<Outcome<>> ProfileEndpoint::list(const schema::ProfileRequest& request, const Call& call,
                                          schema::ProfileListReply& reply) {
  STEPPE_CO_TRY_VOID(co_await await_change(request, call, *reply.mutable_meta()));
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take(call.deadline()));

  auto work = [&reply, snapshot = core_.store.snapshot(), now = core_.loop.wall()] {
    const Survey survey(snapshot, rollout::stored_profiles(snapshot), now);
    for (const schema::Profile& profile : survey.profiles()) {
      schema::ProfileStatus status = status_of(survey, profile, nullptr);
      status.clear_machines();
      if (!profile.deleted() || !status.counts().empty()) *reply.add_profiles() = std::move(status);
    }
    return Outcome<>();
  };
  co_return co_await io::run_blocking(core_.loop, std::move(work));
}

io::Task<Outcome<>> ProfileEndpoint::status(const schema::ProfileRequest& request, const Call& call,
                                            schema::ProfileStatusReply& reply) {
  STEPPE_CO_TRY_VOID(co_await await_change(request, call, *reply.mutable_meta()));
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  const std::vector<schema::Profile> profiles = rollout::stored_profiles(snapshot);
  const schema::Profile* profile = find_profile(profiles, request.name());
  if (profile == nullptr) co_return no_such_profile(request.name());

  Library texts = library();
  const Content* content = nullptr;
  if (const schema::ProfileVersion* target = rollout::target_version(*profile)) {
    STEPPE_CO_TRY(content, texts.content({profile, target}));
  }

  auto work = [&, now = core_.loop.wall()] { return status_of(Survey(snapshot, profiles, now), *profile, content); };
  *reply.mutable_status() = co_await io::run_blocking(core_.loop, work);
  co_return Outcome<>();
}

io::Task<Outcome<>> ProfileEndpoint::text(const schema::ProfileRequest& request, const Call& call,
                                          schema::ProfileTextReply& reply) {
  STEPPE_CO_TRY_VOID(co_await await_change(request, call, *reply.mutable_meta()));
  const std::vector<schema::Profile> profiles = rollout::stored_profiles(core_.store.snapshot());
  const schema::Profile* profile = find_profile(profiles, request.name());
  if (profile == nullptr) co_return no_such_profile(request.name());

  const int64_t version = request.version() != 0 ? request.version() : profile->versions().rbegin()->version();
  STEPPE_CO_TRY(const std::string stored, open_text(text_id(profile->name(), version)));
  reply.set_text(with_secrets_hidden(stored));
  co_return Outcome<>();
}

io::Task<Outcome<>> ProfileEndpoint::fetch(const schema::ProfileFetchRequest& request, const Call&,
                                           schema::ProfileFetchReply& reply) {
  const state::Snapshot snapshot = core_.store.snapshot();
  STEPPE_CO_TRY(const state::NodeView node, server::node_of_request(snapshot, request.node_id(), request.secret_id()));

  Library texts = library();
  STEPPE_CO_TRY(reply,
                request.at_start() ? settings_at_start(snapshot, node, texts) : leased_settings(snapshot, node, texts));
  server::set_meta(core_, snapshot.item_index(tables::kProfiles), reply.mutable_meta());
  co_return Outcome<>();
}

void ProfileEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kProfilePlan>(&ProfileEndpoint::change);
  methods.add_with_retries<Method::kProfileApply>(&ProfileEndpoint::change);
  methods.add_with_retries<Method::kProfileRevert>(&ProfileEndpoint::change);
  methods.add_with_retries<Method::kProfileDelete>(&ProfileEndpoint::change);
  methods.add<Method::kProfileList>(&ProfileEndpoint::list);
  methods.add<Method::kProfileStatus>(&ProfileEndpoint::status);
  methods.add<Method::kProfileText>(&ProfileEndpoint::text);
  methods.add<Method::kProfileFetch>(&ProfileEndpoint::fetch);
}

}  // namespace steppe::profiles
