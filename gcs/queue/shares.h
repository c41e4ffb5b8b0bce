// Tracks the current and past usage of each queue, and chooses the next queue. Internal to gcs/queue.
//
// A queue's share is its largest share of any resource (dominant resource fairness). Past usage also counts,
// and decays. Siblings are compared by share divided by weight, and queues within their quota are first.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "gcs/queue/gang.h"

namespace troupe::gcs::queue {

using Amounts = std::vector<double>;  // Indexed by resource number. Missing entries are 0.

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
  void begin(const std::vector<Host>& hosts, Time now);  // Starts a round.
  void add(const Gang& gang) { change_use(gang, 1); }
  void remove(const Gang& gang) { change_use(gang, -1); }

  std::size_t number_of(const std::string& user);
  // Returns the user's dominant share of the cluster in this queue, including the past.
  double share_of_user(std::size_t queue, std::size_t user) const;

  // Checks the limits of the queue and its ancestors. With `alone`, it ignores the current usage.
  bool beyond_limit(std::size_t queue, const Amounts& need, bool alone = false) const;
  // The amount of a resource by which a queue would exceed its limit.
  struct Excess {
    std::size_t queue = 0, resource = 0;
    double amount = 0;
  };
  std::vector<Excess> excesses(std::size_t queue, const Amounts& need, const Amounts& lent) const;
  // Subtracts what the gang holds, and drops the excesses that are gone. Returns whether any has changed.
  bool reduce(std::vector<Excess>& excesses, const Gang& gang) const;
  bool within_quota(std::size_t queue, const Amounts& need) const;   // After adding `need`.
  bool borrows(std::size_t queue, const Amounts& less) const;        // It exceeds its quota without `less`.
  bool is_guaranteed(std::size_t queue, const Amounts& held) const;  // Its quota covers what it now holds.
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
  };
  struct Choice {
    std::size_t queue;
    const Gang* gang;
  };
  void add_to(Amounts& sum, const Resources& more);
  bool fits_quota(std::size_t queue, const Amounts& amounts, bool is_added) const;
  static double limit_of(const Node& node, std::size_t resource);  // It is 0 without a limit.
  void weigh(Node& node);
  double dominant_with_past(const Amounts& used, const Amounts& past) const;
  void change_use(const Gang& gang, double sign);
  Choice choose(std::size_t top, const std::vector<const Gang*>& candidates) const;

  QueueTree tree_;
  std::vector<Node> nodes_;  // The first node is the root.
  std::unordered_map<std::string, std::size_t> by_name_;
  std::vector<std::string> resources_;
  std::unordered_map<std::string, std::size_t> users_;
  Amounts cluster_, free_;
  Time faded_ = 0;
};

}  // namespace troupe::gcs::queue
