// A lane: a thread's worth of links and actors. In turns it reads frames, runs methods, writes each link
// once, fires deadlines, polls, sleeps. An actor stays on its lane, and a method runs on the lane that read
// its frame: no hop.
//
// Owner: Process. Threads: what a lane holds is used by the one thread that holds its *baton*. A worker's
// lane has a thread that holds it whenever there is work. The driver's lane can be taken over: a thread that
// blocks in get() takes the baton and drives the lane until its value is there, and a background thread sees
// to the lane meanwhile:
//   deep sleep   the background thread sleeps until a doorbell rings; a thread that leaves the lane with
//                calls in flight arms the doorbells of their links (stores, no system call)
//   light sleep  threads take the lane over often: it wakes every millisecond, doorbells stay unarmed, and
//                it goes back to deep sleep when no thread came within a millisecond
// A light actor that blocks hands the baton to a spare thread; an actor with its own process drives its links
// on while calls for itself wait in the mailbox.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "core/base/ids.h"
#include "core/link/polling.h"
#include "core/os/cpu.h"
#include "core/os/fd.h"
#include "runtime/lane/deadlines.h"
#include "runtime/lane/deadlock_detector.h"
#include "runtime/lane/lane_threads.h"
#include "runtime/lane/runnable.h"
#include "runtime/lane/task.h"

struct epoll_event;

namespace troupe {

class ActorCell;
class CallState;
class Callers;
class Directory;
class Peer;
class RouteTable;

struct LaneOptions {
  int index = 0;
  bool drivable = false;  // threads that block in get() take it over
  bool hand_off = false;  // a blocked actor lends its lane to a spare thread
  std::chrono::microseconds poll = PollingPolicy::kDefaultBudget;
  // Makes a lane without threads and descriptors, for simulations: rung where others would wake in epoll, its
  // owner then calls step().
  std::function<void()> ring;
};

// What the layer above keeps on a lane.
class LaneGuest {
 public:
  virtual ~LaneGuest() = default;
};

class Lane {
 public:
  static constexpr int kMaxSpares = 1024;  // threads for blocked light actors of one lane
  static constexpr int kRunsPerTurn = 256;
  static constexpr int kEvents = 64;                          // taken from the kernel at a time
  static constexpr std::int64_t kProbeAfter = 1'000'000'000;  // nanoseconds
  static constexpr std::size_t kProbesAtOnce = 256;
  static constexpr std::uint64_t kLongTurn = 3'000'000;    // ticks: a millisecond, on ARM up to a hundred
  static constexpr std::size_t kMostReadAhead = 64 << 20;  // bytes of calls, for a method that takes long
  static constexpr int kQuickDrives = 64;  // before the background thread takes to light sleep
  // One turn handles what has woken the lane, and the next finds that nothing is left. A lane that takes more
  // turns is busy or polling, and may not ask epoll for a long time, so it reads all of its sockets.
  static constexpr int kTurnsThatTrustEpoll = 2;

  Lane(LaneOptions options, Directory& directory);
  ~Lane();
  Lane(const Lane&) = delete;

  void start();  // once
  // Instead of start(): the calling thread becomes the lane's thread until the lane stops.
  void run_here();
  bool started() const { return stepped_ || started_.load(std::memory_order_acquire); }
  // Ends the loop, joins its threads, discards what waits; calls in flight fail with `why`. Not from the
  // lane.
  void stop(const std::string& why);
  // The two steps of stop(). join_until() returns false if user code is still running at the deadline.
  void request_stop(const std::string& why);
  bool join_until(std::chrono::steady_clock::time_point deadline);
  // Gives up on that code and returns its names. Its threads block forever when they return to the lane,
  // which must never be destroyed.
  std::vector<std::string> abandon();

  static Lane* current();  // whose baton this thread holds, or null
  static Lane* own();      // the same, also for a thread that is outside in a method
  int index() const { return options_.index; }
  // In a child that the process has forked: nothing of this lane may be used any more.
  void orphan();
  bool is_orphaned() const { return orphaned_.load(std::memory_order_relaxed); }
  static void forget_thread();  // this thread is on no lane
  bool hands_off() const { return options_.hand_off; }
  bool drivable() const { return options_.drivable; }  // it hosts no actors
  bool stopping() const { return stopping_.load(std::memory_order_relaxed); }
  std::chrono::microseconds poll_budget() const { return options_.poll; }
  int doorbell() const { return doorbell_.get(); }
  Directory& directory() { return directory_; }

  // One round of a lane that is rung (LaneOptions::ring), as loop() makes them: the links whose descriptor
  // `ready` names have had an event.
  struct Next {
    bool at_once = false;   // there is more to do
    std::int64_t wake = 0;  // else: steady nanoseconds when to step again without a ring; 0: never
  };
  Next step(const std::function<bool(int descriptor)>& ready);
  // What is wrong with the tables of calls, or nothing; for tests.
  std::string check() const;

  // ---- any thread ----
  void post(LaneTask* task);
  template <class F>
  void post_function(F f) {
    post(new FunctionTask<F>(std::move(f)));
  }
  void schedule_from_anywhere(Runnable* item);

  // Waits until `state` is done or the limit (steady nanoseconds, 0: none) has passed; true when done. A
  // thread on the lane drives it (or hands it on), others take it over or sleep.
  bool wait(CallState& state, std::int64_t limit);

  // A thread that is on no lane holds the baton between enter and leave. try_enter gives up when another has
  // it.
  bool try_enter();
  void leave();

  // ---- user_code_scope.h: this thread leaves the lane to run user code, and returns ----
  void go_outside();
  void come_inside();
  bool lends() const { return lends_; }
  // The attendant's; it looks when the number of the outing has not changed for a while.
  enum class Found { nobody_out, nobody_waits, nothing, something };
  bool is_outside() const { return outside_.load(std::memory_order_acquire); }
  std::uint64_t outing() const { return outing_.load(std::memory_order_relaxed); }
  Found attend();

  // ---- under the baton ----
  void schedule(Runnable* item) { ready_.push(item); }
  bool has_more_to_run() const { return !ready_.empty(); }
  void blocked(ActorCell& cell,
               bool is);  // it waits for a call; while it does it is asked to probe now and then
  void doubt(ActorId actor, std::uint64_t call);  // deadlock_detector.h; asked in the next turn
  void forget_deadline(CallState& state);
  void set_deadline(CallState& state, std::int64_t at);
  RouteTable& routes() { return *routes_; }
  Peer& add_peer(std::unique_ptr<Peer> peer);
  void peer_busy(Peer& peer);  // it has calls in flight, or serves a caller: read and arm it
  std::unordered_map<ActorId, ActorCell*>& actors() { return actors_; }
  bool has_callers() const;         // Returns whether a caller in another process is connected.
  void stream_written(Peer& peer);  // frames were begun: flush at the end of the turn
  // Before code that may take long: writes what costs no system call now, and the rest now and then; what is
  // left is the attendant's.
  void publish() {
    if (!dirty_.empty()) write_dirty();
  }
  // From now on an actor that blocks lends this lane to a spare thread.
  void lend_when_blocked() { options_.hand_off = true; }
  std::unique_ptr<LaneGuest> guest;
  void call_came(std::size_t bytes) { read_ahead_ += bytes; }
  // An actor has more mail than it can run now: calls to its neighbours may lie behind yet more of it in a
  // link.
  void read_on() { reads_on_ = actors_.size() > 1; }
  void hurry() { hurried_ = true; }  // a call waits for its actor to be found
  void look();                       // reads what has arrived, without running any of it; now and then
  // Whoever runs has kept the lane for a millisecond or more. Then catch_up() takes the news that were
  // posted.
  bool behind() const { return !stepped_ && cpu_ticks() - turned_ > kLongTurn; }
  bool catch_up();
  std::uint64_t turn_stamp() const { return turned_; }  // It is different in each turn.
  // Counts the timers that have expired. An actor yields when it changes, so that their work runs first.
  std::uint32_t expired_timers() const { return expired_timers_; }
  void note_expired_timer() { expired_timers_ += stepped_ ? 0 : 1; }
  // Fires the deadlines that have passed during a long turn.
  void poll_timers() {
    if (!deadlines_.empty() && cpu_ticks() - timers_checked_ > kLongTurn) check_timers();
  }
  // Returns true once stop() has failed all calls. Continuations may still run.
  bool is_disconnected() const { return is_disconnected_; }
  // Tells those who have called an actor that this incarnation has ended.
  void tell_callers(const Callers& callers, ActorId actor, std::uint32_t incarnation);
  std::uint64_t next_call_number() {
    return ++call_number_ << 8 | static_cast<unsigned>(options_.index & 0xff);
  }

 private:
  class StopWhenIdle;
  void join();
  bool turn();
  bool look_after();  // a turn that runs nobody's code
  void write_dirty();
  [[gnu::cold, gnu::noinline]] void wait_for_attendant() const;
  [[gnu::cold, gnu::noinline]] void call_attendant(bool known, bool hurry);
  bool run_ready();
  enum class Reading { all, announced };  // The latter skips the sockets for which epoll has had no event.
  bool receive(Reading reading = Reading::all);
  void watch();
  void watch_doorbell(int how);
  void fire_deadlines();
  void check_timers();
  void probe_blocked();
  void ask_doubtful();
  void flush();
  bool due();  // at most every kLookEvery
  void reap();
  // Asks the busy links' peers to ring; false when something has arrived meanwhile.
  bool arm();
  void disarm();
  void sleep(int timeout_ms);  // in epoll; it lets go of the baton meanwhile
  void loop();                 // a worker's thread
  void park();                 // until a blocked actor needs a spare
  void background();           // the driver's
  void doze(std::uint64_t seen, std::uint32_t kicks);
  // Turns for as long as the policy allows or until `state` is done; true when something happened.
  bool poll(const CallState* state);
  bool drive(CallState& state, std::int64_t limit);
  bool sleep_beside(CallState& state, std::int64_t limit);  // another thread drives
  void fail_at_the_end(CallState& state);
  bool drive_nested(CallState& state, std::int64_t limit);
  bool refuse_to_wait(CallState& state);
  bool wait_handing_off(CallState& state, std::int64_t limit);
  bool add_spare();
  void leave_driving();
  bool wake_driver();  // when what it sleeps for is done
  void take_baton();
  void drop_baton();
  void yield_baton();
  void kick();                                 // makes a thread that sleeps in epoll look; any thread
  std::int64_t wake_time(std::int64_t limit);  // the limit, the first deadline or probe; 0: none

  bool on_event(const epoll_event& event);             // false: of no peer
  void on_readiness(Peer& peer, bool may_have_ended);  // of its descriptor

  LaneOptions options_;
  const bool stepped_, lends_;
  Directory& directory_;
  UniqueFd epoll_, doorbell_;
  std::mutex baton_;
  std::atomic<int> contenders_{0};
  std::atomic<bool> rings_{false};   // a post must ring: whoever would see it may sleep
  std::atomic<bool> kicked_{false};  // the background thread has been rung and will come
  std::atomic<bool> stopping_{false};
  std::atomic<bool> started_{false};
  std::atomic<bool> orphaned_{false};
  std::atomic<bool> abandoned_{false};
  TaskQueue tasks_;
  ReadyQueue ready_;
  Deadlines deadlines_;
  DeadlockDetector doubts_;
  std::vector<ActorCell*> blocked_;
  std::size_t next_blocked_ = 0;  // who probes next
  std::int64_t probe_at_ = 0;     // 0: not set
  std::int64_t next_wake_ = 0;    // when the lane's own thread wakes by itself, 0: never
  PollingPolicy polling_;
  std::unique_ptr<RouteTable> routes_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Peer>> peers_;
  std::uint64_t peer_serial_ = 0;
  std::vector<Peer*> busy_, dirty_;
  std::uint64_t looked_ = 0, turned_ = 0, watched_ = 0;  // time stamp counter
  std::uint64_t timers_checked_ = 0;
  std::uint32_t expired_timers_ = 0;
  bool is_disconnected_ = false;
  bool reads_on_ = false;
  std::size_t read_ahead_ = 0;  // bytes of calls since the last turn
  bool closing_ = false;        // some peer is closed: reap
  std::unordered_map<ActorId, ActorCell*> actors_;
  std::uint64_t call_number_ = 0;
  bool armed_ = false;
  int writes_since_turn_ = 0;  // To sockets, by threads that are on no lane.
  int turns_after_sleep_ = kTurnsThatTrustEpoll;

  // Of the thread that is outside.
  std::atomic<bool> outside_{false}, visited_{false};  // the baton is lent; the attendant has it
  std::atomic<std::uint64_t> outing_{0};
  bool known_to_attendant_ = false;
  bool hurried_ = false;     // something waits to leave that only a turn can send
  bool backlogged_ = false;  // some link has more to send than it could

  // Threads of a worker's lane; under the baton.
  std::vector<std::thread> threads_;
  std::condition_variable spare_called_;
  int runners_ = 0, spares_ = 0, spares_wanted_ = 0;

  // The driver's lane.
  std::atomic<bool> driven_{false};              // a thread drives: others sleep on their state
  const CallState* driver_sleeps_on_ = nullptr;  // the state for which it sleeps in epoll; under the baton
  std::atomic<std::uint32_t> driver_naps_{0};    // odd while it sleeps
  std::atomic<std::uint64_t> attended_{0};
  std::atomic<int> sleepers_{0};
  std::atomic<int> inside_{0};  // threads in wait() that are on no lane; stop() waits for them
  std::atomic<bool> light_{false};
  std::atomic<std::uint32_t> kicks_{0};
  int quick_drives_ = 0;  // takeovers in a row that did not need to sleep; under the baton

  LaneThreads live_threads_;
};

}  // namespace troupe
