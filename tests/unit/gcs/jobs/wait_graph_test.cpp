// Compares WaitGraph with a direct evaluation of its definitions, on random graphs.
#include "gcs/deadlocks/wait_graph.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

namespace troupe::gcs::job_tests {
namespace {

using VertexSet = std::set<WaitGraph::Vertex>;

struct PlainVertex {
  bool needs_all = false;
  bool is_free = false;
  VertexSet successors = {};
};

void free_all_that_can_proceed(std::vector<PlainVertex>& vertices) {
  auto is_free = [&](WaitGraph::Vertex one) { return vertices[one].is_free; };
  for (std::size_t round = 0; round < vertices.size(); ++round) {
    for (PlainVertex& vertex : vertices) {
      vertex.is_free |= vertex.needs_all ? std::ranges::all_of(vertex.successors, is_free)
                                         : std::ranges::any_of(vertex.successors, is_free);
    }
  }
}

VertexSet stuck_and_reachable(const std::vector<PlainVertex>& vertices, WaitGraph::Vertex start) {
  VertexSet reached{start};
  for (std::size_t round = 0; round < vertices.size(); ++round) {
    for (WaitGraph::Vertex from : VertexSet(reached))
      for (WaitGraph::Vertex to : vertices[from].successors)
        if (!vertices[to].is_free) reached.insert(to);
  }
  return reached;
}

std::set<VertexSet> knots_by_definition(const std::vector<PlainVertex>& vertices) {
  std::set<VertexSet> knots;
  for (WaitGraph::Vertex start = 0; start < vertices.size(); ++start) {
    VertexSet reached = stuck_and_reachable(vertices, start);
    auto leads_back = [&](WaitGraph::Vertex one) {
      return stuck_and_reachable(vertices, one).contains(start);
    };
    if (!vertices[start].is_free && reached.size() > 1 && std::ranges::all_of(reached, leads_back))
      knots.insert(reached);
  }
  return knots;
}

TEST(WaitGraph, FindsExactlyTheKnotsOfRandomGraphs) {
  std::size_t knot_count = 0;
  for (unsigned seed = 0; seed < 1000; ++seed) {
    std::mt19937 random(seed);
    std::vector<PlainVertex> vertices(2 + random() % 10);
    WaitGraph graph;
    for (PlainVertex& vertex : vertices) {
      vertex = {random() % 2 == 0, random() % 10 == 0};
      WaitGraph::Vertex added = graph.add(vertex.needs_all ? WaitGraph::Needs::all : WaitGraph::Needs::any);
      if (vertex.is_free) graph.mark_free(added);
    }
    for (std::size_t edges = vertices.size() * 3 / 2; edges > 0; --edges) {
      WaitGraph::Vertex from = random() % vertices.size(), to = random() % vertices.size();
      if (vertices[from].successors.insert(to).second) graph.add_edge(from, to);
    }
    graph.propagate();
    free_all_that_can_proceed(vertices);

    std::set<VertexSet> found;
    for (const std::vector<WaitGraph::Vertex>& knot : graph.knots()) {
      found.emplace(knot.begin(), knot.end());
      std::vector<WaitGraph::Vertex> cycle = graph.cycle_through(knot.back());
      EXPECT_EQ(cycle.front(), knot.back());
      for (std::size_t i = 0; i < cycle.size(); ++i)
        EXPECT_TRUE(vertices[cycle[i]].successors.contains(cycle[(i + 1) % cycle.size()])) << "seed " << seed;
    }
    ASSERT_EQ(found, knots_by_definition(vertices)) << "seed " << seed;
    knot_count += found.size();
  }
  EXPECT_GT(knot_count, 100U);
}

}  // namespace
}  // namespace troupe::gcs::job_tests
