// Tracks the current and past usage of each queue, and chooses the next queue. Internal to gcs/queue.
//
// A queue's share is its largest share of any resource (dominant resource fairness). Past usage also counts,
// and decays. Siblings are compared by share divided by weight, and queues within their quota are first.
#pragma once

#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "gcs/queue/gang.h"

namespace troupe::gcs::queue {

using Amounts = std::vector<double>;  // Indexed by resource number. Missing entries are 0.
// This entry counts batch jobs, so that they are limited like a resource. No node has any of it.
inline constexpr std::size_t kJobsEntry = 0;

inline void add_to(Amounts& sum, const Amounts& more, double sign = 1) {
  if (sum.size() < more.size()) sum.resize(more.size());
  for (std::size_t i = 0; i < more.size(); ++i) sum[i] += sign * more[i];
}

class Shares {
 public:
  // Renumbers the queues, and resets their current usage.
  void configure(QueueTree tree);
  std::size_t find(const std::string& name) const;  // An unknown name yields the default queue.
  std::size_t size() const { return nodes_.size(); }
  const Queue& queue(std::size_t queue) const { return nodes_[queue].settings; }
  const QueueTree& tree() const { return tree_; }
  std::size_t parent(std::size_t queue) const { return nodes_[queue].parent; }
  const std::vector<std::size_t>& below(std::size_t queue) const { return nodes_[queue].children; }
  const Amounts& in_use(std::size_t queue) const { return nodes_[queue].used; }
  bool takes_gangs(std::size_t queue) const { return nodes_[queue].children.empty(); }

  Amounts amounts(const Resources& resources);
  Amounts need_of(const std::vector<Resources>& bundles, bool is_job);
  void begin(const std::vector<Host>& hosts, Time now);  // Starts a round.
  void add(const Gang& gang) { change_use(gang.claimant(), gang.shape->need, 1); }
  void remove(const Gang& gang) { change_use(gang.claimant(), gang.shape->need, -1); }
  void change_use(Claimant claimant, const Amounts& need, double factor);

  Claimant claimant_of(const Demand& demand);
  // Returns the user's dominant share of the cluster in this queue, including the past.
  double share_of_user(std::size_t queue, std::size_t user) const;

  // Returns how many such requests, up to `max`, are within the limits of the queue, its ancestors and the
  // user. With `alone`, it ignores the current usage.
  std::uint64_t room(Claimant claimant, const Amounts& need, std::uint64_t max, bool alone = false) const;
  bool beyond_limit(Claimant claimant, const Amounts& need, bool alone = false) const {
    return room(claimant, need, 1, alone) == 0;
  }
  // The amount of a resource by which a queue, or a user in it, would exceed a limit.
  struct Excess {
    Claimant of;
    std::size_t resource = 0;
    double amount = 0;
    bool is_of_user() const { return of.user != Claimant::kAnyUser; }
  };
  std::vector<Excess> excesses(Claimant claimant, const Amounts& need, const Amounts& lent) const;
  // Subtracts what the gang holds, and drops the excesses that are gone. Returns whether any has changed.
  bool reduce(std::vector<Excess>& excesses, const Gang& gang) const;
  bool within_quota(std::size_t queue, const Amounts& need) const;   // After adding `need`.
  bool borrows(std::size_t queue, const Amounts& less) const;        // It exceeds its quota without `less`.
  bool is_guaranteed(std::size_t queue, const Amounts& held) const;  // Its quota covers what it now holds.
  // Changes of the queues' usage that have been decided, but have not happened yet.
  using Forecast = std::map<std::size_t, Amounts>;
  void add_to_forecast(Forecast& forecast, const Gang& gang, double sign) const;
  bool reclaims_all(std::size_t queue) const;  // It or an ancestor does.
  // Returns whether `holder` has borrowed what a quota with `reclaims_all` guarantees to `owner`.
  bool may_revoke(const Gang& owner, const Gang& holder, Forecast& forecast) const;
  std::size_t common_ancestor(std::size_t one, std::size_t other) const;  // It may be either, or the root.
  double dominant(const Amounts& used) const;
  // Returns the queue whose candidate is next, or size(). A queue without a candidate has a null entry.
  std::size_t next(const std::vector<const Gang*>& candidates) const;
  double share(std::size_t queue) const { return dominant(nodes_[queue].used); }  // Its current share.
  Resources used(std::size_t queue) const;
  const Amounts& cluster() const { return cluster_; }
  const Amounts& free() const { return free_; }  // As of the start of the round.

 private:
  struct UserUse {
    Amounts used;
    Amounts past;
  };
  struct Node {
    Queue settings;
    std::size_t parent = 0;
    std::vector<std::size_t> children;
    Amounts quota, limit, used, past;
    Amounts forbidden = {};  // It is 1 for each resource whose limit is 0.
    double weighed = 0;      // The share, including past usage, divided by the weight.
    std::vector<UserUse> users = {};
    Amounts user_limit = {};
  };
  struct Choice {
    std::size_t queue;
    const Gang* gang;
  };
  void add_to(Amounts& sum, const Resources& more);
  bool fits_quota(std::size_t queue, const Amounts& amounts, bool is_added, const Amounts& change = {}) const;
  // Calls visit(claimant, resource, limit, used) for each limit on a resource that is needed.
  template <class Visit>
  void visit_limits(Claimant claimant, const Amounts& need, const Visit& visit) const;
  static double limit_of(const Node& node, std::size_t resource);  // It is 0 without a limit.
  void weigh(Node& node);
  double dominant_with_past(const Amounts& used, const Amounts& past) const;
  Choice choose(std::size_t top, const std::vector<const Gang*>& candidates) const;

  QueueTree tree_;
  std::vector<Node> nodes_;  // The first node is the root.
  std::unordered_map<std::string, std::size_t> by_name_;
  std::vector<std::string> resources_ = {""};  // The first is kJobsEntry.
  std::unordered_map<std::string, std::size_t> users_;
  Amounts cluster_, free_;
  Time faded_ = 0;
};

}  // namespace troupe::gcs::queue
