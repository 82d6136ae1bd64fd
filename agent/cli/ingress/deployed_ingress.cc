#include "agent/cli/ingress/deployed_ingress.h"

#include <algorithm>
#include <format>

#include "agent/cli/address/commands.h"
#include "agent/jobspec/parse.h"
#include "agent/schema/ingress.pb.h"
#include "agent/schema/tenancy.pb.h"

namespace steppe::cli {
namespace {

using ingress::JobSettings;

// Returns false for 404.
io::Task<Result<bool>> read_if_there(Context& context, std::string path, http::Query query,
                                     google::protobuf::Message* into) {
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("GET", std::move(path), std::move(query)));
  if (answer.status == 404) co_return false;
  if (answer.status != 200) co_return refusal(answer);
  STEPPE_CO_TRY_VOID(read_answer(answer.body, into));
  co_return true;
}

JobSettings settings_in(const schema::Job& job) {
  JobSettings out;
  for (const JobSettings::Key& key : ingress::kSettingKeys) {
    const auto found = job.meta().find(std::string(key.name));
    if (found != job.meta().end()) out.*key.member = found->second;
  }
  return out;
}

io::Task<Result<>> provide_namespace(Context& context) {
  const std::string path = std::format("/v1/namespace/{}", ingress::kNamespace);
  schema::NamespaceView space;
  STEPPE_CO_TRY(const bool exists, co_await read_if_there(context, path, {}, &space));
  if (exists) co_return Result<>();

  const std::string body =
      std::format(R"({{"Name":"{}","Description":"Jobs that ship with Steppe"}})", ingress::kNamespace);
  STEPPE_CO_TRY_VOID(co_await context.request("PUT", path, {}, body));
  co_return Result<>();
}

}  // namespace

http::Query in_ingress_space() { return in_space(std::string(ingress::kNamespace)); }
std::string ingress_job_path() { return std::format("/v1/job/{}", ingress::kJob); }

io::Task<Result<DeployedIngress>> find_ingress(Context& context) {
  DeployedIngress out;
  STEPPE_CO_TRY(out.exists, co_await read_if_there(context, ingress_job_path(), in_ingress_space(), &out.job));
  if (!out.exists) co_return out;

  // Stopping a job makes a version without a file.
  for (uint64_t back = 0; back <= std::min<uint64_t>(out.job.version(), 5) && out.file.source().empty(); ++back) {
    http::Query query = in_ingress_space();
    query.add("version", std::to_string(out.job.version() - back));
    STEPPE_CO_TRY_VOID(
        co_await read_if_there(context, ingress_job_path() + "/submission", std::move(query), &out.file));
  }

  out.settings = settings_in(out.job);
  out.is_shipped = ingress::is_shipped_text(out.file.source(), out.settings);
  co_return out;
}

io::Task<Result<schema::JobRegisterReply>> submit_ingress(Context& context, std::string text, AddressIs address_is) {
  schema::IngressStatusReply status;
  Result<> done = co_await context.get_into("/v1/ingress", in_ingress_space(), &status);
  if (!done.ok()) co_return done.error().wrap("asking the servers about the ingress");
  done = co_await provide_namespace(context);
  if (!done.ok()) co_return done.error().wrap("creating the ingress's namespace");

  schema::JobRegisterRequest request;
  STEPPE_CO_TRY(*request.mutable_job(), jobspec::parse("ingress.nomad.hcl", text, {}));
  request.mutable_submission()->set_source(text);
  request.mutable_submission()->set_format("hcl2");

  const std::string address = settings_in(request.job()).floating_address;
  if ((address_is == AddressIs::kNew || !status.enabled()) && !address.empty()) {
    const Result<std::string> declared = co_await declare_address(context, address, std::string(ingress::kNamespace));
    if (!declared.ok()) co_return declared.error().wrap("declaring the floating address");
  }

  schema::JobRegisterReply reply;
  STEPPE_CO_TRY_VOID(co_await context.put_into("/v1/jobs", in_ingress_space(), request, &reply));
  co_return reply;
}

}  // namespace steppe::cli
