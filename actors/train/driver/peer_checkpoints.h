// The checkpoints in memory. Each rank's share is kept on its own node and on one other node.
//
// Owner and thread: the run's. The loss of a rank sets `problem`. Other failures are announced, and the
// previous copy remains.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "actors/train/driver/rank_group.h"

namespace troupe::train {

class PeerCheckpoints {
 public:
  explicit PeerCheckpoints(RankGroup& rank_group) : rank_group_(rank_group) {}
  ~PeerCheckpoints();
  PeerCheckpoints(const PeerCheckpoints&) = delete;
  PeerCheckpoints& operator=(const PeerCheckpoints&) = delete;

  void save(const Cursor& cursor, std::string& problem);
  void discard() { cursor_.reset(); }
  const std::optional<Cursor>& cursor() const { return cursor_; }
  // Fills the share of every rank. Returns false, and discards the copy, if a part of it is lost.
  bool load(std::string& problem);

 private:
  std::vector<std::string> choose_nodes() const;
  const Handle<PeerStore>& store_on(const std::string& node);
  // Returns the slices of the current copy in each store, and removes the stores that do not respond.
  std::vector<PeerSlices> survey();
  void announce_change(const std::string& warning);

  RankGroup& rank_group_;
  std::map<std::string, Handle<PeerStore>> stores_;  // By node.
  std::optional<Cursor> cursor_;
  std::uint64_t copy_id_ = 0, last_id_ = 0;
  std::string warning_;
};

}  // namespace troupe::train
