// Where a node borrows the objects of others, also when the node on which they were put has gone.
//
// Before a home goes in order, each borrower keeps the object; then each is a home of its own. Who gets a
// reference later finds the first home gone, and asks the sender of the reference, who holds it until then.
//
// Pure. Owner: Succession. Bounded by the objects of the store; one that is simply borrowed has no entry.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "runtime/objects/object_id.h"

namespace troupe {

class Owners {
 public:
  void ask(const ObjectId& id, NodeId home);  // it is being borrowed there
  void sent_by(const ObjectId& id, NodeId sender);
  bool answered(const ObjectId& id);  // false: nobody waited for that
  void keep(const ObjectId& id, std::uint64_t size);
  void forget(const ObjectId& id);

  struct Fates {
    std::vector<ObjectId> inherited, sought, lost;
  };
  // What becomes of those that were `borrowed` from a node that is gone. Each is sought once.
  Fates lose(NodeId gone, const std::vector<ObjectId>& borrowed, NodeId self);

  NodeId home_of(const ObjectId& id) const;
  NodeId told_to_others(const ObjectId& id, NodeId self) const;  // none: it is not known yet
  // Whom to ask for one that is sought. Nothing: nobody is left; no node: it is not known yet.
  std::optional<NodeId> sender_of(const ObjectId& id) const;
  // What is borrowed there, given those that were put there.
  std::vector<ObjectId> borrowed_from(NodeId home, std::vector<ObjectId> put_there) const;
  std::optional<std::uint64_t> kept(const ObjectId& id) const;  // its size
  std::uint64_t kept_bytes() const { return kept_bytes_; }

 private:
  struct Entry {
    NodeId home, sender;
    bool is_asked = false, is_sought = false, is_sender_gone = false;
    std::optional<std::uint64_t> kept;
  };
  Entry entry(const ObjectId& id) const;

  std::unordered_map<ObjectId, Entry> entries_;
  std::uint64_t kept_bytes_ = 0;
};

}  // namespace troupe
