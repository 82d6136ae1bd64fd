#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "agent/endpoint/caller.h"
#include "agent/endpoint/capability.h"
#include "agent/endpoint/failure.h"
#include "init/base/secret.h"

namespace steppe::endpoint {

enum class VariableAccess : uint8_t { kList, kRead, kWrite, kDestroy };
enum class VolumeAccess : uint8_t { kReadOnly, kReadWrite };

// The task that a workload identity was signed for. `job_id` is the parent's of a dispatched or periodic job.
struct Workload {
  std::string space, job_id, group, task, alloc_id;
  friend auto operator<=>(const Workload&, const Workload&) = default;
};

// Something that a policy can allow. Keys and sessions are the variables "kv:KEY" and "session:NODE" of `default`.
struct Right {
  // The numbers of Kind and of VariableAccess are stored.
  enum class Kind : uint8_t { kVariable, kPrefix, kCapability };

  Kind kind = Kind::kVariable;
  std::string space;  // is empty for a capability that holds everywhere
  std::string name;   // a path, the start of paths, or a capability_name()
  VariableAccess access = VariableAccess::kRead;
  friend auto operator<=>(const Right&, const Right&) = default;
};

// Who asks, and what that one may do. Immutable, shared between threads.
class Identity {
 public:
  virtual ~Identity() = default;
  // For logs: "anonymous", "token <accessor>", "node <id>". Holds no secret.
  virtual std::string_view name() const = 0;
  // `capability` in `space`; `space` is ignored for capabilities that hold everywhere.
  virtual bool allows(Capability capability, std::string_view space) const = 0;
  // `capability` in one namespace at least.
  virtual bool allows_somewhere(Capability capability) const = 0;
  // Any right at all in `space`: whether it may know that this namespace exists.
  virtual bool sees_namespace(std::string_view space) const { return allows(Capability::kReadJob, space); }
  virtual bool allows_variable(VariableAccess, std::string_view /*space*/, std::string_view /*path*/) const { return allows(Capability::kManagement, {}); }
  // A kNodePool capability for this one pool; allows() says whether it holds for any.
  virtual bool allows_pool(Capability capability, std::string_view /*pool*/) const { return allows(capability, {}); }
  virtual bool allows_host_volume(VolumeAccess, std::string_view /*name*/) const { return allows(Capability::kManagement, {}); }
  // Of its token; empty without one.
  virtual std::string_view accessor() const { return {}; }
  // Differs between two identities of one token when their rights do.
  virtual std::string_view edition() const { return {}; }
  // Null unless a task asks by its workload identity.
  virtual const Workload* workload() const { return nullptr; }

  // Tells the owner of a workload that its request was refused or filtered for lack of this right.
  virtual void note_denied(const Right&) const {}
  // Is allows_variable() for a request that fails without the right.
  bool demand_variable(VariableAccess access, const std::string& space, const std::string& path) const {
    if (allows_variable(access, space, path)) return true;
    note_denied({Right::Kind::kVariable, space, path, access});
    return false;
  }
};

// May do all. Everybody, as long as there are no ACLs.
std::shared_ptr<const Identity> management_identity(std::string name);

// Holds the listed capabilities and nothing else: `grants` by namespace, "" for those that hold everywhere.
std::shared_ptr<const Identity> granted_identity(std::string name, std::map<std::string, CapabilitySet, std::less<>> grants);

// A call whose identity is wanted.
struct Asking {
  const Row& row;
  const Message& request;
  const CallContext& context;
};

// Where an identity comes from. Thread-safe.
class Resolver {
 public:
  virtual ~Resolver() = default;
  // kDenied with the answer's text when the token is unknown or expired. An empty token is the anonymous identity.
  virtual Outcome<std::shared_ptr<const Identity>> resolve(const Secret& token) const = 0;
  // The same for a call, which may be an agent's own. Null: not known without waiting, find() says it.
  virtual Outcome<std::shared_ptr<const Identity>> known(const Asking& asking) const { return resolve(asking.context.token); }
  // Never null. Comes back on the context's home.
  virtual io::Task<Outcome<std::shared_ptr<const Identity>>> find(Asking asking) const { co_return known(asking); }
  // There are ACLs: rights may end while a call lasts.
  virtual bool enforces() const { return false; }
};

// What a token is known by in the state and on nodes: 192 bits of its SHA-256, in base64url. No agent takes it for the token.
std::string token_digest(std::string_view token);
// Workload identities are JWTs; the secrets of tokens are UUIDs.
inline bool is_jwt(std::string_view token) { return token.contains('.'); }

// Without ACLs: every token, known or not, is the anonymous identity, which may do all.
std::unique_ptr<Resolver> open_resolver();

}  // namespace steppe::endpoint
