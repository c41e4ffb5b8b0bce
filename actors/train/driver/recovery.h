// Gives newly formed ranks one state. The sources are, in this order: the ranks themselves, the driver's
// copy, the peers' memory, the newest readable checkpoint, and the model's initial values.
//
// Owner and thread: the run's. Throws if the checkpoints or the initial weights do not fit the model, or if
// no checkpoint can be read.
#pragma once

#include <optional>
#include <string>

#include "actors/train/driver/checkpoint_manager.h"
#include "actors/train/driver/peer_checkpoints.h"
#include "actors/train/driver/rank_group.h"

namespace troupe::train {

class Recovery {
 public:
  Recovery(const Settings& settings, const detail::Callbacks& callbacks, RankGroup& rank_group,
           CheckpointManager& checkpoint_manager, PeerCheckpoints& peers)
      : settings_(settings),
        callbacks_(callbacks),
        rank_group_(rank_group),
        checkpoint_manager_(checkpoint_manager),
        peers_(peers) {}

  // The next restore() discards the state, and skips the samples before the cursor's position.
  void roll_back(const Cursor& cursor);
  bool is_rolling_back() const { return rollback_.has_value(); }
  // Returns nothing, and sets `problem`, if a rank is lost.
  std::optional<Cursor> restore(std::string& problem);
  // Gives the ranks the best checkpoint, after the last one has been saved.
  void load_best(std::string& problem);

 private:
  std::optional<Cursor> from_ranks();
  std::optional<Cursor> from_driver();
  std::optional<Cursor> from_peers();
  std::optional<Cursor> from_checkpoints();
  std::optional<Cursor> from_checkpoint(const Manifest& manifest, std::string& damage);
  Cursor from_initial_values();
  void check_initial_weights(const detail::WeightMap& weights) const;
  void initialize();
  void load_initial_weights(const detail::WeightMap& weights);
  Cursor as_new_lineage(Cursor cursor) const;
  std::vector<Report> adopt(const Cursor& cursor, Held held);

  const Settings& settings_;
  const detail::Callbacks& callbacks_;
  RankGroup& rank_group_;
  CheckpointManager& checkpoint_manager_;
  PeerCheckpoints& peers_;
  std::optional<Cursor> rollback_;
  std::string problem_;
  bool has_restored_ = false;
};

}  // namespace troupe::train
