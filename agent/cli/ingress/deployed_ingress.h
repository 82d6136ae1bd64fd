#pragma once

#include <string>

#include "agent/cli/core/context.h"
#include "agent/ingress/ingress_job.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"

// Reads and submits the ingress's job.
namespace steppe::cli {

struct DeployedIngress {
  bool exists = false;  // perhaps stopped
  bool is_shipped = false;  // Its owner has changed nothing but its settings.
  schema::Job job;
  schema::JobSubmission file;
  ingress::JobSettings settings;
};
io::Task<Result<DeployedIngress>> find_ingress(Context& context);

// Also creates its namespace, and declares its floating address if that or the ingress is new.
enum class AddressIs : uint8_t { kAsBefore, kNew };
io::Task<Result<schema::JobRegisterReply>> submit_ingress(Context& context, std::string text, AddressIs address_is);

http::Query in_ingress_space();
std::string ingress_job_path();

}  // namespace steppe::cli
