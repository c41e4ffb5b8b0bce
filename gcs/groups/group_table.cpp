#include "gcs/groups/group_table.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "core/base/program_id.h"

namespace troupe::gcs {
namespace {

constexpr std::size_t kNamed = 8;  // missing ranks in one message

// Makes the ranks of each domain and of each node adjacent, in the order of their first member.
void order_by_location(std::vector<GroupRank>& ranks, const std::vector<const GroupJoin*>& joins) {
  std::map<std::pair<std::size_t, std::string>, std::size_t> first_in_domain;
  std::map<NodeId, std::size_t> first_on_node;
  std::map<ActorId, std::vector<std::size_t>> keys;
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    std::vector<std::size_t>& key = keys[ranks[i].actor];
    for (const std::string& domain : joins[i]->domains)
      key.push_back(first_in_domain.try_emplace({key.size(), domain}, i).first->second);
    key.push_back(first_on_node.try_emplace(ranks[i].node, i).first->second);
  }
  std::stable_sort(ranks.begin(), ranks.end(), [&](const GroupRank& a, const GroupRank& b) {
    return keys.at(a.actor) < keys.at(b.actor);
  });
}

std::string named(ActorId member) {
  return is_program(member) ? "the program" : "actor " + to_string(member);
}

Error lost(const GroupRank& rank, std::size_t number, const Error& why) {
  Error error(ErrorKind::actor_died,
              fmt::format("rank {} of the group ({}) was lost: {}", number, named(rank.actor), why.message));
  error.actor = rank.actor;
  error.incarnation = rank.incarnation;
  error.node = rank.node;
  error.because(why);
  return error;
}

}  // namespace

std::optional<Error> GroupTable::refuse(const std::vector<ActorId>& members, const Group* group) const {
  auto bad = [](std::string text) { return Error(ErrorKind::invalid_argument, std::move(text)); };
  if (members.empty() || members.size() > kMostMembers) {
    return bad(fmt::format("a group must have 1 to {} members, got {}", kMostMembers, members.size()));
  }
  std::set<ActorId> distinct;
  for (ActorId member : members) {
    if (!distinct.insert(member).second) return bad(named(member) + " is listed twice in the group");
  }
  if (group == nullptr && groups_.size() >= kMostGroups) {
    return Error(ErrorKind::overloaded, fmt::format("the limit of {} groups was reached", kMostGroups));
  }
  if (group != nullptr && group->members != members) {
    return bad("the group was created with different members");
  }
  return {};
}

void GroupTable::join(GroupJoin join, Time now, GroupActions& out) {
  auto at = groups_.find(join.group);
  Group* group = at == groups_.end() ? nullptr : &at->second;
  std::optional<Error> error = refuse(join.members, group);
  if (!error && std::ranges::count(join.members, join.rank.actor) == 0)
    error = Error(ErrorKind::invalid_argument, named(join.rank.actor) + " is not a member of the group");
  if (error) {
    out.push_back(GroupReply{join.request, std::move(*error)});
    return;
  }
  if (group == nullptr) {
    group = &groups_[join.group];
    group->members = join.members;
    for (ActorId member : join.members) groups_of_.emplace(member, join.group);
  }
  GroupId id = join.group;
  // The answer to an earlier attempt got lost.
  bool formed = group->generation > join.after && group->whole();
  for (const GroupRank& rank : group->ranks) {
    if (formed && rank.actor == join.rank.actor && rank.incarnation == join.rank.incarnation) {
      out.push_back(GroupReply{join.request, GroupFormed{group->generation, group->ranks}});
      return;
    }
  }
  ActorId actor = join.rank.actor;
  if (auto before = group->joiners.find(actor); before != group->joiners.end()) {
    if (before->second.join.rank.incarnation > join.rank.incarnation) {
      out.push_back(GroupReply{join.request, Error(ErrorKind::cancelled,
                                                   "a later incarnation of the actor has joined the group")});
      return;
    }
    out.push_back(GroupReply{before->second.join.request,
                             Error(ErrorKind::cancelled, "it has joined the group again")});
  }
  Time deadline = now + std::max<Time>(join.patience, 0);
  deadlines_.insert({deadline, id, actor});
  group->left.erase(actor);
  group->joiners[actor] = {std::move(join), deadline};
  try_to_form(id, *group, out);
}

Result<void> GroupTable::resume(GroupId id, std::vector<ActorId> members, GroupFormed formed) {
  auto at = groups_.find(id);
  if (auto error = refuse(members, at == groups_.end() ? nullptr : &at->second)) return *error;
  if (formed.generation == 0 || formed.ranks.empty()) {
    return Error(ErrorKind::invalid_argument,
                 fmt::format("a resumed group must have a generation above 0 and at least 1 rank, got "
                             "generation {} with {} ranks",
                             formed.generation, formed.ranks.size()));
  }
  std::set<ActorId> absent(members.begin(), members.end());
  for (const GroupRank& rank : formed.ranks) {
    if (absent.erase(rank.actor) == 0) {
      return Error(ErrorKind::invalid_argument,
                   "the ranks of a resumed group must be distinct members, got " + named(rank.actor));
    }
  }
  if (at == groups_.end()) {
    at = groups_.try_emplace(id).first;
    for (ActorId member : members) groups_of_.emplace(member, id);
    at->second.members = std::move(members);
  }
  Group& group = at->second;
  if (group.generation >= formed.generation) return {};
  group.generation = formed.generation;
  group.ranks = std::move(formed.ranks);
  group.lost.clear();
  // A generation forms only without members that are dead. The head may have no record of them anymore.
  for (ActorId member : absent)
    group.dead.try_emplace(member, ErrorKind::actor_died, "it ended before the head restarted");
  return {};
}

void GroupTable::try_to_form(GroupId id, Group& group, GroupActions& out) {
  if (group.joiners.empty()) return;
  bool all_reform = std::all_of(group.joiners.begin(), group.joiners.end(), [&](const auto& one) {
    return one.second.join.reform || group.generation > 0;
  });
  if (!group.dead.empty() && !all_reform) {
    const auto& [actor, why] = *group.dead.begin();
    auto number = std::find(group.members.begin(), group.members.end(), actor) - group.members.begin();
    GroupRank rank;
    rank.actor = actor;
    fail_joiners(group, lost(rank, static_cast<std::size_t>(number), why), out);
    return forget_if_unused(id);
  }
  bool complete = std::all_of(group.members.begin(), group.members.end(), [&](ActorId member) {
    return group.dead.count(member) > 0 || group.joiners.count(member) > 0;
  });
  if (complete) form(group, out);
}

void GroupTable::form(Group& group, GroupActions& out) {
  group.ranks.clear();
  group.lost.clear();
  group.boards.clear();
  bool keep_order = false;
  std::vector<const GroupJoin*> joins;
  std::uint64_t newest = group.generation;
  for (ActorId member : group.members) {
    auto at = group.joiners.find(member);
    if (at == group.joiners.end()) continue;
    keep_order |= at->second.join.keep_order;
    newest = std::max(newest, at->second.join.after);
    group.ranks.push_back(at->second.join.rank);
    joins.push_back(&at->second.join);
  }
  if (!keep_order) order_by_location(group.ranks, joins);
  group.generation = newest + 1;
  for (auto& [actor, joiner] : group.joiners) {
    out.push_back(GroupReply{joiner.join.request, GroupFormed{group.generation, group.ranks}});
  }
  group.joiners.clear();
}

void GroupTable::lose(GroupId id, Group& group, ActorId actor, std::uint32_t incarnation, const Error& why,
                      GroupActions& out) {
  auto at = std::find_if(group.ranks.begin(), group.ranks.end(), [&](const GroupRank& rank) {
    return rank.actor == actor && rank.incarnation <= incarnation;
  });
  if (at == group.ranks.end()) return;
  auto number = static_cast<std::uint32_t>(at - group.ranks.begin());
  if (!group.lost.insert(number).second) return;
  Error error = lost(*at, number, why);
  std::set<ProcessId> told;
  for (std::uint32_t other = 0; group.lost.size() <= kMostNews && other < group.ranks.size(); ++other) {
    ProcessId process = group.ranks[other].process;
    if (group.lost.count(other) == 0 && told.insert(process).second) {
      out.push_back(GroupBroken{process, id, group.generation, number, error});
    }
  }
  close_boards(group, error, out);
}

std::vector<GroupRank> GroupTable::ranks_of(GroupId group, std::uint64_t generation) const {
  auto at = groups_.find(group);
  return at != groups_.end() && at->second.generation == generation ? at->second.ranks
                                                                    : std::vector<GroupRank>();
}

std::vector<ActorId> GroupTable::members_of(GroupId group) const {
  auto at = groups_.find(group);
  return at != groups_.end() ? at->second.members : std::vector<ActorId>();
}

void GroupTable::leave(GroupId id, ActorId actor, std::uint32_t incarnation, GroupActions& out) {
  auto at = groups_.find(id);
  if (at == groups_.end()) return;
  lose(id, at->second, actor, incarnation, Error(ErrorKind::cancelled, "it has left the group"), out);
  if (auto joiner = at->second.joiners.find(actor); joiner != at->second.joiners.end()) {
    out.push_back(
        GroupReply{joiner->second.join.request, Error(ErrorKind::cancelled, "it has left the group")});
    at->second.joiners.erase(joiner);
  }
  at->second.left.insert(actor);
  forget_if_unused(id);
}

void GroupTable::over(ActorId actor, std::uint32_t incarnation, const Error& why, bool final,
                      GroupActions& out) {
  std::vector<GroupId> affected;
  auto [begin, end] = groups_of_.equal_range(actor);
  for (auto at = begin; at != end; ++at) affected.push_back(at->second);
  for (GroupId id : affected) {
    Group& group = groups_.at(id);
    // A resumed rank may have claimed an incarnation that the actor never reached.
    lose(id, group, actor, final ? UINT32_MAX : incarnation, why, out);
    if (auto joiner = group.joiners.find(actor);
        joiner != group.joiners.end() && joiner->second.join.rank.incarnation <= incarnation) {
      out.push_back(GroupReply{joiner->second.join.request, why});
      group.joiners.erase(joiner);
    }
    if (final) group.dead.emplace(actor, why);
    try_to_form(id, group, out);
    forget_if_unused(id);
  }
}

Error GroupTable::missing(const Group& group, Time patience) const {
  std::string names;
  std::size_t count = 0;
  for (std::size_t i = 0; i < group.members.size(); ++i) {
    ActorId member = group.members[i];
    if (group.joiners.count(member) > 0 || group.dead.count(member) > 0 || ++count > kNamed) continue;
    names += (names.empty() ? "rank " : ", rank ") + std::to_string(i) + " (" + named(member) + ")";
  }
  if (count > kNamed) names += " and " + std::to_string(count - kNamed) + " more";
  return Error(ErrorKind::deadline_exceeded,
               fmt::format("{}{} not joined the group within {} ms; {} of {} members are waiting: every "
                           "member must call group.join(), including after a failure",
                           names, count == 1 ? " has" : " have", patience, group.joiners.size(),
                           group.members.size()));
}

void GroupTable::tick(Time now, GroupActions& out) {
  // Of one group all those that are late at this moment, so that each counts the others as present.
  std::map<GroupId, std::vector<ActorId>> late;
  for (; !deadlines_.empty() && std::get<Time>(*deadlines_.begin()) <= now;
       deadlines_.erase(deadlines_.begin())) {
    auto [deadline, id, actor] = *deadlines_.begin();
    auto at = groups_.find(id);
    if (at == groups_.end()) continue;
    auto joiner = at->second.joiners.find(actor);
    if (joiner != at->second.joiners.end() && joiner->second.deadline == deadline) late[id].push_back(actor);
  }
  for (auto& [id, actors] : late) {
    Group& group = groups_.at(id);
    for (ActorId actor : actors) {
      const GroupJoin& join = group.joiners.at(actor).join;
      out.push_back(GroupReply{join.request, missing(group, join.patience)});
    }
    for (ActorId actor : actors) group.joiners.erase(actor);
    forget_if_unused(id);
  }
  tick_boards(now, out);
}

std::optional<Time> GroupTable::wake_at() const {
  std::optional<Time> first;
  if (!deadlines_.empty()) first = std::get<Time>(*deadlines_.begin());
  if (!board_deadlines_.empty()) {
    Time other = std::get<Time>(*board_deadlines_.begin());
    first = first ? std::min(*first, other) : other;
  }
  return first;
}

void GroupTable::fail_joiners(Group& group, const Error& why, GroupActions& out) {
  for (auto& [actor, joiner] : group.joiners) out.push_back(GroupReply{joiner.join.request, why});
  group.joiners.clear();
}

// A broken generation is kept as long as a member may form the next one: that is, lives.
void GroupTable::forget_if_unused(GroupId id) {
  auto at = groups_.find(id);
  if (at == groups_.end() || !at->second.joiners.empty() || at->second.whole()) return;
  auto returns = [&](ActorId member) {
    return at->second.dead.count(member) == 0 && at->second.left.count(member) == 0;
  };
  if (at->second.generation > 0 &&
      std::any_of(at->second.members.begin(), at->second.members.end(), returns)) {
    return;
  }
  for (ActorId member : at->second.members) {
    auto [begin, end] = groups_of_.equal_range(member);
    for (auto one = begin; one != end; ++one) {
      if (one->second != id) continue;
      groups_of_.erase(one);
      break;
    }
  }
  groups_.erase(at);
}

}  // namespace troupe::gcs
