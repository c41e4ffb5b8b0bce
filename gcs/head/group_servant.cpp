// Groups, as a process's session offers them.
#include <fmt/core.h>

#include "core/base/program_id.h"
#include "core/control/kj_error.h"
#include "gcs/head/cancellation.h"
#include "gcs/head/servants.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

constexpr std::uint32_t kMostPatience = 24 * 3600 * 1000;  // milliseconds

std::vector<ActorId> read_members(capnp::List<std::uint64_t>::Reader from) {
  std::vector<ActorId> out;
  for (auto id : from) out.push_back({id});
  return out;
}

GroupRank read_rank(wire::GroupRank::Reader from) {
  return {{from.getActor()}, from.getIncarnation(), {from.getProcess()}, {from.getNode()}};
}

GroupFormed read_formed(wire::GroupFormed::Reader from) {
  GroupFormed out;
  out.generation = from.getGeneration();
  for (auto rank : from.getRanks()) out.ranks.push_back(read_rank(rank));
  return out;
}

void write_formed(wire::GroupFormed::Builder to, const GroupFormed& formed) {
  to.setGeneration(formed.generation);
  auto ranks = to.initRanks(static_cast<unsigned>(formed.ranks.size()));
  for (unsigned i = 0; i < ranks.size(); ++i) {
    const GroupRank& rank = formed.ranks[i];
    ranks[i].setActor(rank.actor.value);
    ranks[i].setIncarnation(rank.incarnation);
    ranks[i].setProcess(rank.process.value);
    ranks[i].setNode(rank.node.value);
  }
}

// On the machine of a program, so that the ranks there are next to it; none: 0.
NodeId node_beside(const ControlStore& core, ProcessId driver) {
  const ProcessRecord* process = core.process(driver);
  const JobRecord* job = process != nullptr ? core.job(process->job) : nullptr;
  for (const auto& [id, node] : core.nodes())
    if (job != nullptr && node.phase == NodePhase::alive && node.info.host_id == job->info.host_id) return id;
  return {};
}

// A rank that hangs in its own code never times out, so it does not post its record. The head asks for it.
kj::Promise<void> add_absent_records(HeadState& head, GroupId group, std::uint64_t generation,
                                     GroupPosts& posts) {
  constexpr std::size_t kMaxAsked = 16;
  constexpr auto kRecordTimeout = 1500 * kj::MILLISECONDS;  // HeadExchange waits 2 s beyond its deadline.
  std::vector<GroupRank> ranks = head.groups().table().ranks_of(group, generation);
  kj::Vector<kj::Promise<void>> asked;
  for (std::uint32_t rank = 0; rank < ranks.size() && asked.size() < kMaxAsked; ++rank) {
    ClientOutbox* peer = head.client(ranks[rank].process);
    if (peer == nullptr || posts.by_rank.contains(rank)) continue;
    auto request = peer->client().flightRecordRequest();
    request.setGroup(group);
    request.setActor(ranks[rank].actor.value);
    posts.by_rank[rank].clear();
    asked.add(request.send().then(
        [&posts, rank](capnp::Response<wire::JobClient::FlightRecordResults>&& response) {
          posts.by_rank[rank].assign(response.getRecord().asChars().begin(), response.getRecord().size());
        },
        [&posts, rank](kj::Exception&&) { posts.by_rank.erase(rank); }));
  }
  return kj::joinPromises(asked.releaseAsArray()).exclusiveJoin(head.timer().afterDelay(kRecordTimeout));
}

}  // namespace

kj::Promise<void> SessionServant::groupJoin(GroupJoinContext context) {
  head().refuse_if_overloaded();
  auto from = context.getParams().getJoin();
  GroupJoin join;
  join.group = from.getGroup();
  join.members = read_members(from.getMembers());
  join.rank = read_rank(from.getRank());
  join.after = from.getAfter();
  join.reform = from.getReform();
  join.keep_order = from.getKeepOrder();
  join.patience = std::min(from.getPatienceMs(), kMostPatience);
  context.releaseParams();
  require_own_group(join.group, join.members);
  join.rank.process = process_;
  if (is_program(join.rank.actor) && spawner_of(join.rank.actor) == process_) {
    join.rank.node = node_beside(head().core(), process_);
  } else {
    if (!is_current(join.rank.actor, join.rank.incarnation))
      return not_current(join.rank.actor, join.rank.incarnation);
    join.rank.node = head().core().actor(join.rank.actor)->node;
  }
  const TopologyLevels& levels = head().core().topology_levels();
  const NodeRecord* node = head().core().node(join.rank.node);
  for (std::size_t depth = 1; depth <= levels.size(); ++depth)
    join.domains.push_back(node != nullptr ? location_of(node->info.resources, levels, depth) : "");
  // A member that died before it could join is as dead as one that dies now.
  auto& groups = head().groups();
  std::vector<IncarnationOver> dead;
  for (ActorId member : join.members) {
    if (auto over = groups.ended(member)) dead.push_back(std::move(*over));
  }
  allow_cancellation(context);
  auto formed = groups.join(std::move(join));
  for (const IncarnationOver& one : dead) groups.over(one);
  return formed.then([context](kj::Own<GroupFormed>&& answer) mutable {
    write_formed(context.getResults().initFormed(), *answer);
  });
}

kj::Promise<void> SessionServant::groupPost(GroupPostContext context) {
  auto params = context.getParams();
  auto bytes = params.getBytes();
  GroupPost post;
  post.group = params.getGroup();
  require_own_group(post.group, {});
  post.generation = params.getGeneration();
  post.rank = params.getRank();
  post.process = process_;
  post.board = params.getBoard();
  post.bytes.assign(reinterpret_cast<const char*>(bytes.begin()), bytes.size());
  post.patience = std::min(params.getPatienceMs(), kMostPatience);
  post.partial = params.getPartial();
  context.releaseParams();
  allow_cancellation(context);
  auto complete = [weak = head_, group = post.group, generation = post.generation, is_partial = post.partial](
                      kj::Own<GroupPosts>&& posts) -> kj::Promise<kj::Own<GroupPosts>> {
    auto head = weak.lock();
    if (!is_partial || !head) return kj::mv(posts);
    auto added = add_absent_records(*head, group, generation, *posts);
    return added.then([posts = kj::mv(posts)]() mutable { return kj::mv(posts); });
  };
  return head()
      .groups()
      .post(std::move(post))
      .then(kj::mv(complete))
      .then([context](kj::Own<GroupPosts>&& posts) mutable {
        auto list = context.getResults().initPosts(static_cast<unsigned>(posts->by_rank.size()));
        unsigned i = 0;
        for (const auto& [rank, shown] : posts->by_rank) {
          list[i].setRank(rank);
          list[i++].setBytes(kj::arrayPtr(reinterpret_cast<const kj::byte*>(shown.data()), shown.size()));
        }
      });
}

kj::Promise<void> SessionServant::groupResume(GroupResumeContext context) {
  auto params = context.getParams();
  std::vector<ActorId> members = read_members(params.getMembers());
  GroupFormed formed = read_formed(params.getFormed());
  require_own_group(params.getGroup(), members);
  for (const GroupRank& rank : formed.ranks)
    require_own_issued_id({rank.process.value << kActorCounterBits}, "a rank of the group");
  auto resumed = head().groups().resume(params.getGroup(), std::move(members), std::move(formed));
  if (!resumed) return kj_exception(resumed.error());
  return kj::READY_NOW;
}

kj::Promise<void> SessionServant::groupLeave(GroupLeaveContext context) {
  auto params = context.getParams();
  require_own_group(params.getGroup(), {{params.getActor()}});
  head().groups().leave(params.getGroup(), {params.getActor()}, params.getIncarnation());
  return kj::READY_NOW;
}

}  // namespace troupe::gcs
