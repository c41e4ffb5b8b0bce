// One version of a deployment in a gateway: the hosts of its members. An ordinary model is a group of one.
// Members call only members of their own group, so a request stays in the version in which it began.
//
// Owner: the pointers to its hosts. Thread: a rollout loads it; afterward, any.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "actors/serve/deployment/members.h"
#include "actors/serve/scheduler/host.h"
#include "actors/serve/scheduler/peers.h"

namespace troupe::serve {

class ModelGroup : public std::enable_shared_from_this<ModelGroup> {
 public:
  struct Member {
    MemberPlan plan;
    std::unique_ptr<Host> host{};
  };

  using Reasons = std::map<std::string, std::string>;

  // `unsupported` has the reason for each model of a Triton repository that is left out.
  ModelGroup(Deployment deployment, std::vector<MemberPlan> plans, Reasons unsupported,
             std::shared_ptr<CurrentTable> table);
  ~ModelGroup();  // Waits for the calls between its members.
  ModelGroup(const ModelGroup&) = delete;
  ModelGroup& operator=(const ModelGroup&) = delete;

  // Loads the first replica of a member, and throws if that fails. Several members may load at once.
  void load(std::size_t member, const VersionShare& share, const std::shared_ptr<SpareReservations>& spare,
            const std::stop_token& unwanted);
  void finish_loading();

  const Deployment& deployment() const { return deployment_; }
  const std::vector<Member>& members() const { return members_; }
  // The first member stands for the group in the routing table.
  Host& first() const { return *members_.front().host; }
  std::shared_ptr<Host> share(Host& host) { return {shared_from_this(), &host}; }
  // Returns null if there is no such member. Version 0 is the latest one.
  const Member* find(std::string_view name, std::uint32_t version = 0) const;

  // The models of a Triton repository with all of their versions, and the one with the deployment's name.
  const std::vector<RepositoryModel>& models() const { return models_; }
  const RepositoryModel* find_model(std::string_view name) const;  // An empty name is the main model.
  const Reasons& unsupported() const { return unsupported_; }

  ErrorCounts error_counts() const;  // Of the members that take the requests of clients.

  // A request from outside of the group holds this pointer to a member. It is null while the group is paused.
  std::shared_ptr<Host> enter(Host& host);
  // Calls `resume` on the engine loop with an empty outcome when the request should be routed again, or with
  // the reason why it cannot wait any longer.
  void wait_while_paused(Host::IsUnwanted is_unwanted, OnOutcome resume);
  // No request may be in progress when a member gives up its last replica, so a rollout pauses the group
  // first.
  void set_paused(bool is_paused) { is_paused_ = is_paused; }
  bool has_requests() const { return requests_ > 0; }
  bool is_idle() const;  // No request waits for the group, and no member has work, even in the background.
  void wait_until_idle(std::chrono::milliseconds limit) const;
  void abort_requests();  // As Dispatcher::abort_all(), for all members.

 private:
  void poll_pause(Host::Clock::time_point deadline, Host::IsUnwanted is_unwanted, OnOutcome resume);

  const Deployment deployment_;
  const Reasons unsupported_;
  const std::shared_ptr<Peers> peers_;
  std::vector<Member> members_;
  std::vector<RepositoryModel> models_;
  std::atomic<std::size_t> requests_{0};
  std::atomic<std::size_t> waiting_{0};
  std::atomic<bool> is_paused_{false};
  std::atomic<bool> is_aborted_{false};
};

}  // namespace troupe::serve
