// Carries out what the table of groups (gcs/groups) decides: answers to joins, news of lost ranks.
//
// Owner: HeadState. Thread: the control thread. A join whose asker has gone is answered into the void; its
// rank leaves the table with its incarnation.
#pragma once

#include <kj/async.h>

#include <unordered_map>

#include "gcs/groups/group_table.h"

namespace troupe::gcs {

class HeadState;

class Groups {
 public:
  explicit Groups(HeadState& head) : head_(head) {}

  // Rejected with the Error.
  kj::Promise<kj::Own<GroupFormed>> join(GroupJoin join);
  kj::Promise<kj::Own<GroupPosts>> post(GroupPost post);
  Result<void> resume(GroupId group, std::vector<ActorId> members, GroupFormed formed);
  void leave(GroupId group, ActorId actor, std::uint32_t incarnation);
  void over(const IncarnationOver& over);
  // Of a member that has ended, how; nothing of one that lives or may return.
  std::optional<IncarnationOver> ended(ActorId member) const;
  const GroupTable& table() const { return table_; }

 private:
  template <class T>
  using PendingRequests = std::unordered_map<RequestId, kj::Own<kj::PromiseFulfiller<kj::Own<T>>>>;
  template <class T>
  static bool answer(PendingRequests<T>& asks, GroupReply& reply);
  void take(GroupActions actions);
  void arm();

  HeadState& head_;
  GroupTable table_;
  RequestId last_request_ = 0;
  PendingRequests<GroupFormed> joins_;
  PendingRequests<GroupPosts> posts_;
  Time tick_at_ = 0;
};

}  // namespace troupe::gcs
