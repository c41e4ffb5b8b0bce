// A timer's tick is a call.
#include <signal.h>
#include <unistd.h>

#include "cases.h"

namespace behavior {

using namespace std::chrono_literals;

class Audited {
 public:
  void transfer() {
    is_torn_ = true;
    troupe::sleep_for(50ms).get();
    is_torn_ = false;
  }
  troupe::Task<void> transfer_later() {
    is_torn_ = true;
    co_await troupe::sleep_for(50ms);
    is_torn_ = false;
  }
  void hold() { await_gate("mailbox_is_full"); }
  // Takes longer than the period, and returns the ticks so far.
  int work() {
    std::this_thread::sleep_for(5ms);
    return ticks_;
  }
  int torn_ticks() const { return torn_ticks_; }

 private:
  bool is_torn_ = false;
  int ticks_ = 0;
  int torn_ticks_ = 0;
  troupe::RepeatingTimer audit_ = troupe::every(1ms, [this] {
    ++ticks_;
    torn_ticks_ += is_torn_ ? 1 : 0;
  });
};

// Each tick doubles the value while ticks are left, so the result depends on the order of ticks and calls.
class Doubler {
 public:
  void add(int amount, int ticks) {
    value_ += amount;
    ticks_left_ = ticks;
  }
  std::pair<int, int> state() const { return {value_, ticks_left_}; }
  int pid() const { return ::getpid(); }
  void save(troupe::Writer& to) const { troupe::encode(to, state()); }
  void load(troupe::Reader& from) {
    troupe::decode(from, value_);
    troupe::decode(from, ticks_left_);
  }

 private:
  int value_ = 0;
  int ticks_left_ = 0;
  troupe::RepeatingTimer timer_ = troupe::every(5ms, [this] {
    if (ticks_left_ == 0) return;
    --ticks_left_;
    value_ *= 2;
  });
};

}  // namespace behavior

template <>
inline constexpr auto troupe::actor<behavior::Audited> =
    troupe::describe<behavior::Audited>("behavior.Audited")
        .methods<&behavior::Audited::transfer, &behavior::Audited::transfer_later, &behavior::Audited::hold,
                 &behavior::Audited::work, &behavior::Audited::torn_ticks>();
template <>
inline constexpr auto troupe::actor<behavior::Doubler> =
    troupe::describe<behavior::Doubler>("behavior.Doubler")
        .methods<&behavior::Doubler::add, &behavior::Doubler::state, &behavior::Doubler::pid>();

namespace behavior {
namespace {

const troupe::LibraryClasses<Audited, Doubler> kClasses;

void between_methods() {
  for (const auto& options : {troupe::ActorOptions(), troupe::ActorOptions().light()}) {
    auto actor = troupe::spawn<Audited>(options);
    actor.call<&Audited::transfer>().get();
    actor.call<&Audited::transfer_later>().get();
    eventually([&] { return actor.call<&Audited::work>().get() > 0; }, "the timer ticks");
    check(actor.call<&Audited::torn_ticks>().get() == 0, "no tick runs during a method");
  }
}

void not_starved() {
  auto actor = troupe::spawn<Audited>();
  auto held = actor.call<&Audited::hold>();
  std::vector<troupe::Future<int>> backlog;
  backlog.reserve(40);
  for (int i = 0; i < 40; ++i) backlog.push_back(actor.call<&Audited::work>());
  open_gate("mailbox_is_full");
  std::vector<int> ticks = troupe::when_all(std::move(backlog)).get();
  for (std::size_t i = 3; i < ticks.size(); ++i)
    check(ticks[i] > ticks[i - 3], "the timer ticks between queued calls, before call " + std::to_string(i));
}

void durable() {
  auto actor = troupe::spawn<Doubler>(troupe::ActorOptions().durable(troupe::Durable()));
  actor.call<&Doubler::add>(1, 3).get();
  eventually([&] { return actor.call<&Doubler::state>().get().second == 0; }, "the ticks run");
  actor.call<&Doubler::add>(5, 0).get();
  ::kill(actor.call<&Doubler::pid>().get(), SIGKILL);
  check(actor.call<&Doubler::state>().get() == std::pair(13, 0),
        "the observed effects of ticks survive a crash");
}

}  // namespace

Cases timer_cases() {
  return {{"timer_between_methods", between_methods},
          {"timer_not_starved", not_starved},
          {"timer_durable", durable}};
}

}  // namespace behavior
