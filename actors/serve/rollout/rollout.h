// One update of a deployment in a gateway: it loads and tests the new versions, and brings up their replicas.
//
// If the cluster has no free resources for a new replica, the rollout takes those of an old one. Both
// versions then serve, in proportion to their replicas. While the only old replica is being replaced,
// requests wait in its queue, and move to the new version afterward. A group of several
// members finishes all of its requests before any member loses its last replica.
//
// Owner and thread: the gateway's loader. Errors: Failure. Without commit(), the destructor restores the
// previous versions.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "actors/serve/replica/reservations.h"
#include "actors/serve/scheduler/table.h"

namespace troupe::serve {

class Rollout {
 public:
  struct Callbacks {
    std::function<void(const Served&)> publish;      // Routes the requests by this entry.
    std::function<void(const std::string&)> report;  // Reports what the rollout is doing or waiting for.
  };

  // `previous` has no versions for a first deployment.
  Rollout(Deployment deployment, Served previous, std::shared_ptr<SpareReservations> spare,
          std::shared_ptr<CurrentTable> table, std::stop_token unwanted, Callbacks callbacks);
  ~Rollout();
  Rollout(const Rollout&) = delete;
  Rollout& operator=(const Rollout&) = delete;

  // Returns the new entry when it is ready for all the traffic.
  const Served& run();
  // Call it after publishing that entry.
  void commit();
  const std::string& warning() const { return warning_; }

 private:
  struct Donor {
    std::shared_ptr<Host> host;
    std::optional<std::uint32_t> cap;
  };
  enum class Urgency : unsigned char { if_free, may_replace, required };

  std::shared_ptr<Host> reusable_host(const VersionShare& share) const;
  std::shared_ptr<Host> load(const VersionShare& share);
  std::shared_ptr<ModelGroup> plan_group(const VersionShare& share) const;
  void load_members(ModelGroup& group, const VersionShare& share);
  void test(ModelGroup& group);
  std::vector<Host*> predecessors_of(const ModelGroup::Member& member) const;
  void add_warning(const std::string& warning);
  void grow(Host& host);
  void wait_for_replicas(Host& host, std::uint32_t count);
  bool reserve(const ReplicaNeeds& needs, std::size_t count, Urgency urgency);
  Donor* useful_donor(const ReplicaNeeds& needs);
  void take_replica(Donor& donor, const ReplicaNeeds& needs);
  void pause(ModelGroup& group);
  void reroute_from_emptied();
  void publish_both();
  void restore();
  void throw_if_unwanted() const;

  const Deployment deployment_;
  const Served previous_;
  const std::shared_ptr<SpareReservations> spare_;
  const std::shared_ptr<CurrentTable> table_;
  const std::stop_token unwanted_;
  const Callbacks callbacks_;
  Served next_;
  std::vector<std::shared_ptr<ModelGroup>> loaded_;  // The groups that this rollout has created.
  std::vector<Donor> donors_;  // The previous hosts that hold resources and do not stay.
  std::string warning_;
  bool is_tested_ = false;
  bool is_published_ = false;
  bool is_committed_ = false;
};

}  // namespace troupe::serve
