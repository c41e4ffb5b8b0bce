#include "actors/train/driver/peer_checkpoints.h"

#include <algorithm>
#include <utility>

#include "actors/train/report/announce.h"
#include "troupe/nodes.h"
#include "troupe/runtime.h"

namespace troupe::train {

PeerCheckpoints::~PeerCheckpoints() {
  for (auto& entry : stores_) (void)entry.second.kill();
}

void PeerCheckpoints::announce_change(const std::string& warning) {
  if (std::exchange(warning_, warning) != warning && !warning.empty())
    announce("training warning: " + warning);
}

// Returns the ranks' nodes that can hold a store, and one more node if there would be fewer than two.
std::vector<std::string> PeerCheckpoints::choose_nodes() const {
  std::vector<std::string> chosen;
  auto add = [&](const std::string& node) {
    if (std::ranges::count(chosen, node) == 0) chosen.push_back(node);
  };
  const std::vector<RankView>& ranks = rank_group_.views();
  if (std::ranges::all_of(ranks, [&](const RankView& rank) { return stores_.contains(rank.node); })) {
    for (const RankView& rank : ranks) add(rank.node);
    if (chosen.size() > 1) return chosen;
  }
  std::vector<NodeDescription> open;
  try {
    open = schedulable_nodes();
  } catch (const Failure&) {
    for (const auto& entry : stores_) open.emplace_back().name = entry.first;  // The head is unavailable.
  }
  for (const RankView& rank : ranks) {
    if (std::ranges::count(open, rank.node, &NodeDescription::name) > 0 || stores_.contains(rank.node))
      add(rank.node);
  }
  // Another node must have unreserved memory for two copies of the state.
  double needed = 0;
  for (const StateTensor& tensor : rank_group_.tensors())
    needed += 2.0 * static_cast<double>(detail::element_count(tensor.shape)) *
              static_cast<double>(size_of(tensor.dtype));
  auto suitability = [&](const NodeDescription& node) {
    return std::pair(stores_.contains(node.name), node.free.amount("memory"));
  };
  std::ranges::stable_sort(open, std::greater(), suitability);
  for (auto node = open.begin();
       node != open.end() && chosen.size() < 2 && suitability(*node) >= std::pair(false, needed); ++node)
    add(node->name);
  return chosen;
}

const Handle<PeerStore>& PeerCheckpoints::store_on(const std::string& node) {
  if (!stores_.contains(node))
    stores_.emplace(
        node,
        spawn<PeerStore>(ActorOptions().node(node).max_restarts(0).on_failure([](const ActorFailure&) {}),
                         rank_group_.tensors()));
  return stores_.at(node);
}

void PeerCheckpoints::save(const Cursor& cursor, std::string& problem) {
  std::vector<std::string> nodes = choose_nodes();
  if (nodes.empty()) return announce_change("no node accepts peer checkpoints");
  std::uint64_t id = ++last_id_;
  std::vector<std::string> failures = rank_group_.call_all(
      [&](const Handle<Rank>& rank, std::size_t index) {
        auto own = static_cast<std::size_t>(std::ranges::find(nodes, rank_group_.views()[index].node) -
                                            nodes.begin());
        std::vector<Handle<PeerStore>> stores = {store_on(nodes[own % nodes.size()])};
        if (nodes.size() > 1) stores.push_back(store_on(nodes[(own + 1) % nodes.size()]));
        return rank.call<&Rank::copy_to_peers>(id, stores);
      },
      problem);
  std::string failure = std::ranges::max(failures);
  if (problem.empty() && failure.empty()) {
    copy_id_ = id;
    cursor_ = cursor;
    std::erase_if(stores_, [&](const auto& entry) {
      if (std::ranges::count(nodes, entry.first) > 0) return false;
      (void)entry.second.kill();
      return true;
    });
    announce_change(nodes.size() > 1
                        ? ""
                        : "only one node holds the peer checkpoints, so they would not survive its loss");
  } else if (problem.empty()) {
    announce_change("a peer checkpoint failed: " + failure);
    survey();
  }
  for (auto& entry : stores_) (void)entry.second.call<&PeerStore::keep_only>(copy_id_);
}

std::vector<PeerSlices> PeerCheckpoints::survey() {
  std::map<std::string, Future<std::vector<Slice>>> calls;
  for (auto& [node, store] : stores_)
    calls.emplace(
        node, store.with(CallOptions().timeout(std::chrono::seconds(10))).call<&PeerStore::slices>(copy_id_));
  std::vector<PeerSlices> held;
  for (auto& [node, call] : calls) {
    try {
      held.push_back({stores_.at(node), call.get()});
    } catch (const Failure&) {
      (void)stores_.at(node).kill();
      stores_.erase(node);
    }
  }
  return held;
}

bool PeerCheckpoints::load(std::string& problem) {
  std::vector<PeerSlices> stores = survey();
  auto shares = rank_group_.call_all(
      [](const Handle<Rank>& rank, std::size_t) { return rank.call<&Rank::allocate>(); }, problem);
  if (!problem.empty()) return false;
  // In the plan, the ranks are numbered after the stores.
  std::vector<std::vector<Slice>> held;
  held.reserve(stores.size());
  for (PeerSlices& store : stores) held.push_back(std::exchange(store.slices, {}));
  std::vector<std::vector<Slice>> wanted(stores.size());
  wanted.insert(wanted.end(), shares.begin(), shares.end());
  std::vector<std::vector<PeerSlices>> sources(shares.size(), stores);
  std::string failure;
  try {
    for (const Transfer& transfer : plan_transfers(held, wanted))
      sources[transfer.to - stores.size()][transfer.from].slices.push_back(transfer.slice);
  } catch (const Failure&) {
    failure = "both copies of a part are lost";
  }
  if (failure.empty())
    failure = std::ranges::max(rank_group_.call_all(
        [&](const Handle<Rank>& rank, std::size_t index) {
          return rank.call<&Rank::load_from_peers>(copy_id_, sources[index]);
        },
        problem));
  if (!problem.empty() || failure.empty()) return problem.empty();
  announce("the peer checkpoint cannot be used: " + failure);
  discard();
  return false;
}

}  // namespace troupe::train
