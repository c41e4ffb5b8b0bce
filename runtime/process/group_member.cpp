#include "runtime/process/group_member.h"

#include <algorithm>
#include <condition_variable>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <thread>

#include "core/base/program_id.h"
#include "core/os/signals.h"
#include "runtime/process/head_exchange.h"
#include "runtime/process/process.h"

namespace troupe {
namespace {

// The place of an actor in a group. Its member may end on any thread, while the actor joins the group again.
// Whoever comes first, under the lock, tells the head that the old one has left: before the new one joins.
struct Seat {
  std::weak_ptr<GroupMember> member;
  std::uint32_t incarnation = 0;
};
struct Registry {
  std::mutex mutex;
  std::map<std::pair<std::uint64_t, ActorId>, Seat> seats;
};

// Communicators end by waiting for their thread, so they are ended by a thread that nobody waits for. So are
// members that the control thread holds last: what it posts to itself may come after what others post later,
// and a new member's join must not be overtaken by the old one's leave.
class Reaper {
 public:
  static void end(std::shared_ptr<void> what) {
    if (!what) return;
    static auto* one = new Reaper;  // outlives every thread
    std::lock_guard lock(one->mutex_);
    one->dead_.push_back(std::move(what));
    one->more_.notify_one();
  }

 private:
  Reaper() {
    thread_without_signals([this] {
      for (;;) {
        std::unique_lock lock(mutex_);
        more_.wait(lock, [this] { return !dead_.empty(); });
        auto dead = std::exchange(dead_, {});
        lock.unlock();
        dead.clear();
      }
    }).detach();
  }
  std::mutex mutex_;
  std::condition_variable more_;
  std::vector<std::shared_ptr<void>> dead_;
};

// Ranks that abort NCCL are slower to report a loss than ranks on CPUs.
constexpr std::chrono::seconds kGpuGrace{2};
// On a busy machine, other ranks give up before the head has named the rank that died.
constexpr std::chrono::seconds kCpuGrace{1};

Registry& registry() {
  static auto* one = new Registry;  // outlives every thread
  return *one;
}

}  // namespace

SubGroupMember::~SubGroupMember() {
  if (communicator) communicator->announce_destruction();
  Reaper::end(std::move(communicator));
}

std::shared_ptr<GroupMember> GroupMember::of(const GroupDescription& description, ActorId actor,
                                             std::uint32_t incarnation) {
  Registry& all = registry();
  std::shared_ptr<GroupMember> before;  // of an earlier incarnation: its end takes the lock as well
  std::lock_guard lock(all.mutex);
  auto [at, fresh] = all.seats.try_emplace({description.id, actor});
  Seat& seat = at->second;
  auto member = seat.member.lock();
  if (!member || member->incarnation_ != incarnation) {
    if (!fresh) Process::get().leave_group(description.id, actor, seat.incarnation);
    before = std::move(member);
    member = std::make_shared<GroupMember>(description, actor, incarnation);
    seat = {member, incarnation};
  }
  return member;
}

std::optional<RankReport> GroupMember::report_of(std::uint64_t group, ActorId actor) {
  std::shared_ptr<GroupMember> member;
  {
    std::lock_guard lock(registry().mutex);
    if (auto seat = registry().seats.find({group, actor}); seat != registry().seats.end())
      member = seat->second.member.lock();
  }
  std::shared_ptr<Communicator> communicator = member ? member->communicator() : nullptr;
  std::optional<RankReport> report = communicator ? std::optional(communicator->report()) : std::nullopt;
  Reaper::end(std::move(communicator));
  Reaper::end(std::move(member));
  return report;
}

GroupMember::GroupMember(GroupDescription description, ActorId actor, std::uint32_t incarnation)
    : description_(std::move(description)), actor_(actor), incarnation_(incarnation) {}

GroupMember::~GroupMember() {
  Registry& all = registry();
  {
    std::lock_guard lock(all.mutex);
    auto at = all.seats.find({description_.id, actor_});
    if (at != all.seats.end() && at->second.member.expired()) {
      all.seats.erase(at);
      if (Process::running()) Process::get().leave_group(description_.id, actor_, incarnation_);
    }
  }
  if (communicator_) communicator_->leave(Error(ErrorKind::cancelled, "the actor has left the group"));
  Reaper::end(std::move(communicator_));
}

void GroupMember::join(bool reform, Done done) {
  std::shared_ptr<Communicator> before;
  GroupJoinRequest request;
  {
    std::unique_lock lock(mutex_);
    if (joining_) {
      lock.unlock();
      return done(Error(ErrorKind::invalid_argument,
                        "the actor is already joining this group; wait for that join to finish"));
    }
    joining_ = true;
    before = std::exchange(communicator_, nullptr);
    request.after = formed_.generation;
  }
  if (before)
    before->leave(
        Error(ErrorKind::cancelled, "the group is being re-formed; split it again to get new subgroups"));
  Reaper::end(std::move(before));
  request.group = description_.id;
  for (auto member : description_.members) request.members.push_back({member});
  request.actor = actor_;
  request.incarnation = incarnation_;
  request.reform = reform;
  request.keep_order = description_.keep_order;
  request.patience_ms = description_.patience_ms;
  auto weak = weak_from_this();
  Process::get().join_group(
      std::move(request),
      // The group may be left while it forms: nobody waits for the answer then.
      [weak, done](Result<GroupFormed> answer) {
        auto self = weak.lock();
        if (!self) return done(Error(ErrorKind::cancelled, "the actor has left the group"));
        if (answer) {
          self->formed(std::move(*answer), done);
        } else {
          self->finish_join();
          done(answer.error());
        }
        Reaper::end(std::move(self));
      },
      [weak](std::uint64_t generation, std::uint32_t rank, const Error& why) {
        auto self = weak.lock();
        if (self) self->lost(generation, static_cast<int>(rank), why);
        Reaper::end(std::move(self));
      });
}

void GroupMember::finish_join() {
  std::lock_guard lock(mutex_);
  joining_ = false;
}

void GroupMember::formed(GroupFormed formed, const Done& done) {
  auto at = std::find_if(formed.ranks.begin(), formed.ranks.end(),
                         [this](const GroupRank& rank) { return rank.actor == actor_; });
  if (at == formed.ranks.end()) {
    finish_join();
    return done(Error(ErrorKind::internal, "the head formed the group without this rank"));
  }
  CommunicatorOptions options;
  options.rank = static_cast<int>(at - formed.ranks.begin());
  options.size = static_cast<int>(formed.ranks.size());
  options.generation = formed.generation;
  options.host = Process::get().tcp_host();
  options.token = Process::get().token();
  options.grace = kCpuGrace;
  if (description_.gpu) {
    options.device = Device::cuda(0);
    options.picks_gpu = is_program(actor_);
    options.grace = kGpuGrace;
  }
  options.limit = std::chrono::milliseconds(description_.limit_ms);
  auto exchange =
      std::make_shared<HeadExchange>(description_.id, formed.generation, options.rank, options.size);
  auto communicator = std::make_shared<Communicator>(options, exchange);
  std::uint64_t generation = formed.generation;
  std::optional<Error> lost;
  {
    std::lock_guard lock(mutex_);
    formed_ = std::move(formed);
    communicator_ = communicator;
    if (lost_generation_ == generation) lost = why_lost_;
  }
  if (lost) communicator->abort(*lost);
  // All members have joined by now. Loading and starting NCCL can take minutes on a large cluster.
  std::uint32_t timeout_ms =
      description_.gpu ? std::max(description_.patience_ms, description_.limit_ms) : description_.patience_ms;
  communicator->connect(std::chrono::milliseconds(timeout_ms))
      .then([weak = weak_from_this(), generation, done](const Result<void>& result) {
        if (auto self = weak.lock()) return self->connected(generation, result, done);
        done(Error(ErrorKind::cancelled, "the actor has left the group"));
      });
}

void GroupMember::connected(std::uint64_t generation, const Result<void>& result, const Done& done) {
  std::optional<Error> why;
  {
    std::lock_guard lock(mutex_);
    joining_ = false;
    if (!result) why = result.error();
    // The head's reason is better than that of a connection.
    // A GPU rank that cannot start leaves, which says less than the error that all ranks have found.
    bool is_explained = description_.gpu && why_lost_ && Communicator::has_left_in_order(*why_lost_);
    if (!result && !is_explained && lost_generation_ == generation && why_lost_) why = why_lost_;
  }
  if (why)
    done(std::move(*why));
  else
    done({});
}

void GroupMember::lost(std::uint64_t generation, int rank, const Error& why) {
  std::shared_ptr<Communicator> communicator;
  {
    std::lock_guard lock(mutex_);
    lost_generation_ = generation;
    why_lost_ = why;
    if (formed_.generation == generation) communicator = communicator_;
  }
  if (communicator) communicator->lose(rank, why);
}

std::shared_ptr<Communicator> GroupMember::communicator() const {
  std::lock_guard lock(mutex_);
  return communicator_;
}

std::uint64_t GroupMember::generation() const {
  std::lock_guard lock(mutex_);
  return formed_.generation;
}

std::vector<ActorId> GroupMember::ranks() const {
  std::lock_guard lock(mutex_);
  std::vector<ActorId> out;
  for (const GroupRank& rank : formed_.ranks) out.push_back(rank.actor);
  return out;
}

}  // namespace troupe
