#include "gcs/queue/lines.h"

#include <algorithm>

namespace troupe::gcs::queue {

void Lines::add(Gang& gang) {
  Waiting& queue = queues_[gang.queue];
  queue.lines[{gang.user, gang.shape.get(), gang.length}].emplace(gang.rank, &gang);
  ++queue.waiting;
}

void Lines::remove(const Gang& gang) {
  Waiting& queue = queues_[gang.queue];
  auto line = queue.lines.find({gang.user, gang.shape.get(), gang.length});
  line->second.erase(gang.rank);
  if (line->second.empty()) queue.lines.erase(line);
  --queue.waiting;
}

std::vector<const Gang*> Lines::heads(const std::function<bool(GangId)>& counts) const {
  std::vector<const Gang*> all;
  for (const Waiting& queue : queues_) {
    for (const auto& [key, line] : queue.lines) {
      auto first = std::ranges::find_if(line, [&](const auto& entry) { return counts(entry.first.id); });
      if (first != line.end()) all.push_back(first->second);
    }
  }
  return all;
}

void Lines::begin() {
  for (Waiting& queue : queues_) {
    queue.users.clear();
    for (const auto& [key, line] : queue.lines) {
      if (queue.users.empty() || queue.users.back().back().at->second->user != std::get<0>(key))
        queue.users.emplace_back();
      queue.users.back().push_back({line.begin(), line.end()});
    }
    for (std::vector<Head>& heads : queue.users) std::make_heap(heads.begin(), heads.end());
  }
}

Gang* Lines::choose(std::size_t queue, const Shares& shares) {
  auto& users = queues_[queue].users;
  std::erase_if(users, [](const std::vector<Head>& heads) { return heads.empty(); });
  if (users.empty()) return nullptr;
  auto order = [&](const std::vector<Head>& heads) {
    const auto& [rank, gang] = *heads.front().at;
    return std::tuple(rank.turn, shares.share_of_user(queue, gang->user), rank.submitted, rank.id);
  };
  auto next = std::min_element(users.begin(), users.end(),
                               [&](const auto& a, const auto& b) { return order(a) < order(b); });
  queues_[queue].chosen = static_cast<std::size_t>(next - users.begin());
  return first(queue);
}

Gang* Lines::first(std::size_t queue) const {
  return queues_[queue].users[queues_[queue].chosen].front().at->second;
}

void Lines::pass(std::size_t queue) {
  auto& heads = queues_[queue].users[queues_[queue].chosen];
  std::pop_heap(heads.begin(), heads.end());
  if (++heads.back().at == heads.back().end)
    heads.pop_back();
  else
    std::push_heap(heads.begin(), heads.end());
}

void Lines::drop_line(std::size_t queue) {
  auto& heads = queues_[queue].users[queues_[queue].chosen];
  std::pop_heap(heads.begin(), heads.end());
  heads.pop_back();
}

}  // namespace troupe::gcs::queue
