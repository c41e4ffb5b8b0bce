// The actors that run functions, and the crews of them that each lane has.
#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "actors/api/crew/crew.h"
#include "actors/api/crew/lending.h"
#include "actors/api/reservation.h"
#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"
#include "runtime/process/process.h"
#include "troupe/function.h"
#include "troupe/runtime.h"
#include "troupe/timer.h"

namespace troupe {

FunctionOptions& FunctionOptions::resource(const std::string& name, double amount) {
  Resources more = resources();
  detail::set_resource(more, name, amount);
  resources_ = std::move(more);
  return *this;
}

const Resources& FunctionOptions::resources() const {
  static const Resources usual = [] {
    Resources one;
    one.set_units("cpu", Resources::kOne);
    return one;
  }();
  return resources_ ? *resources_ : usual;
}

namespace detail {
namespace {

constexpr std::chrono::seconds kOrphan{5};  // between looks; callers let go of what idles after one
constexpr std::int64_t kPatienceNs = 10'000'000, kWanted = 1'000'000'000;
constexpr std::int64_t kLongWaitNs = 20'000'000, kSayAgainNs = 1'000'000'000;

// ---- the list ----

std::vector<FunctionEntry*>& entries() {
  static std::vector<FunctionEntry*> all;
  return all;
}

// By number, as the compiler writes them.
std::vector<const char*>& names() {
  static std::vector<const char*> all;
  return all;
}

// "the function hits", from what the compiler calls it: "… [with auto F = hits]".
std::string name_of_function(std::uint16_t method) {
  std::string text = names().at(method);
  auto from = text.find("F = ");
  if (from != text.npos) text = text.substr(from + 4, text.rfind(']') - from - 4);
  return "the function " + text;
}

// ---- who submits them ----

// What a process that runs functions has to lend.
struct Room {
  ActorId runner;
  Resources resources;
  std::string node;
};

ActorId spawn_runner(const Resources& resources, const std::string& node, ActorId owner) {
  SpawnRequest request;
  request.class_name = function_table().name;
  Writer args;
  encode(args, resources.all());
  request.args.assign(args.bytes().begin(), args.bytes().end());
  request.resources = resources;
  request.node = node;
  request.on_failure = [](const ActorFailure&) {};  // its functions run again
  request.owner = owner;
  use_reservation(request);
  return Process::get().spawn(std::move(request));
}

// The crews of a lane, one for each kind of place that functions need.
class Crews final : public LaneGuest {
 public:
  explicit Crews(Lane& lane) : lane_(lane) {}

  static Crews& of(Lane& lane) {
    if (!lane.guest) lane.guest = std::make_unique<Crews>(lane);
    return static_cast<Crews&>(*lane.guest);
  }

  Crew& crew_for(const FunctionOptions& options) {
    for (Entry& entry : entries_) {
      if (entry.resources == options.resources() && entry.node == options.node()) return *entry.crew;
    }
    CrewRules rules;
    if (room_) rules.patience = kPatienceNs;  // functions of functions run in their own process first
    // The light actors of a lane share its crews, which then belong to none of them.
    ActorId owner = room_ ? room_->runner : lane_.hands_off() ? ActorId() : running_actor();
    Crew::Trade trade;
    trade.what = "the worker pool for functions";
    trade.spawn = [resources = options.resources(), node = options.node(), owner] {
      return spawn_runner(resources, node, owner);
    };
    trade.others_wait = [this] { return others_wait(); };
    trade.waits = [this] { want_room(0); };
    trade.name_of = name_of_function;
    entries_.push_back(
        {options.resources(), options.node(), std::make_shared<Crew>(lane_, rules, std::move(trade))});
    lend(entries_.back());
    return *entries_.back().crew;
  }

  void runs_here(Room room) { room_ = std::move(room); }
  // Somebody in this process waits for a place: processes that idle give theirs up now, and so does each that
  // begins to for so long.
  void want_room(std::int64_t ns) {
    wanted_until_ = std::max(wanted_until_, steady_ns() + ns);
    lane_.post_function([&lane = lane_] {
      if (lane.guest) static_cast<Crews&>(*lane.guest).work();
    });
  }
  void waiting(int change) {
    lent_ += change;
    for (Entry& entry : entries_) lend(entry);
    if (lent_ == 0 && std::exchange(cpus_lent_, false)) Process::get().lend_cpus(room_->runner, false);
    if (lent_ == 1 && change > 0) waits_since_ = steady_ns();
    if (lent_ > 0 && !looks_) look_at_wait();
  }

 private:
  // What the function waits for may be an actor that needs the CPU: whoever waits for long lends it. Said
  // again now and then, as a head that starts anew does not know of it.
  void look_at_wait() {
    looks_ = true;
    auto slept = sleep_on(lane_, steady_ns() + (cpus_lent_ ? kSayAgainNs : kLongWaitNs));
    when_done(slept, [&lane = lane_](const FutureState<void>& state) {
      if (state.status() != CallState::kFailed && lane.guest) static_cast<Crews&>(*lane.guest).looked();
    });
  }
  void looked() {
    looks_ = false;
    if (lent_ == 0 || !room_ || !Process::running()) return;
    if (steady_ns() - waits_since_ >= kLongWaitNs) {
      cpus_lent_ = true;
      Process::get().lend_cpus(room_->runner, true);
    }
    look_at_wait();
  }

  struct Entry {
    Resources resources;
    std::string node;
    std::shared_ptr<Crew> crew;
    int lent = 0;
  };

  void work() {
    for (Entry& entry : entries_) entry.crew->work();
  }
  bool others_wait() const {
    return steady_ns() < wanted_until_ ||
           std::any_of(entries_.begin(), entries_.end(),
                       [](const Entry& entry) { return entry.crew->lacks_members(); });
  }

  void lend(Entry& entry) {
    bool fits = room_ && room_->resources.covers(entry.resources) &&
                (entry.node.empty() || entry.node == room_->node);
    int change = fits ? lent_ - entry.lent : 0;
    if (change == 0) return;
    entry.lent = lent_;
    entry.crew->lend(room_->runner, change);
  }

  Lane& lane_;
  std::deque<Entry> entries_;
  std::optional<Room> room_;
  int lent_ = 0;  // functions on this lane that wait
  std::int64_t wanted_until_ = 0;
  std::int64_t waits_since_ = 0;
  bool looks_ = false, cpus_lent_ = false;
};

// ---- who runs them ----

using Amounts = std::vector<std::pair<std::string, std::int64_t>>;

class Runner {
 public:
  explicit Runner(const Amounts& amounts) {
    Inside inside;
    ActorCell& cell = *current().cell;
    Room room{cell.identity().id, {}, cell.identity().node_name};
    for (auto& [name, units] : amounts) room.resources.set_units(name, units);
    cell.lane().lend_when_blocked();
    Crews::of(cell.lane()).runs_here(std::move(room));
    // Whose caller is gone without a word ends by itself.
    look_ = every(kOrphan, [this, &cell] {
      bool idle = !cell.busy() && cell.turns() == turns_;
      turns_ = cell.turns();
      if (idle) (void)kill(cell.identity().id, true);
    });
  }

 private:
  std::uint32_t turns_ = 0;
  RepeatingTimer look_;
};

void* make_runner(Reader& args) {
  Amounts amounts;
  decode(args, amounts);
  return new Runner(amounts);
}

}  // namespace

FunctionEntry::FunctionEntry(const char* name, Invocation* (*decode)(Reader&))
    : name_(name), decode_(decode) {
  entries().push_back(this);
}

void FunctionEntry::unknown() const {
  throw_failure(Error(ErrorKind::invalid_argument,
                      fmt::format("the workers do not know this function, because its library was loaded "
                                  "after troupe::Runtime was created: {}",
                                  name_)));
}

const ClassTable& function_table() {
  static const ClassTable table = [] {
    auto& all = entries();
    // Stable: functions of different files may have one name.
    std::stable_sort(all.begin(), all.end(), [](const FunctionEntry* a, const FunctionEntry* b) {
      return std::strcmp(a->name_, b->name_) < 0;
    });
    if (all.size() >= kFirstBuiltIn)
      throw_failure(Error(ErrorKind::invalid_argument,
                          fmt::format("a program can submit at most {} distinct functions, got {}",
                                      kFirstBuiltIn - 1, all.size())));
    static std::vector<MethodEntry> methods;
    for (FunctionEntry* entry : all) {
      entry->number_ = static_cast<std::uint16_t>(methods.size());
      methods.push_back({entry->decode_, true});
      names().push_back(entry->name_);
    }
    methods.push_back({&decode_vigil, false});
    methods.push_back({&decode_ping, false});
    return ClassTable{
        "functions",    &make_runner,   [](void* runner) { delete static_cast<Runner*>(runner); },
        methods.data(), methods.size(), std::numeric_limits<int>::max()};
  }();
  return table;
}

void submit_function(Lane& lane, const FunctionOptions& options, Piece* piece) {
  piece->retries = std::max(options.retries(), 0);
  piece->after_exceptions = options.after_exceptions();
  if (options.deadline().count() > 0) piece->deadline = limit_after(options.deadline());
  Inside inside;
  if (OnLane here(lane); here) return Crews::of(lane).crew_for(options).submit(piece);
  lane.post_function([&lane, options, piece] { Crews::of(lane).crew_for(options).submit(piece); });
}

void want_room(Lane& lane) {
  lane.post_function([&lane] {
    if (lane.guest) static_cast<Crews&>(*lane.guest).want_room(kWanted);
  });
}

void function_waits(const ActorCell& cell, bool begins) {
  if (&cell.table() == &function_table()) Crews::of(cell.lane()).waiting(begins ? 1 : -1);
}

}  // namespace detail
}  // namespace troupe
