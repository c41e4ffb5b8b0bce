// Sums the shards of a batch along a fixed tree. Floating-point sums depend on their order, and this order
// does not depend on which rank has computed which shards.
//
// Pure. A rank has consecutive shards, and sums them as far as the tree allows. These sums are its nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace troupe::train {

struct Node {
  std::uint32_t begin = 0, end = 0;  // The range of shards.
  bool operator==(const Node&) const = default;
  bool is_leaf() const { return end - begin == 1; }
  std::pair<Node, Node> halves() const {
    std::uint32_t middle = begin + (end - begin) / 2;
    return {{begin, middle}, {middle, end}};
  }
};

// Returns the shards of one rank. The range can be empty if there are fewer shards than ranks.
Node shards_of(std::uint32_t rank, std::uint32_t ranks, std::uint32_t shards);
// Returns, in order, the largest nodes of the tree that those shards fill.
std::vector<Node> nodes_of(Node own, std::uint32_t shards);

void add(float* to, const float* more, std::size_t count);

// `nodes` must cover all shards in order. `numbers` has `width` values per node; its first row gets the sum.
void sum_nodes(const std::vector<Node>& nodes, std::uint32_t shards, float* numbers, std::size_t width);

}  // namespace troupe::train
