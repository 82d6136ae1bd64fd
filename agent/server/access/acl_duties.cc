// One region is the authority for policies, roles, auth methods, binding rules and global tokens. Writes of those go to it
// from everywhere. The leader of each other region waits there for a change, and then compares the kinds that changed,
// page by page: a page covers a range of ids, and the own rows of that range are made equal to it.
#include <algorithm>
#include <map>

#include "agent/server/access/acl_endpoint.h"
#include "agent/server/access/acl_methods.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

// What a token links to comes before the token.
constexpr std::string_view kSharedAclKinds[] = {tables::kAclPolicies, tables::kAclRoles, tables::kAuthMethods,
                                                tables::kBindingRules, tables::kAclTokens};
constexpr size_t kAclRowsAtOnce = 1024;
constexpr size_t kAclPageBytes = size_t{1} << 20;
constexpr Duration kWaitAtAuthority = std::chrono::seconds(30);

bool follows_authority(const Core& core) {
  const acl::Settings& settings = core.settings.acl;
  return settings.enabled && !settings.authoritative_region.empty() &&
         settings.authoritative_region != core.settings.region;
}

bool is_shared_row(std::string_view kind, const state::ItemView& item) {
  return kind != tables::kAclTokens || tables::kAclTokens.decode_or_blank(item).global();
}

io::Task<Outcome<>> sweep_tokens(Core& core, std::stop_token stop) {
  std::string from;
  do {
    ItemBatch batch;
    size_t seen = 0;
    const int64_t before = core.loop.wall().unix_ns - core.settings.acl.keep_expired.count();
    const std::string first = std::exchange(from, {});
    core.store.snapshot().each_item(tables::kAclTokens, first, state::Order::kForward,
                                    [&](const state::ItemView& item) {
                                      if (seen++ == kAclRowsAtOnce) {
                                        from = item.id();
                                        return false;
                                      }
                                      const auto token = tables::kAclTokens.decode_or_blank(item);
                                      const bool ours = !token.global() || !follows_authority(core);
                                      if (ours && token.expiration_time() != 0 && token.expiration_time() < before)
                                        erase_token(batch, token);
                                      return true;
                                    });
    if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
    co_await io::yield(core.loop);
  } while (!from.empty() && !stop.stop_requested());
  co_return Outcome<>();
}

// What makes the own rows from `from` up to the page's end equal to it. Erasures come first: a secret may have moved.
Result<ItemBatch> writes_for_page(Core& core, std::string_view kind, const std::string& from,
                                  const schema::ACLReply& page) {
  std::map<std::string_view, const schema::ACLCopy*> wanted;
  for (const schema::ACLCopy& copy : page.copies()) wanted[copy.id()] = &copy;
  const std::string& end = page.meta().next_token();
  ItemBatch batch;
  const state::Snapshot snapshot = core.store.snapshot();
  snapshot.each_item(kind, from, state::Order::kForward, [&](const state::ItemView& item) {
    if (!end.empty() && item.id() >= end) return false;
    const auto copy = wanted.find(item.id());
    if (copy != wanted.end() && copy->second->shown() == shown_part(kind, item)) {
      wanted.erase(copy);
    } else if (copy != wanted.end() || is_shared_row(kind, item)) {
      batch.erase(kind, item.id());
      const auto found = kind == tables::kAclTokens
                             ? snapshot.item(tables::kTokenDigests, tables::kAclTokens.decode_or_blank(item).digest())
                             : std::nullopt;
      if (found && found->value() == item.id()) batch.erase(tables::kTokenDigests, found->id());
    }
    return true;
  });
  for (const auto& [id, copy] : wanted) {
    if (kind == tables::kAclTokens) {
      schema::ACLToken token;
      if (!token.ParseFromString(copy->shown())) return Error(Code::kCorrupt, "a token does not decode");
      token.set_accessor_id(copy->id());
      STEPPE_TRY_VOID(put_token(*core.keyring, batch, std::move(token), copy->secret_part()));
    } else if (is_sealed_kind(kind)) {
      STEPPE_TRY(schema::ItemWrite sealed_row, core.keyring->seal_item(kind, id, copy->shown(), copy->secret_part()));
      batch.add(std::move(sealed_row));
    } else {
      batch.add(state::encoded_put(kind, id, copy->shown()));
    }
  }
  return batch;
}

io::Task<Outcome<std::unique_ptr<schema::ACLReply>>> ask_authority(Core& core, schema::ACLReadRequest request,
                                                                   std::stop_token stop) {
  const acl::Settings& settings = core.settings.acl;
  request.mutable_query()->set_region(settings.authoritative_region);
  request.mutable_query()->set_max_query_time_ns(kWaitAtAuthority.count());
  const endpoint::CallContext context{.home = &core.loop,
                                      .token = settings.replication_token,
                                      .deadline = io::Deadline::in(core.loop, 2 * kWaitAtAuthority, std::move(stop))};
  STEPPE_CO_TRY(const auto there, co_await core.way_to_region(settings.authoritative_region, context.deadline));
  co_return co_await there->call<Method::kServerReplicateACL>(request, context);
}

// `copied` is the kind's index at the authority when it was last compared; 0: never.
io::Task<Outcome<>> copy_kind(Core& core, std::string_view kind, uint64_t& copied, std::stop_token stop) {
  schema::ACLReadRequest request;
  request.set_name(std::string(kind));
  uint64_t began_at = 0;
  do {
    STEPPE_CO_TRY(const auto page, co_await ask_authority(core, request, stop));
    if (began_at == 0) began_at = page->meta().index();
    if (began_at == copied) co_return Outcome<>();
    STEPPE_CO_TRY(ItemBatch all, writes_for_page(core, kind, request.query().next_token(), *page));
    // There may be more to erase than an entry holds. What is written comes last, and whole, with the erasures before it.
    for (int end = 0; end < all.size();) {
      const int begin = std::exchange(end, end + 8 * static_cast<int>(kAclRowsAtOnce));
      if (all.size() - end < 4 * static_cast<int>(kAclRowsAtOnce)) end = all.size();
      ItemBatch batch;
      for (int at = begin; at < end; ++at) batch.add(std::move(all.write(at)));
      STEPPE_CO_TRY_VOID(co_await batch.commit(core));
    }
    request.mutable_query()->set_next_token(page->meta().next_token());
  } while (!request.query().next_token().empty());
  copied = began_at;
  co_return Outcome<>();
}

io::Task<Outcome<>> copy_changes(Core& core, std::map<std::string_view, uint64_t>& copied, std::stop_token stop) {
  schema::ACLReadRequest wait;
  wait.mutable_query()->set_min_query_index(copied[""]);
  STEPPE_CO_TRY(const auto news, co_await ask_authority(core, std::move(wait), stop));
  if (news->meta().index() == copied[""]) co_return Outcome<>();
  for (const std::string_view kind : kSharedAclKinds)
    STEPPE_CO_TRY_VOID(co_await copy_kind(core, kind, copied[kind], stop));
  copied[""] = news->meta().index();
  co_return Outcome<>();
}

}  // namespace

Outcome<uint64_t> AclMethods::look_for_region(const state::Snapshot& snapshot, const Read& request, Reply& reply) {
  const std::string& kind = request.name();
  if (kind.empty())
    return std::max(
        {acl_version(snapshot), snapshot.item_index(tables::kAuthMethods), snapshot.item_index(tables::kBindingRules)});
  if (!std::ranges::contains(kSharedAclKinds, kind)) return endpoint::bad_request("regions share no rows of that kind");
  reply.clear_copies();
  reply.mutable_meta()->clear_next_token();
  Outcome<uint64_t> index = snapshot.item_index(kind);
  size_t seen = 0, bytes = 0;
  snapshot.each_item(kind, request.query().next_token(), state::Order::kForward, [&](const state::ItemView& item) {
    if (seen++ == kAclRowsAtOnce || bytes > kAclPageBytes) {
      reply.mutable_meta()->set_next_token(std::string(item.id()));
      return false;
    }
    if (!is_shared_row(kind, item)) return true;
    bytes += item.value().size();
    schema::ACLCopy& copy = *reply.add_copies();
    copy.set_id(std::string(item.id()));
    copy.set_shown(shown_part(kind, item));
    if (!is_sealed_kind(kind)) return true;
    const Result<Keyring::Opened> opened = core_.keyring->open_item(kind, item);
    if (opened.ok()) copy.set_secret_part(opened->secret.reveal());
    else index = opened.error();
    return opened.ok();
  });
  return index;
}

bool awaits_bootstrap(Core& core) {
  return core.settings.acl.enabled && core.settings.acl.first_token.empty() && !follows_authority(core) &&
         !core.store.snapshot().item(tables::kAclBootstrap, kBootstrapRow);
}

void start_acl_duties(Core& core) {
  core.duties.start(Duty::kAclTokens, [&core](DutyPass& pass) { return sweep_tokens(core, pass.stop); });

  if (follows_authority(core)) {
    // The map has the authority's index of each kind, and of all under "".
    core.duties.start(Duty::kAclReplication,
                      [&core, copied = std::map<std::string_view, uint64_t>()](DutyPass& pass) mutable {
                        return copy_changes(core, copied, pass.stop);
                      });
  } else if (awaits_bootstrap(core)) {
    core.log.warn(
        "ACLs are on and nobody has a token yet: `steppe acl bootstrap` gives the first, to whoever asks first");
  }
}

std::string acl_authority_for(Core& core, Method method, const endpoint::Message& request) {
  const endpoint::Row& row = endpoint::row(method);
  if (!follows_authority(core) || row.kind != endpoint::Kind::kWrite || !row.name.starts_with("ACL.")) return {};
  const state::Snapshot snapshot = core.store.snapshot();
  bool shared = method != Method::kACLCreateClientIntroductionToken && method != Method::kACLUpsertOneTimeToken &&
                method != Method::kACLExchangeOneTimeToken;
  if (method == Method::kACLUpsertTokens) {
    shared = static_cast<const schema::ACLTokenRequest&>(request).token().global();
  } else if (method == Method::kACLDeleteTokens) {
    // One that is not known here may be on its way.
    const auto token = snapshot.item(tables::kAclTokens, static_cast<const schema::ACLDeleteRequest&>(request).id());
    shared = !token || is_shared_row(tables::kAclTokens, *token);
  } else if (const auto* login = dynamic_cast<const schema::ACLLoginRequest*>(&request)) {
    const auto by = tables::kAuthMethods.find(snapshot, login->auth_method());
    shared = by && by->token_locality() == "global";
  }
  return shared ? core.settings.acl.authoritative_region : "";
}

}  // namespace steppe::server
