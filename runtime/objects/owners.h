// Tracks the owning node (`home`) of each borrowed object, also after the node that created it has left.
//
// Before an owner drains, each borrower copies the object and then becomes an owner itself. A node that gets
// a reference later finds the first owner gone, and asks the sender, which holds the reference until then.
//
// Pure. Owner: OwnershipTransfer. It has at most one entry per stored object, and none for a plain borrow.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "runtime/objects/object_id.h"

namespace troupe {

class Owners {
 public:
  void ask(const ObjectId& id, NodeId home);  // Records a pending request to borrow the object from `home`.
  // Records where to ask for the owner: at a node, nowhere, or, with no ID, at a node that is not known yet.
  void sent_by(const ObjectId& id, std::optional<NodeId> sender);
  bool answered(const ObjectId& id);  // Returns false if no request was pending.
  void keep(const ObjectId& id, std::uint64_t size);
  void search(const ObjectId& id);  // Its home is lost, and all nodes are being asked for a copy.
  bool is_sought(const ObjectId& id) const { return entry(id).is_sought; }
  void forget(const ObjectId& id);

  struct Fates {
    std::vector<ObjectId> inherited, sought, lost;
  };
  // Classifies the objects that were borrowed from a node that has left. Each is sought only once.
  Fates lose(NodeId gone, const std::vector<ObjectId>& borrowed, NodeId self);

  NodeId home_of(const ObjectId& id) const;
  NodeId advertised_owner(const ObjectId& id, NodeId self) const;  // Returns no node if it is not known yet.
  // Returns the node to ask for a sought object, as in sent_by(). A node that has left cannot be asked.
  std::optional<NodeId> sender_of(const ObjectId& id) const;
  // Returns the objects that are borrowed from `home`, given those that were created there.
  std::vector<ObjectId> borrowed_from(NodeId home, std::vector<ObjectId> put_there) const;
  std::optional<std::uint64_t> kept(const ObjectId& id) const;  // Returns the size of the local copy.
  std::uint64_t kept_bytes() const { return kept_bytes_; }

 private:
  struct Entry {
    NodeId home;
    std::optional<NodeId> sender = NodeId();
    bool is_asked = false, is_sought = false;
    std::optional<std::uint64_t> kept;
  };
  Entry entry(const ObjectId& id) const;

  std::unordered_map<ObjectId, Entry> entries_;
  std::uint64_t kept_bytes_ = 0;
};

}  // namespace troupe
