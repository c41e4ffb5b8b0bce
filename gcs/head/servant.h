// The base of the head's servers: it reaches the running head, and checks the caller of every request.
//
// Thread: the control thread. All functions that refuse something throw a kj::Exception.
#pragma once

#include <capnp/any.h>
#include <capnp/capability.h>

#include <memory>
#include <string>

#include "gcs/head/head_state.h"

namespace troupe::gcs {

class Servant {
 protected:
  Servant(std::weak_ptr<HeadState> head, std::string claim)
      : head_(std::move(head)), claim_(std::move(claim)) {}
  ~Servant() = default;

  HeadState& head() const;  // It throws when the head is gone.
  const std::string& claim() const { return claim_; }
  const Caller& caller() const { return caller_; }  // As of the latest request.
  Visibility visibility() const { return head().access().visibility(caller_); }

  void authorize(std::uint64_t interface, std::uint16_t method);
  // Sets the action that the audit log shows if the current request is refused. It must be a literal.
  void name_action(const char* action) { request_ = action; }
  // These also add the refusal to the audit log.
  Error denial(const std::string& target, const std::string& why) const;
  [[noreturn]] void deny(const std::string& target, const std::string& why) const;
  void require(Access needed, JobId job) const;
  void require(Access needed, const ActorRecord& actor) const;
  bool may(Access needed, JobId job) const { return head().access().access(caller_, job) >= needed; }
  bool may(Access needed, const ActorRecord& actor) const;
  void audit(const std::string& action, const std::string& target, const std::string& detail = "") const;

  // Returns the key under which the control store knows a name that the caller has written.
  std::string actor_key(const std::string& name) const;
  std::string admit_to_queue(const std::string& requested, std::int32_t priority) const;

  std::weak_ptr<HeadState> head_;

 private:
  std::string claim_;
  Caller caller_;
  const char* request_ = "";
};

// No method of `Server` runs unless permissions.h allows it.
template <class Server>
class Guarded : public Server, protected Servant {
 public:
  template <class... Arguments>
  Guarded(std::weak_ptr<HeadState> head, std::string claim, Arguments&&... arguments)
      : Server(std::forward<Arguments>(arguments)...), Servant(std::move(head), std::move(claim)) {}

  capnp::Capability::Server::DispatchCallResult dispatchCall(
      std::uint64_t interface, std::uint16_t method,
      capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer> context) final {
    authorize(interface, method);
    return Server::dispatchCall(interface, method, context);
  }
};

}  // namespace troupe::gcs
