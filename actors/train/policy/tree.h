// Sums along a fixed tree over the shards of a batch. Floating-point sums depend on their order: this one is
// the same whoever has computed which shards.
//
// Pure. A rank has neighbouring shards, and adds them up as far as the tree allows: these are its nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace troupe::train {

struct Node {
  std::uint32_t begin = 0, end = 0;  // shards
  bool operator==(const Node&) const = default;
  bool is_leaf() const { return end - begin == 1; }
  std::pair<Node, Node> halves() const {
    std::uint32_t middle = begin + (end - begin) / 2;
    return {{begin, middle}, {middle, end}};
  }
};

// Of one rank. Empty: there are fewer shards than ranks.
Node shards_of(std::uint32_t rank, std::uint32_t ranks, std::uint32_t shards);
// The largest nodes of the tree that those shards fill, in their order.
std::vector<Node> nodes_of(Node own, std::uint32_t shards);

void add(float* to, const float* more, std::size_t count);

// `numbers` has a row of `width` for each node, and the nodes are all there are, in order. The sum is in the
// first row then.
void sum_nodes(const std::vector<Node>& nodes, std::uint32_t shards, float* numbers, std::size_t width);

}  // namespace troupe::train
