#include "actors/train/policy/tree.h"

namespace troupe::train {
namespace {

void find_nodes(Node node, Node own, std::vector<Node>& out) {
  if (own.end <= node.begin || node.end <= own.begin) return;
  if (own.begin <= node.begin && node.end <= own.end) return out.push_back(node);
  auto [left, right] = node.halves();
  find_nodes(left, own, out);
  find_nodes(right, own, out);
}

struct Rows {
  const Node* next;
  float* at;
  std::size_t width;

  float* sum(Node node) {
    if (*next == node) {
      ++next;
      float* row = at;
      at += width;
      return row;
    }
    auto [left, right] = node.halves();
    float* to = sum(left);
    add(to, sum(right), width);
    return to;
  }
};

}  // namespace

Node shards_of(std::uint32_t rank, std::uint32_t ranks, std::uint32_t shards) {
  auto first = [&](std::uint64_t of) { return static_cast<std::uint32_t>(of * shards / ranks); };
  return {first(rank), first(rank + std::uint64_t{1})};
}

std::vector<Node> nodes_of(Node own, std::uint32_t shards) {
  std::vector<Node> out;
  if (own.begin < own.end) find_nodes({0, shards}, own, out);
  return out;
}

void add(float* to, const float* more, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) to[i] += more[i];
}

void sum_nodes(const std::vector<Node>& nodes, std::uint32_t shards, float* numbers, std::size_t width) {
  Rows{nodes.data(), numbers, width}.sum({0, shards});
}

}  // namespace troupe::train
