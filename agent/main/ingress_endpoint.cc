#include "agent/main/ingress_endpoint.h"

#include "agent/ingress/ingress_job.h"
#include "agent/schema/ingress.pb.h"

namespace steppe::agent {
namespace {

io::Task<endpoint::Outcome<>> render_ingress(const schema::IngressRenderRequest& request,
                                             schema::IngressRenderReply& reply) {
  ingress::JobSettings settings;
  for (const auto& [name, value] : request.settings()) {
    const Result<> set = ingress::change_setting(settings, name, value);
    if (!set.ok()) co_return endpoint::bad_request(set.error().message());
  }

  const Result<std::string> text = ingress::job_text(settings);
  if (!text.ok()) co_return endpoint::bad_request(text.error().message());
  reply.set_job_hcl(*text);
  reply.set_is_shipped(ingress::is_shipped_text(request.source(), settings));
  co_return endpoint::Outcome<>();
}

}  // namespace

void serve_ingress_file(io::Loop& loop, endpoint::Dispatcher& dispatcher) {
  dispatcher.add<endpoint::Method::kIngressRender>(
      loop, [](const auto& request, const endpoint::Call&, auto& reply) { return render_ingress(request, reply); });
}

}  // namespace steppe::agent
