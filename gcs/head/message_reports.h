// What workers have reported about one-way messages that did not arrive. None of it is stored.
//
// Owner: HeadState. Thread: the control thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "gcs/control_store/control_store.h"

namespace troupe::gcs {

class MessageReports {
 public:
  struct Kept {
    std::uint32_t incarnation = 0;
    std::uint64_t count = 0;
    std::string why;
  };

  explicit MessageReports(const ControlStore& core) : core_(core) {}

  void set_kept(ActorId actor, Kept kept) {
    std::erase_if(
        kept_, [&](const auto& entry) { return entry.first == actor || this->kept(entry.first) == nullptr; });
    if (kept.count > 0) kept_.emplace(actor, std::move(kept));
  }
  // A stopped actor still keeps its messages, and a new incarnation reports them again.
  const Kept* kept(ActorId actor) const {
    auto found = kept_.find(actor);
    const ActorRecord* record = found != kept_.end() ? core_.actor(actor) : nullptr;
    bool is_valid =
        record != nullptr && !record->is_deleted() && record->incarnation == found->second.incarnation;
    return is_valid ? &found->second : nullptr;
  }
  const std::map<ActorId, Kept>& all_kept() const { return kept_; }  // kept() tells which of them are valid.

  void add_loss(JobId job, const std::string& why) {
    std::erase_if(losses_, [this](const auto& entry) {
      const JobRecord* record = core_.job(entry.first);
      return record == nullptr || record->ended;
    });
    losses_.try_emplace(job, why);
  }
  std::string first_loss(JobId job) const { return losses_.contains(job) ? losses_.at(job) : ""; }

 private:
  const ControlStore& core_;
  std::map<ActorId, Kept> kept_;
  std::map<JobId, std::string> losses_;
};

}  // namespace troupe::gcs
