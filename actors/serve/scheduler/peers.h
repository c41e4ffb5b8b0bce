// Routes the calls that replicas and Python programs make through handles (engine/link.h).
//
// A call has the fields OPERATION, DEPLOYMENT, MEMBER and VERSION. An empty deployment is the caller's own
// group, an empty member is the one that answers under the deployment's name, and version 0 is the latest
// one.
//
//   method    The further fields and the body go to a class of an application.
//   infer     The further fields are the parameters as JSON, the id and the names of the outputs. The body and
//             the response are tensors (protocol/packed_values.h). A decoupled model responds with parts.
//   describe  The response describes a Triton model as JSON.
//
// Owner: a ModelGroup, and the links of its replicas. Thread: any. Errors are sent to the caller.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <shared_mutex>

#include "actors/serve/deployment/members.h"
#include "actors/serve/engine/link.h"

namespace troupe::serve {

class Host;
struct Table;

// The routing table of a gateway, for code that may outlive the gateway.
class CurrentTable {
 public:
  std::shared_ptr<const Table> get() const;  // It is null once the gateway is shutting down.
  void set(std::shared_ptr<const Table> table);

 private:
  mutable std::mutex mutex_;
  std::shared_ptr<const Table> table_;
};

// Serves a call that names a deployment.
void call_deployment(const std::shared_ptr<CurrentTable>& table, const Frame& call,
                     const std::shared_ptr<Caller>& caller);

class Peers : public std::enable_shared_from_this<Peers> {
 public:
  Peers(const std::vector<MemberPlan>& plans, std::map<std::string, std::string> unsupported,
        std::shared_ptr<CurrentTable> table);

  void add(const MemberPlan& plan, Host& host);
  // When it returns, the host gets no further call.
  void remove(const MemberPlan& plan);
  // A call to a member that is still loading waits for it.
  void serve(const Frame& call, const std::shared_ptr<Caller>& caller);

 private:
  using Key = std::pair<std::string, std::uint32_t>;  // A name and a version.

  const std::map<std::string, std::string> unsupported_;
  const std::shared_ptr<CurrentTable> table_;
  std::shared_mutex mutex_;
  std::map<Key, Host*> hosts_;  // A host is null while it loads.
};

}  // namespace troupe::serve
