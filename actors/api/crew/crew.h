// A crew: actors that do pieces of work for one caller, each whichever is free. It asks for members, gives
// them what CrewPlan decides, makes pieces again whose member has died, and lets members go.
//
// Owner: who has pieces done, by shared_ptr; it stays until its calls have ended. Thread: under the baton of
// its lane.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <unordered_map>

#include "actors/api/crew/plan.h"
#include "core/base/ids.h"
#include "runtime/lane/lane.h"
#include "troupe/detail/piece.h"
#include "troupe/handle.h"

namespace troupe::detail {

struct CrewMember : PlanMember {
  explicit CrewMember(ActorId actor) : id(actor), ref(actor) {}
  ActorId id;
  ActorRef ref;
  bool gone = false;
  std::int64_t asked = 0;   // when it was greeted and has not answered; else 0
  std::uint64_t ended = 0;  // pieces
};

class Crew final : public std::enable_shared_from_this<Crew> {
 public:
  static constexpr int kMostStrikes = 5,
                       kMostOfAPool = 2;  // members in a row that do not come: then the pieces fail

  struct Trade {
    std::string what;                // for messages
    std::function<ActorId()> spawn;  // asks for one more
    // Where several crews share the machine, else empty: whether somebody else waits for room, and that this
    // one does.
    std::function<bool()> others_wait;
    std::function<void()> waits;
    std::function<std::string(std::uint16_t method)> name_of;  // for messages; may be empty
  };
  Crew(Lane& lane, CrewRules rules, Trade trade)
      : lane_(lane), plan_(rules), trade_(std::move(trade)), rules_(rules) {}
  ~Crew();
  Crew(const Crew&) = delete;
  Crew& operator=(const Crew&) = delete;

  void submit(Piece* piece);
  void work();                   // does all that there is to do now
  void ended(Piece& piece);      // for Piece, as is the next
  void dropped(Piece& piece);    // the lane ends
  void close(const Error& why);  // all members end, and all pieces
  bool lacks_members() const { return plan_.waiting() > 0 && plan_.asks(); }
  void lend(ActorId self, int change);  // so many functions of this very process wait

 private:
  void send(Piece& piece, PlanMember& to);
  void ask();
  void greet(const std::shared_ptr<CrewMember>& member);
  void greeted(CrewMember& member, const CallState& greeting);
  void strike(const Error& why);
  void let_go(CrewMember& member);
  void let_go_of_those_that_do_not_come();
  void fail_all(const Error& why);
  void look_again();
  void take_turns();

  Lane& lane_;
  CrewPlan plan_;
  Trade trade_;
  const CrewRules rules_;
  std::unordered_map<ActorId, std::shared_ptr<CrewMember>> members_;  // also those that were asked for
  std::unique_ptr<CrewMember> self_;
  std::size_t under_way_ = 0;
  std::shared_ptr<Crew> held_;  // itself, while calls are under way
  int strikes_ = 0;
  std::int64_t ask_at_ = 0;  // not before
  std::int64_t needed_ = 0;  // when it last needed all that it had asked for
  std::int64_t turned_ = 0;  // when it last asked whether another program waits
  bool closed_ = false, looks_ = false;
};

// This thread holds the baton of the lane that carries its calls while this lives; false: it could not be
// had, and a task does what is to be done.
class OnLane {
 public:
  explicit OnLane(Lane& lane) : lane_(lane), was_(Lane::current() == &lane), is_(was_ || lane.try_enter()) {}
  ~OnLane() {
    if (was_)
      lane_.publish();
    else if (is_)
      lane_.leave();
  }
  OnLane(const OnLane&) = delete;
  OnLane& operator=(const OnLane&) = delete;
  explicit operator bool() const { return is_; }

 private:
  Lane& lane_;
  bool was_, is_;
};

}  // namespace troupe::detail
