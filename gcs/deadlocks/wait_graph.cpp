#include "gcs/deadlocks/wait_graph.h"

#include <algorithm>
#include <unordered_map>
#include <utility>

namespace troupe::gcs {

WaitGraph::Vertex WaitGraph::add(Needs needs) {
  vertices_.push_back({needs});
  return vertices_.size() - 1;
}

void WaitGraph::add_edge(Vertex from, Vertex to) {
  vertices_[from].successors.push_back(to);
  vertices_[to].predecessors.push_back(from);
}

void WaitGraph::mark_free(Vertex vertex) {
  if (!std::exchange(vertices_[vertex].is_free, true)) newly_free_.push_back(vertex);
}

void WaitGraph::propagate() {
  for (Vertex vertex = 0; vertex < vertices_.size(); ++vertex)
    if (vertices_[vertex].needs == Needs::all && vertices_[vertex].successors.empty()) mark_free(vertex);
  while (!newly_free_.empty()) {
    Vertex freed = newly_free_.back();
    newly_free_.pop_back();
    for (Vertex waiter : vertices_[freed].predecessors) {
      Entry& entry = vertices_[waiter];
      if (++entry.free_successors == entry.successors.size() || entry.needs == Needs::any) mark_free(waiter);
    }
  }
}

// This is a depth-first search along the reversed edges. A chain of waits can be too long for recursion.
std::vector<WaitGraph::Vertex> WaitGraph::in_order_of_completion() const {
  std::vector<Vertex> order;
  std::vector<bool> is_visited(vertices_.size());
  std::vector<std::pair<Vertex, std::size_t>> path;
  auto visit = [&](Vertex vertex) {
    if (!is_stuck(vertex) || is_visited[vertex]) return;
    is_visited[vertex] = true;
    path.emplace_back(vertex, 0);
  };
  for (Vertex root = 0; root < vertices_.size(); ++root) {
    for (visit(root); !path.empty();) {
      auto& [vertex, next] = path.back();
      if (next < vertices_[vertex].predecessors.size()) {
        visit(vertices_[vertex].predecessors[next++]);
      } else {
        order.push_back(vertex);
        path.pop_back();
      }
    }
  }
  return order;
}

// Kosaraju's algorithm yields each strongly connected component after those that it can reach.
std::vector<std::vector<WaitGraph::Vertex>> WaitGraph::knots() const {
  std::vector<std::vector<Vertex>> found;
  std::unordered_map<Vertex, Vertex> root_of;
  std::vector<Vertex> order = in_order_of_completion();
  std::ranges::reverse(order);
  for (Vertex root : order) {
    if (!root_of.try_emplace(root, root).second) continue;
    std::vector<Vertex> component{root};
    bool has_exit = false;
    for (std::size_t i = 0; i < component.size(); ++i) {
      for (Vertex successor : vertices_[component[i]].successors) {
        if (!is_stuck(successor)) continue;
        auto [known, is_new] = root_of.try_emplace(successor, root);
        if (is_new) component.push_back(successor);
        has_exit |= known->second != root;
      }
    }
    if (!has_exit && component.size() > 1) found.push_back(std::move(component));
  }
  return found;
}

std::vector<WaitGraph::Vertex> WaitGraph::cycle_through(Vertex start) const {
  std::unordered_map<Vertex, Vertex> reached_from;
  std::vector<Vertex> queue{start};
  for (std::size_t i = 0; i < queue.size() && !reached_from.contains(start); ++i) {
    for (Vertex successor : vertices_[queue[i]].successors)
      if (is_stuck(successor) && reached_from.try_emplace(successor, queue[i]).second)
        queue.push_back(successor);
  }
  std::vector<Vertex> cycle{reached_from.at(start)};
  while (cycle.back() != start) cycle.push_back(reached_from.at(cycle.back()));
  std::ranges::reverse(cycle);
  return cycle;
}

}  // namespace troupe::gcs
