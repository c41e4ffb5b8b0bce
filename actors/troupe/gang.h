// Placement groups (gangs): resource bundles for several actors that are reserved atomically.
//
//   troupe::PlacementGroup group(4, troupe::Bundle().gpus(1).cpus(2), troupe::PlacementGroupOptions().pack());
//   for (int i = 0; i < 4; ++i) trainers.push_back(troupe::spawn<Trainer>(group.bundle(i), …));
//
// Until all bundles fit, the group holds no resources and its actors wait. If one of its nodes is lost, the
// group releases all bundles and is scheduled again. Its actors restart there if their options allow it.
//
// Inside a submitted job, a group uses the job's reservation if it fits, no other group uses it, and the
// options set no queue, priority or name. Otherwise, it waits for its own resources. Actors in a job's
// reservation live until the program exits or they are killed.
//
// Copies of a PlacementGroup, including serialized copies, refer to the same group. The group and its actors
// are removed by remove(), when the creating process drops its last copy, or when the creating actor or
// program exits. Only remove() removes a detached group. All methods are thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/codec/archive.h"
#include "runtime/process/gang.h"
#include "troupe/future.h"
#include "troupe/options.h"

namespace troupe {

// The resources of one bundle, from which its actors take theirs. An actor that requests no GPU sees all GPUs
// of its bundle.
class Bundle {
 public:
  Bundle& cpus(double value) { return resource("cpu", value); }
  Bundle& gpus(double value) { return resource("gpu", value); }
  Bundle& memory(double bytes) { return resource("memory", bytes); }
  Bundle& resource(const std::string& name, double amount);  // Throws InvalidArgument if negative.

  const Resources& resources() const { return resources_; }

 private:
  Resources resources_;
};

class PlacementGroupOptions {
 public:
  // Uses as few nodes as possible. This is the default.
  PlacementGroupOptions& pack() { return strategy(GangRequest::Strategy::pack); }
  // Uses as many nodes as possible.
  PlacementGroupOptions& spread() { return strategy(GangRequest::Strategy::spread); }
  // Requires all bundles to be on one node.
  PlacementGroupOptions& strict_pack() { return strategy(GangRequest::Strategy::strict_pack); }
  // Requires a different node for each bundle.
  PlacementGroupOptions& strict_spread() { return strategy(GangRequest::Strategy::strict_spread); }

  // Requires all bundles to be in one domain of a topology level, such as "rack" (docs/concepts/topology.md).
  PlacementGroupOptions& require_topology(std::string level) {
    request_.topology.required = std::move(level);
    return *this;
  }
  // Uses as few domains of that level as possible. Once the group is next in line, it waits up to `wait` for
  // as few domains as it would need on an idle cluster.
  PlacementGroupOptions& prefer_topology(std::string level, std::chrono::milliseconds wait = {}) {
    request_.topology.preferred = std::move(level);
    request_.topology.wait_ms = wait.count();
    return *this;
  }
  // Keeps the bundles off this node. It can be called for several nodes.
  PlacementGroupOptions& exclude_node(std::string name) {
    request_.excluded_nodes.push_back(std::move(name));
    return *this;
  }

  // Sets the queue (default: the job's queue).
  PlacementGroupOptions& queue(std::string name) {
    request_.queue = std::move(name);
    return *this;
  }
  // Sets the priority within the queue. Higher values are scheduled first (default: 0).
  PlacementGroupOptions& priority(int value) {
    request_.priority = value;
    return *this;
  }
  // Estimates the run time, which lets the scheduler backfill short groups (default: unknown).
  PlacementGroupOptions& estimate(std::chrono::milliseconds value) {
    request_.estimate_ms = value.count();
    return *this;
  }
  // Allows higher-priority work to preempt the group (default: not preemptible). Its actors get the grace
  // period to save their work; see on_preempt(). They restart when the group is scheduled again, if their
  // options allow it.
  PlacementGroupOptions& preemptible(std::chrono::milliseconds grace_period) {
    request_.notice_ms = grace_period.count();
    return *this;
  }
  // Sets a cluster-wide name. Creation fails with AlreadyExists if the name is taken (default: none).
  PlacementGroupOptions& name(std::string value) {
    request_.name = std::move(value);
    return *this;
  }
  // Returns the existing group with that name, if there is one.
  PlacementGroupOptions& get_or_create(bool value = true) {
    request_.get_or_create = value;
    return *this;
  }
  // Keeps the group until remove() is called.
  PlacementGroupOptions& detached(bool value = true) {
    request_.detached = value;
    return *this;
  }
  // Keeps the group until all actors that were spawned into it have exited.
  PlacementGroupOptions& ends_with_actors(bool value = true) {
    request_.detached = request_.ends_with_actors = value;
    return *this;
  }

  const GangRequest& request() const { return request_; }

 private:
  PlacementGroupOptions& strategy(GangRequest::Strategy value) {
    request_.strategy = value;
    return *this;
  }
  GangRequest request_;
};

class PlacementGroup {
 public:
  PlacementGroup() = default;  // Refers to no group.
  PlacementGroup(int count, const Bundle& bundle, const PlacementGroupOptions& options = {});
  explicit PlacementGroup(const std::vector<Bundle>& bundles, const PlacementGroupOptions& options = {});

  int size() const { return size_; }  // Returns the number of bundles.
  GangId id() const;

  // Returns the options for an actor in the given bundle, or in any bundle with enough free resources.
  ActorOptions bundle(int index) const;
  ActorOptions bundle() const;

  // Resolves to the node name of each bundle once the group is scheduled. It fails with InvalidArgument or
  // AlreadyExists for an invalid request, and with Infeasible if the current nodes could never hold the
  // group. An infeasible group keeps waiting for new nodes.
  Future<std::vector<std::string>> placed() const;
  // Resolves to the reason why the group is pending, or to an empty string if it is scheduled.
  Future<std::string> waiting() const;
  void remove();

  // Stored snapshots and journals identify the type by this text.
  static std::string structure() { return "troupe::Gang"; }
  template <class A>
  void save(A& archive) const {
    archive(id().value, size_);
  }
  template <class A>
  void load(A& archive) {
    std::uint64_t id = 0;
    archive(id, size_);
    adopt({id});
  }

 private:
  struct Held;
  PlacementGroup(GangRequest request, std::vector<std::pair<Resources, std::uint32_t>> bundles);
  void adopt(GangId id);
  Future<GangUpdate> next_update(std::optional<std::uint32_t> after) const;
  std::shared_ptr<const Held> held_;
  int size_ = 0;
};

// Returns whether this program runs in a submitted job with a reservation (`troupe job submit --nodes 4`).
// Its actors use that reservation first, without a PlacementGroup. Thread-safe.
bool has_reserved_bundles();

// Registers a handler that saves work before a preemption or node drain. It receives the remaining grace
// period. An actor exits when the handler returns, and restarts elsewhere if its options allow it. In a
// driver, the handler runs on SIGTERM, after which the process exits. The handler runs on its own thread,
// concurrently with the actor's methods, and stays registered until the process exits.
void on_preempt(std::function<void(std::chrono::milliseconds left)> handler);

}  // namespace troupe
