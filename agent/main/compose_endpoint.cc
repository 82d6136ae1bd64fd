#include "agent/main/compose_endpoint.h"

#include "agent/compose/pasted_file.h"
#include "agent/schema/compose.pb.h"

namespace steppe::agent {
namespace {

io::Task<endpoint::Outcome<>> convert_compose(io::Loop& loop, io::Permits& parsing,
                                              const schema::ComposeConvertRequest& request,
                                              schema::ComposeConvertReply& reply) {
  auto work = [&] { return compose::translate_pasted({request.compose(), request.env(), request.name()}); };
  const Result<io::Permits::Held> turn = co_await parsing.take();
  const Result<compose::Translation> done = co_await io::run_blocking(loop, std::move(work));
  if (!done.ok()) co_return endpoint::bad_request(done.error().message());

  reply.set_job_hcl(done->job_text);
  reply.mutable_notes()->Add(done->notes.begin(), done->notes.end());
  for (const auto& [path, items] : done->variables) {
    schema::ComposeVariable& variable = *reply.add_variables();
    variable.set_path(path);
    variable.mutable_items()->insert(items.begin(), items.end());
  }
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_compose(io::Loop& loop, io::Permits& parsing, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kComposeConvert>(
      loop, [&loop, &parsing](const auto& request, const endpoint::Call&, auto& reply) {
        return convert_compose(loop, parsing, request, reply);
      });
}

}  // namespace steppe::agent
