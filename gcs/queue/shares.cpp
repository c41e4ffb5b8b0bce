#include "gcs/queue/shares.h"

#include <algorithm>
#include <cmath>
#include <tuple>

#include "core/base/labels.h"

namespace troupe::gcs::queue {
namespace {

constexpr double kOne = static_cast<double>(Resources::kOne);
constexpr double kShareEpsilon = 1e-9;  // Sums of fractions are not exact.

double at(const Amounts& amounts, std::size_t resource) {
  return resource < amounts.size() ? amounts[resource] : 0;
}

}  // namespace

void Shares::configure(QueueTree tree) {
  tree_ = std::move(tree);
  nodes_.assign(1, {});
  by_name_.clear();
  auto add = [&](const Queue& settings) {
    by_name_[settings.name] = nodes_.size();
    nodes_.push_back({settings, 0, {}, amounts(settings.quota), amounts(settings.limit), {}, {}});
    Resources forbidden;
    for (const std::string& name : settings.forbidden) forbidden.set_units(name, Resources::kOne);
    nodes_.back().forbidden = amounts(forbidden);
    nodes_.back().user_limit = amounts(settings.user_limit);
    queue::add_to(nodes_.back().user_limit, Amounts(1, settings.user_jobs));
  };
  for (const Queue& settings : tree_.queues) add(settings);
  if (by_name_.count(kDefaultQueue) == 0) add({.name = kDefaultQueue});
  for (std::size_t i = 1; i < nodes_.size(); ++i) {
    auto parent = by_name_.find(nodes_[i].settings.parent);
    nodes_[i].parent = parent == by_name_.end() ? 0 : parent->second;
    nodes_[nodes_[i].parent].children.push_back(i);
  }
}

std::size_t Shares::find(const std::string& name) const {
  auto found = by_name_.find(name);
  return found != by_name_.end() ? found->second : by_name_.at(kDefaultQueue);
}

void Shares::add_to(Amounts& sum, const Resources& more) {
  std::size_t guess = kJobsEntry + 1;  // Most nodes and gangs have the same resources.
  for (const auto& [name, units] : more.all()) {
    if (guess >= resources_.size() || resources_[guess] != name) {
      if (is_label(name)) continue;  // Labels do not count toward shares.
      auto known = std::find(resources_.begin(), resources_.end(), name);
      guess = static_cast<std::size_t>(known - resources_.begin());
      if (known == resources_.end()) resources_.push_back(name);
    }
    if (guess >= sum.size()) sum.resize(guess + 1);
    sum[guess++] += static_cast<double>(units) / kOne;
  }
}

Amounts Shares::amounts(const Resources& resources) {
  Amounts all;
  add_to(all, resources);
  return all;
}

Amounts Shares::need_of(const std::vector<Resources>& bundles, bool is_job) {
  Amounts need(1, is_job ? 1 : 0);
  for (const Resources& bundle : bundles) add_to(need, bundle);
  return need;
}

void Shares::begin(const std::vector<Host>& hosts, Time now) {
  std::fill(cluster_.begin(), cluster_.end(), 0);
  std::fill(free_.begin(), free_.end(), 0);
  for (const Host& host : hosts) {
    add_to(cluster_, host.slots->total());
    add_to(free_, host.slots->free());
  }
  double keeps = tree_.half_life <= 0 ? 0
                                      : std::exp2(-static_cast<double>(std::max<Time>(0, now - faded_)) /
                                                  static_cast<double>(tree_.half_life));
  faded_ = std::max(now, faded_);
  auto fade = [&](Amounts& past, const Amounts& used) {
    past.resize(std::max(past.size(), used.size()));
    for (std::size_t i = 0; i < past.size(); ++i)
      past[i] = tree_.half_life <= 0 ? 0 : past[i] * keeps + at(used, i) * (1 - keeps);
  };
  for (Node& node : nodes_) {
    fade(node.past, node.used);
    for (UserUse& user : node.users) fade(user.past, user.used);
    weigh(node);
  }
}

double Shares::dominant(const Amounts& used) const {
  double max = 0;
  for (std::size_t i = 0; i < std::min(used.size(), cluster_.size()); ++i) {
    if (cluster_[i] > 0) max = std::max(max, used[i] / cluster_[i]);
  }
  return max;
}

double Shares::dominant_with_past(const Amounts& used, const Amounts& past) const {
  double max = 0;
  for (std::size_t i = 0; i < std::min(used.size(), cluster_.size()); ++i) {
    if (cluster_[i] > 0) max = std::max(max, (used[i] + at(past, i)) / cluster_[i]);
  }
  return max;
}

void Shares::weigh(Node& node) {
  node.weighed = dominant_with_past(node.used, node.past) / node.settings.weight;
}

void Shares::change_use(Claimant claimant, const Amounts& need, double factor) {
  for (std::size_t queue = claimant.queue; queue != 0; queue = parent(queue)) {
    Node& node = nodes_[queue];
    if (node.users.size() <= claimant.user) node.users.resize(claimant.user + 1);
    queue::add_to(node.users[claimant.user].used, need, factor);
    queue::add_to(node.used, need, factor);
    weigh(node);
  }
}

Claimant Shares::claimant_of(const Demand& demand) {
  std::size_t queue = find(demand.queue), limiting = queue;
  while (limiting != 0 && !nodes_[limiting].settings.limits_users()) limiting = parent(limiting);
  const std::string& user = limiting != 0 && demand.user.empty() ? demand.login : demand.user;
  return {queue, users_.try_emplace(user, users_.size()).first->second};
}

double Shares::share_of_user(std::size_t queue, std::size_t user) const {
  const std::vector<UserUse>& users = nodes_[queue].users;
  return user < users.size() ? dominant_with_past(users[user].used, users[user].past) : 0;
}

double Shares::limit_of(const Node& node, std::size_t resource) {
  double max = at(node.limit, resource), quota = at(node.quota, resource);
  if (node.settings.borrows || quota <= 0) return max;
  return max > 0 ? std::min(max, quota) : quota;
}

template <class Visit>
void Shares::visit_limits(Claimant claimant, const Amounts& need, const Visit& visit) const {
  auto [queue, user] = claimant;
  for (; queue != 0; queue = parent(queue)) {
    const Node& node = nodes_[queue];
    for (std::size_t i = 0; i < need.size(); ++i) {
      if (need[i] <= 0) continue;
      if (double max = limit_of(node, i); max > 0) visit(Claimant{queue}, i, max, at(node.used, i));
      if (double max = at(node.user_limit, i); max > 0 && user != Claimant::kAnyUser)
        visit(Claimant{queue, user}, i, max, user < node.users.size() ? at(node.users[user].used, i) : 0);
    }
  }
}

std::vector<Shares::Excess> Shares::excesses(Claimant claimant, const Amounts& need,
                                             const Amounts& lent) const {
  std::vector<Excess> found;
  visit_limits(claimant, need, [&](Claimant of, std::size_t resource, double max, double used) {
    double excess = used - at(lent, resource) + need[resource] - max;
    if (excess > kShareEpsilon) found.push_back({of, resource, excess});
  });
  return found;
}

bool Shares::reduce(std::vector<Excess>& excesses, const Gang& gang) const {
  bool has_changed = false;
  for (Excess& excess : excesses) {
    double held = at(gang.shape->need, excess.resource);
    if (held <= 0 || common_ancestor(excess.of.queue, gang.queue) != excess.of.queue) continue;
    if (excess.is_of_user() && excess.of.user != gang.user) continue;
    excess.amount -= held;
    has_changed = true;
  }
  std::erase_if(excesses, [](const Excess& excess) { return excess.amount <= kShareEpsilon; });
  return has_changed;
}

std::uint64_t Shares::room(Claimant claimant, const Amounts& need, std::uint64_t max, bool alone) const {
  for (std::size_t queue = claimant.queue; queue != 0; queue = parent(queue)) {
    for (std::size_t i = 0; i < nodes_[queue].forbidden.size(); ++i)
      if (nodes_[queue].forbidden[i] > 0 && at(need, i) > 0) return 0;
  }
  visit_limits(claimant, need, [&](Claimant, std::size_t resource, double limit, double used) {
    double fitting = std::max(0.0, limit + kShareEpsilon - (alone ? 0 : used)) / need[resource];
    if (fitting < static_cast<double>(max)) max = static_cast<std::uint64_t>(fitting);
  });
  return max;
}

bool Shares::fits_quota(std::size_t queue, const Amounts& amounts, bool is_added,
                        const Amounts& change) const {
  const Node& node = nodes_[queue];
  bool named = false;
  for (std::size_t i = 0; i < amounts.size(); ++i) {
    double quota = at(node.quota, i);
    if (amounts[i] <= 0 || quota <= 0) continue;
    if (at(node.used, i) + at(change, i) + (is_added ? amounts[i] : 0) > quota + kShareEpsilon) return false;
    named = true;
  }
  return named;
}

bool Shares::within_quota(std::size_t queue, const Amounts& need) const {
  return fits_quota(queue, need, true);
}

bool Shares::is_guaranteed(std::size_t queue, const Amounts& held) const {
  return fits_quota(queue, held, false);
}

void Shares::add_to_forecast(Forecast& forecast, const Gang& gang, double sign) const {
  for (std::size_t queue = gang.queue; queue != 0; queue = parent(queue))
    queue::add_to(forecast[queue], gang.shape->need, sign);
}

bool Shares::reclaims_all(std::size_t queue) const {
  return queue != 0 && (nodes_[queue].settings.reclaims_all || reclaims_all(parent(queue)));
}

// The quotas that count are those below the common ancestor. The rule that entitles the owner then protects
// it, so two queues cannot take resources from each other in turns. A quota of only CPUs and memory protects
// no devices, such as GPUs. The reverse does not hold, because work on devices needs CPUs too, and would lose
// them in turn.
bool Shares::may_revoke(const Gang& owner, const Gang& holder, Forecast& forecast) const {
  const Amounts &need = owner.shape->need, &held = holder.shape->need;
  std::size_t top = common_ancestor(owner.queue, holder.queue);
  auto is_device = [&](std::size_t i) { return resources_[i] != "cpu" && resources_[i] != "memory"; };
  bool yields_only_devices = false;
  for (std::size_t queue = holder.queue; queue != top; queue = parent(queue)) {
    if (!fits_quota(queue, held, false, forecast[queue])) continue;
    for (std::size_t i = 0; i < held.size(); ++i)
      if (held[i] > 0 && at(nodes_[queue].quota, i) > 0 && is_device(i)) return false;
    yields_only_devices = true;
  }
  const Node& borrower = nodes_[holder.queue];
  for (std::size_t queue = owner.queue; queue != top; queue = parent(queue)) {
    if (!nodes_[queue].settings.reclaims_all || !fits_quota(queue, need, true, forecast[queue])) continue;
    for (std::size_t i = 0; i < need.size(); ++i) {
      if (yields_only_devices && !is_device(i)) continue;
      double borrowed = at(borrower.used, i) + at(forecast[holder.queue], i) - at(borrower.quota, i);
      if (need[i] > 0 && at(nodes_[queue].quota, i) > 0 && at(held, i) > 0 && borrowed > kShareEpsilon)
        return true;
    }
  }
  return false;
}

std::size_t Shares::common_ancestor(std::size_t one, std::size_t other) const {
  for (; one != 0; one = parent(one))
    for (std::size_t above = other; above != 0; above = parent(above))
      if (above == one) return one;
  return 0;
}

bool Shares::borrows(std::size_t queue, const Amounts& less) const {
  const Node& node = nodes_[queue];
  bool named = false;
  for (std::size_t i = 0; i < node.quota.size(); ++i) {
    if (node.quota[i] <= 0) continue;
    if (at(node.used, i) - at(less, i) > node.quota[i] + kShareEpsilon) return true;
    named = true;
  }
  return !named;
}

Shares::Choice Shares::choose(std::size_t top, const std::vector<const Gang*>& candidates) const {
  Choice best{nodes_.size(), nullptr};
  std::tuple<bool, double> first;
  for (std::size_t child : nodes_[top].children) {
    Choice choice =
        nodes_[child].children.empty() ? Choice{child, candidates[child]} : choose(child, candidates);
    if (choice.gang == nullptr) continue;
    std::tuple key(!within_quota(child, choice.gang->shape->need), nodes_[child].weighed);
    if (best.gang != nullptr && key >= first) continue;
    best = choice;
    first = key;
  }
  return best;
}

std::size_t Shares::next(const std::vector<const Gang*>& candidates) const {
  return choose(0, candidates).queue;
}

Resources Shares::used(std::size_t queue) const {
  Resources all;
  const Amounts& used = nodes_[queue].used;
  for (std::size_t i = kJobsEntry + 1; i < used.size(); ++i) {
    all.set_units(resources_[i], static_cast<std::int64_t>(std::llround(std::min(used[i], 9e14) * kOne)));
  }
  return all;
}

}  // namespace troupe::gcs::queue
