// A graph of things that wait for each other, in which a vertex needs either all of its successors or any
// one of them. It is pure.
//
// Owner: one analysis. Thread: the owner's. Errors: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace troupe::gcs {

class WaitGraph {
 public:
  using Vertex = std::size_t;
  enum class Needs : std::uint8_t { all, any };

  // Without successors, a vertex that needs all can proceed, and one that needs any cannot.
  Vertex add(Needs needs);
  void add_edge(Vertex from, Vertex to);
  void mark_free(Vertex vertex);  // It can proceed whatever its successors do.

  // Frees the vertices whose needs are met. After the first call, new edges must join two stuck vertices.
  void propagate();
  bool is_stuck(Vertex vertex) const { return !vertices_[vertex].is_free; }

  // Returns the sets of stuck vertices that wait for each other, and for no other stuck vertex.
  std::vector<std::vector<Vertex>> knots() const;
  // Returns a shortest cycle of stuck vertices that begins with `start`, which must be in a knot.
  std::vector<Vertex> cycle_through(Vertex start) const;

 private:
  struct Entry {
    Needs needs = Needs::any;
    bool is_free = false;
    std::size_t free_successors = 0;
    std::vector<Vertex> successors = {}, predecessors = {};
  };
  std::vector<Vertex> in_order_of_completion() const;

  std::vector<Entry> vertices_;
  std::vector<Vertex> newly_free_;
};

}  // namespace troupe::gcs
