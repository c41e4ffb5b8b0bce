#include "runtime/objects/owners.h"

#include <utility>

namespace troupe {

Owners::Entry Owners::entry(const ObjectId& id) const {
  auto at = entries_.find(id);
  return at == entries_.end() ? Entry{id.node} : at->second;
}

void Owners::ask(const ObjectId& id, NodeId home) {
  Entry& one = entries_[id];
  one.home = home;
  one.is_asked = true;
  one.is_sought = false;
}

// Only the first sender counts, because a later sender may have received the reference from this node.
void Owners::sent_by(const ObjectId& id, std::optional<NodeId> sender) {
  if (auto at = entries_.find(id); at != entries_.end() && at->second.sender == NodeId())
    at->second.sender = sender;
}

bool Owners::answered(const ObjectId& id) {
  auto at = entries_.find(id);
  if (at == entries_.end() || !std::exchange(at->second.is_asked, false)) return false;
  if (at->second.home == id.node && !at->second.kept) entries_.erase(at);
  return true;
}

void Owners::keep(const ObjectId& id, std::uint64_t size) {
  Entry& one = entries_.try_emplace(id, Entry{id.node}).first->second;
  if (!std::exchange(one.kept, size)) kept_bytes_ += size;
}

void Owners::search(const ObjectId& id) {
  Entry& one = entries_.try_emplace(id, Entry{id.node}).first->second;
  one.is_asked = one.is_sought = true;
}

void Owners::forget(const ObjectId& id) {
  kept_bytes_ -= kept(id).value_or(0);
  entries_.erase(id);
}

Owners::Fates Owners::lose(NodeId gone, const std::vector<ObjectId>& borrowed, NodeId self) {
  for (auto& [id, one] : entries_) {
    if (one.sender == gone) one.sender.reset();
  }
  Fates fates;
  for (const ObjectId& id : borrowed) {
    Entry one = entry(id);
    if (one.is_sought) continue;
    if (one.kept) {
      entries_.at(id).home = self;
      fates.inherited.push_back(id);
    } else if (one.is_asked && one.sender) {
      entries_.at(id).is_sought = true;
      fates.sought.push_back(id);
    } else {
      fates.lost.push_back(id);
    }
  }
  return fates;
}

NodeId Owners::home_of(const ObjectId& id) const { return entry(id).home; }
std::optional<std::uint64_t> Owners::kept(const ObjectId& id) const { return entry(id).kept; }

NodeId Owners::advertised_owner(const ObjectId& id, NodeId self) const {
  Entry one = entry(id);
  if (one.kept) return self;
  return one.is_asked ? NodeId() : one.home;
}

std::optional<NodeId> Owners::sender_of(const ObjectId& id) const { return entry(id).sender; }

std::vector<ObjectId> Owners::borrowed_from(NodeId home, std::vector<ObjectId> put_there) const {
  std::erase_if(put_there, [&](const ObjectId& id) { return home_of(id) != home; });
  for (const auto& [id, one] : entries_) {
    if (one.home == home && id.node != home) put_there.push_back(id);
  }
  return put_there;
}

}  // namespace troupe
