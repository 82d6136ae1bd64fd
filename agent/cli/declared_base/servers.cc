#include "agent/cli/declared_base/servers.h"

#include <format>

#include "agent/cli/core/command.h"
#include "agent/schema/codec.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

// A request may have 3 MiB. Each submission waits for the log, and may wait for a registry.
constexpr size_t kFullRequestBytes = 1 << 20;
constexpr size_t kMaxSubmissions = 50;

io::Task<Result<>> send_batch(Session& session, const std::string& method, const schema::FolderRequest& request,
                              schema::FolderReply& reply) {
  const std::string body = schema::write_json(request, {.redact = false});
  STEPPE_CO_TRY(const http::Response answer,
                co_await session.context.exchange("PUT", "/v1/folder/" + method, {}, body));
  if (answer.status != 200) co_return refusal(answer);
  co_return read_answer(answer.body, &reply);
}

void hide_secrets(const Session& session, schema::FolderVerdict& verdict) {
  const auto secrets = session.secret_inputs.find(key_of(verdict.key()));
  if (secrets == session.secret_inputs.end()) return;

  verdict.set_reason(without_secrets(verdict.reason(), secrets->second));
  for (auto* texts : {verdict.mutable_notes(), verdict.mutable_obstacles()}) {
    for (std::string& text : *texts) text = without_secrets(text, secrets->second);
  }
}

}  // namespace

schema::FolderKey key_on_wire(const Key& key) {
  schema::FolderKey out;
  out.set_kind(key.kind);
  out.set_namespace_(key.space);
  out.set_name(key.name);
  return out;
}

Key key_of(const schema::FolderKey& key) { return {key.kind(), key.namespace_(), key.name()}; }

schema::FolderObject awaited_job(const Session& session, const Key& key) {
  const schema::FolderObject& whole = session.sent.at(key);
  schema::FolderObject out;
  *out.mutable_key() = whole.key();
  *out.mutable_inputs() = whole.inputs();
  out.set_starts_stopped(whole.starts_stopped());
  return out;
}

io::Task<Result<schema::FolderReply>> ask_servers(Session& session, std::string method, FolderObjects objects) {
  // A job is planned with the folder's other objects, so each request has those.
  schema::FolderRequest base = session.options;
  for (const schema::FolderObject& object : objects) {
    if (method == "plan" && object.key().kind() != "job") *base.add_objects() = object;
  }

  schema::FolderReply all;
  size_t next = 0;
  do {
    schema::FolderRequest request = base;
    std::vector<int> positions;  // in the request, of the objects that it answers for
    size_t bytes = 0, submissions = 0;
    for (; next < objects.size() && bytes < kFullRequestBytes && submissions < kMaxSubmissions; ++next) {
      bytes += objects[next].ByteSizeLong();
      if (objects[next].action() == "submit") ++submissions;
      positions.push_back(request.objects_size());
      *request.add_objects() = std::move(objects[next]);
    }

    schema::FolderReply reply;
    STEPPE_CO_TRY_VOID(co_await send_batch(session, method, request, reply));
    for (const int position : positions) {
      if (position >= reply.verdicts_size()) break;
      hide_secrets(session, *all.add_verdicts() = reply.verdicts(position));
    }
    reply.clear_verdicts();
    all.MergeFrom(reply);
    if (method == "apply" && all.verdicts().rbegin()->state() == "refused") break;
  } while (next < objects.size());
  co_return all;
}

io::Task<Result<>> tell_servers(Session& session, FolderObjects objects) {
  while (!objects.empty()) {
    STEPPE_CO_TRY(const schema::FolderReply reply, co_await ask_servers(session, "apply", objects));
    for (int i = 0; i < reply.verdicts_size(); ++i) {
      if (reply.verdicts(i).state() != "submitted") continue;
      session.context.ui().line(
          std::format("{} {}", objects[i].index() == 0 ? "Created" : "Changed", describe(key_of(objects[i].key()))));
    }

    const schema::FolderVerdict& last = *reply.verdicts().rbegin();
    if (last.state() != "refused") break;
    const std::string what = describe(key_of(last.key()));
    if (last.harms().empty()) co_return Error(Code::kInvalid, last.reason()).wrap(what);

    const schema::Harms harms(last.harms().begin(), last.harms().end());
    STEPPE_CO_TRY_VOID((co_await agree_to(session.context, harms)).wrap(what));
    for (const schema::Harm& harm : harms) session.options.mutable_write()->add_accept(harm.id());
    objects.erase(objects.begin(), objects.begin() + reply.verdicts_size() - 1);
  }
  co_return Result<>();
}

std::string without_secrets(std::string text, const Inputs& secrets) {
  constexpr std::string_view kMask = "***";
  for (const auto& [name, value] : secrets) {
    // A diagnostic quotes one line. Masking each "1" or "on" would show the value rather than hide it.
    for (const std::string_view line : split(value, '\n')) {
      if (line.size() <= kMask.size()) continue;
      for (size_t at = text.find(line); at != std::string::npos; at = text.find(line, at + kMask.size()))
        text.replace(at, line.size(), kMask);
    }
  }
  return text;
}

}  // namespace steppe::cli::declared
