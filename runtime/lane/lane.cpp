#include "runtime/lane/lane.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <limits>
#include <system_error>

#include "core/base/log.h"
#include "core/os/cpu.h"
#include "core/os/futex.h"
#include "core/os/signals.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/call_state.h"
#include "runtime/call/callers.h"
#include "runtime/call/directory.h"
#include "runtime/call/peer.h"
#include "runtime/call/route.h"
#include "runtime/lane/lane_internal.h"
#include "runtime/lane/lane_monitor.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::uint64_t kDoorbellKey = 0;
// A thread that has written to sockets this often since the lane's last turn is fanning out, so its further
// calls are batched.
constexpr int kEagerWrites = 4;
constexpr std::size_t kBatchBytes = 32 << 10;  // of calls that a stream link gathers before it writes

}  // namespace

using namespace lane_internal;

constinit thread_local Lane* lane_internal::current_lane = nullptr;

Lane* Lane::current() { return current_lane; }

// Ends the lane once what was ready before it has run.
class Lane::StopWhenIdle final : public Runnable {
 public:
  explicit StopWhenIdle(Lane& lane) : lane_(lane) {}
  void run() override {
    if (!lane_.ready_.empty() && --rounds_ > 0) {
      lane_.ready_.push(this);
      return;
    }
    lane_.stopping_ = true;
    delete this;
  }
  void discard() override { delete this; }

 private:
  Lane& lane_;
  int rounds_ = 1000;  // code that goes on for ever is cut off
};

Lane::Lane(LaneOptions options, Directory& directory)
    : options_(std::move(options)),
      stepped_(options_.ring != nullptr),
      lends_(!stepped_ && !options_.drivable),
      directory_(directory),
      polling_(options_.poll),
      routes_(std::make_unique<RouteTable>(*this)) {
  if (stepped_) return;
  epoll_ = UniqueFd(::epoll_create1(EPOLL_CLOEXEC));
  doorbell_ = UniqueFd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!epoll_ || !doorbell_)
    throw std::system_error(errno, std::generic_category(), "cannot create a lane's file descriptors");
  watch_doorbell(EPOLL_CTL_ADD);
}

// It wakes one of those who sleep.
void Lane::watch_doorbell(int how) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;
  event.data.u64 = kDoorbellKey;
  ::epoll_ctl(epoll_.get(), how, doorbell_.get(), &event);
}

Lane::~Lane() {
  stop("the process is exiting");
  tasks_.drop_all();
  while (Runnable* item = ready_.pop()) item->discard();
  for (auto& [id, cell] : actors_) cell->release();
  tasks_.drop_all();  // answers of what ended just now
  while (Runnable* item = ready_.pop()) item->discard();
  guest.reset();
  if (lends()) LaneMonitor::get().leave(*this);
}

void Lane::start() {
  std::lock_guard lock(baton_);
  runners_ = 1;
  if (options_.drivable)
    threads_.push_back(thread_without_signals([this] { background(); }));
  else
    threads_.emplace_back([this] { loop(); });
  started_.store(true, std::memory_order_release);
}

void Lane::run_here() {
  {
    std::lock_guard lock(baton_);
    runners_ = 1;
    started_.store(true, std::memory_order_release);
  }
  loop();
}

void Lane::request_stop(const std::string& why) {
  post_function([this, why] {
    is_disconnected_ = true;
    routes_->shutdown(why);
    while (CallState* left = deadlines_.pop_expired(std::numeric_limits<std::int64_t>::max())) {
      auto kept = Ref<CallState>::share(left);
      routes_->abandon(*left, Error(ErrorKind::cancelled, why));
    }
    for (auto& [serial, peer] : peers_) peer->shutdown(why);
    // A worker's mail is dropped; a driver's continuations see how their calls ended.
    if (options_.drivable)
      ready_.push(new StopWhenIdle(*this));
    else
      stopping_ = true;
  });
  if (!stepped_) kick();
}

void Lane::stop(const std::string& why) {
  if (stopping_) return;
  request_stop(why);
  if (stepped_) {
    take_baton();
    current_lane = this;
    while (!stopping_) turn();
    current_lane = nullptr;
    drop_baton();
    return;
  }
  join();
}

bool Lane::join_until(std::chrono::steady_clock::time_point deadline) {
  if (!live_threads_.wait_for_exit(deadline)) return false;
  join();
  return true;
}

// The task of request_stop() runs on the lane's thread; only then do all loops end.
void Lane::join() {
  for (;;) {
    std::thread thread;
    {
      std::lock_guard lock(baton_);
      if (threads_.empty()) break;
      thread = std::move(threads_.back());
      threads_.pop_back();
    }
    thread.join();
  }
  stopping_ = true;
  // Threads that wait here see it and fail what they wait for.
  while (inside_.load() > 0) {
    kick();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

// ---- handing work in ----

void Lane::kick() {
  if (stepped_) return options_.ring();
  kicks_.fetch_add(1);
  if (light_.load(std::memory_order_relaxed)) futex_wake_all(kicks_);
  std::uint64_t one = 1;
  [[maybe_unused]] ssize_t n = ::write(doorbell_.get(), &one, sizeof one);
}

void Lane::post(LaneTask* task) {
  tasks_.push(task);
  if (rings_.load(std::memory_order_seq_cst) && rings_.exchange(false, std::memory_order_seq_cst)) kick();
}

void Lane::schedule_from_anywhere(Runnable* item) {
  // Disposes of the item if the lane ends before the task runs.
  struct Discard {
    void operator()(Runnable* unscheduled) const { unscheduled->discard(); }
  };
  if (current_lane == this)
    schedule(item);
  else
    post_function(
        [this, owned = std::unique_ptr<Runnable, Discard>(item)]() mutable { schedule(owned.release()); });
}

void Lane::take_baton() {
  if (baton_.try_lock()) return;
  contenders_.fetch_add(1);
  baton_.lock();
  contenders_.fetch_sub(1);
}

void Lane::drop_baton() { baton_.unlock(); }

void Lane::yield_baton() {
  baton_.unlock();
  for (int spins = 0; contenders_.load(std::memory_order_relaxed) > 0 && spins < 2000; ++spins) cpu_relax();
  take_baton();
}

bool Lane::try_enter() {
  contenders_.fetch_add(1);  // makes a thread that polls let go
  bool got = baton_.try_lock();
  for (int spins = 0; !got && spins < 200; ++spins) {
    cpu_relax();
    got = baton_.try_lock();
  }
  contenders_.fetch_sub(1);
  if (!got) return false;
  current_lane = this;
  // What this thread handed in while others held the baton comes first.
  tasks_.run_all();
  return true;
}

void Lane::leave() {
  bool call = false;
  for (std::size_t i = 0; i < dirty_.size();) {
    Peer& peer = *dirty_[i];
    bool is_batch = peer.in_flight() > 1 || (peer.in_flight() == 1 && writes_since_turn_ >= kEagerWrites);
    // A thread that has several calls under way will be back for them: light sleep suits it.
    if (is_batch) quick_drives_ = std::max(quick_drives_, kQuickDrives);
    if (peer.flush_is_cheap() || !is_batch || peer.backlog() >= kBatchBytes) {
      if (!peer.flush_is_cheap()) writes_since_turn_ = std::min(writes_since_turn_ + 1, kEagerWrites);
      peer.flush();
      peer.dirty = false;
      dirty_[i] = dirty_.back();
      dirty_.pop_back();
    } else {
      // A batch: the next turn writes it, or the background thread within a millisecond or two.
      call |= !light_.load(std::memory_order_relaxed);
      ++i;
    }
  }
  if (!ready_.empty()) call = true;
  if (driver_sleeps_on_ != nullptr && driver_sleeps_on_->done()) call = true;
  if (options_.drivable) {
    // Arming would write the batches. A thread that is kicked arms the links before it sleeps again.
    if (!call && !light_.load(std::memory_order_relaxed) && !arm()) call = true;
  } else if (rings_.load(std::memory_order_relaxed)) {
    if (!arm()) call = true;  // the loop sleeps: links that became busy must ring it
  }
  current_lane = nullptr;
  drop_baton();
  if (call && !kicked_.exchange(true)) kick();
}

// ---- one turn ----

bool Lane::turn() {
  turned_ = cpu_ticks();
  read_ahead_ = 0;
  writes_since_turn_ = 0;
  if (turned_ - watched_ > kLongTurn) watch();
  bool progress = tasks_.run_all() > 0;
  bool has_just_slept = turns_after_sleep_ < kTurnsThatTrustEpoll;
  if (has_just_slept) ++turns_after_sleep_;
  // An interrupted epoll_wait announces nothing, and a reply that has arrived must precede its deadline.
  bool trusts_epoll = has_just_slept && (deadlines_.empty() || deadlines_.next() > steady_ns());
  progress |= receive(trusts_epoll ? Reading::announced : Reading::all);
  if (!deadlines_.empty()) fire_deadlines();
  if (!doubts_.empty()) ask_doubtful();
  if (probe_at_ != 0 || !blocked_.empty()) probe_blocked();
  progress |= run_ready();
  flush();
  if (closing_) reap();
  return progress;
}

bool Lane::look_after() {
  if (stopping_) return false;
  turned_ = cpu_ticks();
  watch();
  bool progress = tasks_.run_all() > 0;
  // Callers that go on calling meanwhile are to fill their link, not this process's memory.
  if (read_ahead_ < kMostReadAhead) progress |= receive();
  if (!deadlines_.empty()) fire_deadlines();
  if (!doubts_.empty()) ask_doubtful();
  for (ReadyQueue items = ready_.take_those_for_attendant(); Runnable* item = items.pop();) {
    item->run();
    progress = true;
  }
  flush();
  if (closing_) reap();
  return progress;
}

// A lane that always has something to do never sleeps, which is when links tell of their end.
void Lane::watch() {
  watched_ = turned_;
  if (stepped_) return;
  epoll_event events[kEvents];
  int n = ::epoll_wait(epoll_.get(), events, kEvents, 0);
  bool on_peers = false;
  for (int i = 0; i < n; ++i) {
    if (events[i].data.u64 == kDoorbellKey)
      watch_doorbell(EPOLL_CTL_MOD);  // it rang for a thread that sleeps: once more
    else
      on_peers |= on_event(events[i]);
  }
  if (on_peers && read_ahead_ < kMostReadAhead) receive();
}

bool Lane::receive(Reading reading) {
  bool progress = false;
  backlogged_ = false;
  std::size_t frames = Peer::kFramesPerRead * (std::exchange(reads_on_, false) ? 8 : 1);
  for (std::size_t i = 0; i < busy_.size(); ++i) {
    Peer* peer = busy_[i];
    std::size_t received = reading == Reading::all || !peer->is_drained() ? peer->receive(frames) : 0;
    progress |= received > 0;
    // The first reply to a batch of calls waits for others, as later replies do (write_dirty).
    if (received > 1 && peer->serves() && !peer->flush_is_cheap()) looked_ = cpu_ticks();
    if (peer->backlog() > 0) backlogged_ = true;
    if (peer->closed()) {
      closing_ = true;
    } else if (!peer->wants_reading()) {
      if (peer->armed) peer->cancel_sleep();
      peer->armed = false;
      peer->listed = false;
      busy_[i] = busy_.back();
      busy_.pop_back();
      --i;
    }
  }
  return progress;
}

bool Lane::run_ready() {
  int runs = 0;
  while (runs < kRunsPerTurn && !reads_on_) {
    Runnable* item = ready_.pop();
    if (item == nullptr) break;
    // User code may run for long. Other items share one write, and so wake each peer once.
    if (!item->runs_during_methods) publish();
    item->run();
    ++runs;
  }
  return runs > 0;
}

void Lane::fire_deadlines() {
  std::int64_t now = steady_ns();
  while (CallState* call = deadlines_.pop_expired(now)) {
    note_expired_timer();
    call->retain();
    routes_->abandon(*call, Error(ErrorKind::deadline_exceeded, "no reply before the call's deadline"));
    call->release();
  }
}

void Lane::check_timers() {
  timers_checked_ = cpu_ticks();
  if (!stepped_) fire_deadlines();
}

void Lane::probe_blocked() {
  std::int64_t now = steady_ns();
  if (probe_at_ == 0) probe_at_ = now + kProbeAfter;
  if (now < probe_at_) return;
  probe_at_ = blocked_.empty() ? 0 : now + kProbeAfter;
  for (std::size_t i = std::min(blocked_.size(), kProbesAtOnce); i > 0; --i) {
    if (next_blocked_ >= blocked_.size()) next_blocked_ = 0;
    blocked_[next_blocked_++]->probe();
  }
}

void Lane::doubt(ActorId actor, std::uint64_t call) { doubts_.add(actor, call, steady_ns()); }

void Lane::ask_doubtful() {
  doubts_.ask(steady_ns(), [this](ActorId actor, std::uint64_t call) {
    auto at = actors_.find(actor);
    return at != actors_.end() && at->second->probe_for(call);
  });
}

void Lane::blocked(ActorCell& cell, bool is) {
  if (is == (cell.blocked != 0)) return;
  if (is) {
    blocked_.push_back(&cell);
    cell.blocked = static_cast<std::uint32_t>(blocked_.size());
    return;
  }
  blocked_.back()->blocked = cell.blocked;
  blocked_[cell.blocked - 1] = blocked_.back();
  blocked_.pop_back();
  cell.blocked = 0;
}

void Lane::flush() {
  for (std::size_t i = 0; i < dirty_.size(); ++i) {
    dirty_[i]->dirty = false;
    dirty_[i]->flush();
    if (dirty_[i]->backlog() > 0) backlogged_ = true;
  }
  dirty_.clear();
  hurried_ = backlogged_;
}

bool Lane::due() {
  if (stepped_) return false;
  constexpr std::uint64_t kTicks = 50'000;  // some 20 µs
  std::uint64_t now = cpu_ticks();
  if (now - looked_ < kTicks) return false;
  looked_ = now;
  return true;
}

void Lane::write_dirty() {
  bool all = due();
  std::size_t kept = 0;
  for (Peer* peer : dirty_) {
    if (all || peer->flush_is_cheap()) peer->flush();
    // What is left waits for room; or for more, since each write to a socket is a system call.
    if (peer->backlog() > 0)
      dirty_[kept++] = peer;
    else
      peer->dirty = false;
  }
  dirty_.resize(kept);
  // A write may wake a peer that takes over this CPU, which must not make the next write due. A driver's lane
  // is the exception, because no monitor sends what its continuations leave behind.
  if (all && !options_.drivable) looked_ = cpu_ticks();
  if (kept > 0) hurried_ = true;
}

void Lane::look() {
  if (!due()) return;
  tasks_.run_all();
  receive();
  flush();
}

bool Lane::catch_up() {
  if (!behind()) return false;
  turned_ = cpu_ticks();
  tasks_.run_all();
  return true;
}

void Lane::tell_callers(const Callers& callers, ActorId actor, std::uint32_t incarnation) {
  if (stopping_) return;
  auto tell_lane = [&](Lane& lane) {
    if (&lane == this) return routes_->gone(actor, incarnation, nullptr, Error());
    lane.post_function(
        [&lane, actor, incarnation] { lane.routes().gone(actor, incarnation, nullptr, Error()); });
  };
  if (callers.too_many()) {
    for (auto& [serial, peer] : peers_) peer->tell_end(actor, incarnation);
    for (std::uint16_t i = 0; Lane* lane = directory_.lane_at(i); ++i) {
      if (lane->started()) tell_lane(*lane);
    }
    return;
  }
  callers.each(
      [&](std::uint64_t serial) {
        if (auto at = peers_.find(serial); at != peers_.end()) at->second->tell_end(actor, incarnation);
      },
      [&](int index) {
        if (Lane* lane = directory_.lane_at(static_cast<std::uint16_t>(index))) tell_lane(*lane);
      });
}

void Lane::reap() {
  closing_ = false;
  std::vector<std::uint64_t> gone;
  for (Peer* peer : busy_) {
    if (peer->closed()) gone.push_back(peer->serial);
  }
  for (std::uint64_t serial : gone) {
    auto at = peers_.find(serial);
    std::unique_ptr<Peer> peer = std::move(at->second);
    peers_.erase(at);
    std::erase(busy_, peer.get());
    std::erase(dirty_, peer.get());
    if (!stepped_) ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, peer->descriptor(), nullptr);
    peer->lost();
  }
}

// ---- sleeping ----

bool Lane::arm() {
  rings_.store(true, std::memory_order_seq_cst);
  bool quiet = true;
  for (Peer* peer : busy_) {
    if (peer->closed()) quiet = false;  // the next turn takes it out
    if (peer->armed) continue;
    if (peer->prepare_sleep())
      peer->armed = armed_ = true;
    else
      quiet = false;
  }
  return quiet && tasks_.empty() && ready_.empty();
}

void Lane::disarm() {
  if (!armed_) return;
  armed_ = false;
  for (Peer* peer : busy_) {
    if (!peer->armed) continue;
    peer->cancel_sleep();
    peer->armed = false;
  }
}

std::int64_t Lane::wake_time(std::int64_t limit) {
  if (probe_at_ == 0 && !blocked_.empty()) probe_at_ = steady_ns() + kProbeAfter;
  std::int64_t first = limit;
  for (std::int64_t other :
       {deadlines_.empty() ? 0 : deadlines_.next(), doubts_.empty() ? 0 : doubts_.next(), probe_at_}) {
    if (other != 0 && (first == 0 || other < first)) first = other;
  }
  return first;
}

// The doorbell is not read, because each write to an eventfd is an edge, whatever its count. The count thus
// never returns to zero, so watch() can repeat an edge by modifying the registration.
void Lane::sleep(int timeout_ms) {
  epoll_event events[kEvents];
  drop_baton();
  int n = ::epoll_wait(epoll_.get(), events, kEvents, timeout_ms);
  kicked_.store(false);
  take_baton();
  for (int i = 0; i < n; ++i) {
    if (events[i].data.u64 != kDoorbellKey) on_event(events[i]);
  }
  turns_after_sleep_ = 0;
  watched_ = cpu_ticks();
}

bool Lane::on_event(const epoll_event& event) {
  auto at = peers_.find(std::uint64_t{event.data.u64});
  if (at == peers_.end()) return false;
  at->second->armed = false;  // it tells once
  on_readiness(*at->second, (event.events & ~(EPOLLIN | EPOLLOUT)) != 0);
  return true;
}

void Lane::on_readiness(Peer& peer, bool may_have_ended) {
  peer.on_ready(may_have_ended);
  peer_busy(peer);
}

Lane::Next Lane::step(const std::function<bool(int descriptor)>& ready) {
  take_baton();
  current_lane = this;
  kicked_.store(false);
  for (auto& [serial, peer] : peers_) {
    if (ready(peer->descriptor())) on_readiness(*peer, true);
  }
  rings_.store(false, std::memory_order_relaxed);
  disarm();
  Next next;
  next.at_once = turn() || !arm();
  next.wake = next_wake_ = wake_time(0);
  current_lane = nullptr;
  drop_baton();
  return next;
}

std::string Lane::check() const {
  std::string bad = routes_->check();
  for (auto& [serial, peer] : peers_) {
    if (bad.empty()) bad = peer->check();
  }
  return bad;
}

bool Lane::poll(const CallState* state) {
  auto budget = polling_.next_wait();
  if (budget.count() == 0) return false;
  auto end = Clock::now() + budget;
  for (unsigned spin = 1;; ++spin) {
    if (turn()) {
      if (state == nullptr || state->done()) {
        polling_.polled(true);
        return true;
      }
      end = Clock::now() + budget;
    }
    if (contenders_.load(std::memory_order_relaxed) > 0) {
      yield_baton();
      if (state != nullptr && state->done()) return true;  // another thread has seen to it
    }
    if (stopping_.load(std::memory_order_relaxed)) return true;
    cpu_relax();
    if (spin % 4 == 0 && Clock::now() >= end) break;
  }
  polling_.polled(false);
  return false;
}

// ---- what hangs on the lane ----

Peer& Lane::add_peer(std::unique_ptr<Peer> peer) {
  Peer& added = *peer;
  added.serial = ++peer_serial_;
  if (!stepped_) {
    epoll_event event{};
    event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
    event.data.u64 = added.serial;
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, added.descriptor(), &event);
  }
  peers_.emplace(added.serial, std::move(peer));
  peer_busy(added);
  return added;
}

bool Lane::has_callers() const {
  return std::any_of(peers_.begin(), peers_.end(), [](const auto& entry) { return entry.second->serves(); });
}

void Lane::peer_busy(Peer& peer) {
  if (peer.listed) return;
  peer.listed = true;
  busy_.push_back(&peer);
}

void Lane::stream_written(Peer& peer) {
  if (peer.dirty) return;
  peer.dirty = true;
  dirty_.push_back(&peer);
}

void Lane::set_deadline(CallState& state, std::int64_t at) {
  deadlines_.add(state, at);
  // A thread that sleeps for longer must look again.
  if (rings_.load(std::memory_order_relaxed) && (next_wake_ == 0 || at < next_wake_)) kick();
}

void Lane::forget_deadline(CallState& state) { deadlines_.remove(state); }

}  // namespace troupe
