#include "agent/server/ingress/ingress_log.h"

#include "agent/ingress/ingress_job.h"
#include "agent/schema/logs.pb.h"

namespace steppe::ingress {

io::Task<std::vector<std::string>> search_ingress_log(io::Loop& loop, endpoint::Caller& nodes, LogQuestion question,
                                                      std::stop_token stop) {
  constexpr Duration kSearchLimit = std::chrono::seconds(5);
  schema::NodeOutputRequest request;
  request.set_node_id(question.node_id);
  request.add_namespaces(std::string(kNamespace));
  request.mutable_search()->set_alloc_id(question.alloc_id);
  request.mutable_search()->set_pattern(question.pattern);
  request.mutable_search()->set_limit(question.limit);

  endpoint::CallContext context{.home = &loop,
                                .peer = {.role = endpoint::CertificateRole::kServer},
                                .deadline = io::Deadline::in(loop, kSearchLimit, std::move(stop))};
  const auto reply = co_await nodes.call<endpoint::Method::kClientLogsSearch>(request, std::move(context));

  std::vector<std::string> lines;
  if (!reply.ok()) co_return lines;
  for (const schema::OutputLine& line : (*reply)->frame().lines()) lines.push_back(line.text());
  co_return lines;
}

}  // namespace steppe::ingress
