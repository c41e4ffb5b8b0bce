// Options of actors and calls: small classes with setters, each with the defaults stated.
#pragma once

#include <algorithm>
#include <chrono>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "core/base/resources.h"
#include "runtime/process/actor_failure.h"
#include "runtime/process/gang.h"
#include "troupe/durable.h"

namespace troupe {

enum class Isolation {
  process,  // a process of its own: a crash, a leak or a blocked thread harms no other actor
  light,  // shares a worker process with the job's other light actors on its node: thousands a second, ~1 KB
          // each
};

namespace detail {
// What a user asks for; InvalidArgument when nothing can be so.
void set_resource(Resources& of, const std::string& name, double amount);
void set_variable(std::vector<std::string>& variables, const std::string& name, const std::string& value);
}  // namespace detail

class DurableActorOptions;

class ActorOptions {
 public:
  ActorOptions();
  ActorOptions(const ActorOptions& other);
  ActorOptions(ActorOptions&& other) noexcept;
  ActorOptions& operator=(const ActorOptions& other);
  ActorOptions& operator=(ActorOptions&& other) noexcept;
  ~ActorOptions();

  // A cluster-wide name; AlreadyExists when it is taken by a live actor. Default: none.
  ActorOptions& name(std::string value) { return name_ = std::move(value), *this; }
  // Returns the actor of that name if there is one. Needs a name.
  ActorOptions& get_or_create(bool value = true) { return get_or_create_ = value, *this; }
  // Lives on when its spawner and job end. Default: no.
  ActorOptions& detached(bool value = true) { return detached_ = value, *this; }
  // Ends when no handle of it is left, in any process of the cluster or on its way. Those of find() and
  // context().self() do not count, and a handle cannot be an argument of constructors and durable actors
  // then. Not for actors with a name. Default: no.
  ActorOptions& ends_with_handles(bool value = true) { return ends_with_handles_ = value, *this; }
  // Reserved on the node while the actor lives; fractions of 1/10,000. Defaults: 0. InvalidArgument when
  // negative.
  ActorOptions& cpus(double value) { return resource("cpu", value); }
  // Less than one: a share of one GPU. Sets CUDA_VISIBLE_DEVICES for actors with a process of their own.
  ActorOptions& gpus(double value) { return resource("gpu", value); }
  // Its process runs on as many CPUs as it reserves, at least one, always the same: for libraries whose
  // threads suffer from being moved. Default: on any. InvalidArgument for light actors.
  ActorOptions& pinned(bool value = true) { return pinned_ = value, *this; }
  ActorOptions& memory(double bytes) { return resource("memory", bytes); }
  ActorOptions& resource(const std::string& name, double amount);
  // Only on the node of this name. Default: any node.
  ActorOptions& node(std::string name) { return node_ = std::move(name), *this; }
  // Sets an environment variable of its process, in addition to those of the program and of the spawning
  // actor or function. What it starts inherits the variable, except for light actors. Its process is executed
  // instead of forked. Throws InvalidArgument for a malformed name, for a variable that the node sets, such
  // as CUDA_VISIBLE_DEVICES, and above 32 KiB in total. It does not work for light actors or with
  // in_process().
  ActorOptions& env(const std::string& name, const std::string& value);
  // How often it is made again after its process or node died; -1: without limit. Default: 0; durable: -1.
  ActorOptions& max_restarts(int value);
  // Only restarts in any span of this length count against max_restarts. Default: all of the actor's life.
  ActorOptions& restart_window(std::chrono::milliseconds value) { return restart_window_ = value, *this; }
  // Told when the actor is dead for good and was not told to end: troupe/supervision.h. It runs where the
  // spawner does. Default: the owner's own handler.
  ActorOptions& on_failure(FailureHandler handler);
  ActorOptions& isolation(Isolation value) { return isolation_ = value, *this; }
  ActorOptions& light() { return isolation(Isolation::light); }
  // Its state survives its process; spawning a class without save and load then does not compile. It is made
  // again without limit, unless max_restarts says otherwise.
  DurableActorOptions durable(Durable value) const;

  const std::string& name() const { return name_; }
  const std::string& node() const { return node_; }
  bool get_or_create() const { return get_or_create_; }
  bool detached() const { return detached_; }
  int max_restarts() const;
  const std::optional<Durability>& durability() const { return durability_; }
  const KeyPartitioning& partitioning() const { return partitioning_; }
  std::chrono::milliseconds restart_window() const { return restart_window_; }
  const FailureHandler& on_failure() const { return on_failure_; }
  Isolation isolation() const { return isolation_; }
  bool pinned() const { return pinned_; }
  bool ends_with_handles() const { return ends_with_handles_; }
  const Resources& resources() const { return resources_; }
  const GangSeat& seat() const { return seat_; }
  const std::vector<std::string>& env() const { return variables_; }  // The entries are NAME=value.

 private:
  friend class PlacementGroup;
  std::string name_, node_;
  bool get_or_create_ = false, detached_ = false, pinned_ = false, ends_with_handles_ = false;
  std::optional<int> max_restarts_;
  std::chrono::milliseconds restart_window_{0};
  FailureHandler on_failure_;
  Isolation isolation_ = Isolation::process;
  Resources resources_;
  GangSeat seat_;  // troupe/gang.h
  std::optional<Durability> durability_;
  KeyPartitioning partitioning_;
  std::vector<std::string> variables_;
};

// The same setters, so that the compiler knows what is spawned with them.
class DurableActorOptions : public ActorOptions {
 public:
  DurableActorOptions& name(std::string value) { return ActorOptions::name(std::move(value)), *this; }
  DurableActorOptions& get_or_create(bool value = true) { return ActorOptions::get_or_create(value), *this; }
  DurableActorOptions& detached(bool value = true) { return ActorOptions::detached(value), *this; }
  DurableActorOptions& cpus(double value) { return ActorOptions::cpus(value), *this; }
  DurableActorOptions& gpus(double value) { return ActorOptions::gpus(value), *this; }
  DurableActorOptions& memory(double bytes) { return ActorOptions::memory(bytes), *this; }
  DurableActorOptions& resource(const std::string& name, double amount) {
    return ActorOptions::resource(name, amount), *this;
  }
  DurableActorOptions& node(std::string name) { return ActorOptions::node(std::move(name)), *this; }
  DurableActorOptions& env(const std::string& name, const std::string& value) {
    ActorOptions::env(name, value);
    return *this;
  }
  DurableActorOptions& max_restarts(int value) { return ActorOptions::max_restarts(value), *this; }
  DurableActorOptions& restart_window(std::chrono::milliseconds value) {
    return ActorOptions::restart_window(value), *this;
  }
  DurableActorOptions& on_failure(FailureHandler handler);
  DurableActorOptions& isolation(Isolation value) { return ActorOptions::isolation(value), *this; }
  DurableActorOptions& pinned(bool value = true) { return ActorOptions::pinned(value), *this; }
  DurableActorOptions& ends_with_handles(bool value = true) {
    return ActorOptions::ends_with_handles(value), *this;
  }
  DurableActorOptions& light() { return ActorOptions::light(), *this; }
  using ActorOptions::get_or_create, ActorOptions::detached, ActorOptions::name, ActorOptions::node,
      ActorOptions::max_restarts, ActorOptions::isolation, ActorOptions::pinned,
      ActorOptions::ends_with_handles, ActorOptions::restart_window, ActorOptions::on_failure,
      ActorOptions::env;

 private:
  friend class ActorOptions;
  explicit DurableActorOptions(const ActorOptions& from) : ActorOptions(from) {}
};

class CallOptions {
 public:
  // The call fails with DeadlineExceeded this long after it was made; at once when nothing is left. Default:
  // none.
  CallOptions& timeout(std::chrono::nanoseconds value) {
    return deadline_ = std::max(value, std::chrono::nanoseconds(1)), *this;
  }
  // Sent again up to n times when the actor died before it answered: the method may then run more than once.
  // -1: without limit. Default: 0, at most once.
  CallOptions& retries(int n) { return retries_ = n < 0 ? std::numeric_limits<int>::max() : n, *this; }

  // Also when the method has thrown. Default: an exception is the call's result.
  CallOptions& retry_exceptions(bool value = true) { return after_exceptions_ = value, *this; }

  // Of a method that returns an ObjectRef: when the object is lost with its node, the call is made again, up
  // to n times, as soon as somebody in this process wants to read it. The arguments are kept meanwhile; those
  // that are themselves references that can be recomputed are, first. Default: 0, ObjectLost.
  CallOptions& recompute(int n) { return recompute_ = n < 0 ? std::numeric_limits<int>::max() : n, *this; }

  std::chrono::nanoseconds timeout() const { return deadline_; }
  int retries() const { return retries_; }
  bool retry_exceptions() const { return after_exceptions_; }
  int recompute() const { return recompute_; }

 private:
  std::chrono::nanoseconds deadline_{0};
  int retries_ = 0, recompute_ = 0;
  bool after_exceptions_ = false;
};

}  // namespace troupe
