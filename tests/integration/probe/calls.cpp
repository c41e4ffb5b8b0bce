#include "calls.h"

#include <sched.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <numeric>
#include <thread>

#include "check.h"
#include "runtime/lane/lane.h"
#include "runtime/process/process.h"

namespace probe {

using namespace std::chrono_literals;
using troupe::ActorOptions;
using troupe::submit;

int Shop::sum(const std::vector<int>& numbers) const {
  return std::accumulate(numbers.begin(), numbers.end(), 0);
}
std::string Shop::label(const std::string& before, const Entry& entry) const {
  return before + entry.name + std::to_string(entry.count);
}
int Shop::sell(int what) const {
  if (what == 0) throw OutOfStock("no chairs");
  if (what == 1) {
    BadCard bad;
    bad.digits = 15;
    throw bad;
  }
  if (what == 2) throw std::logic_error("not listed");
  return what;
}
std::vector<int> Shop::cpus() const {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  ::sched_getaffinity(0, sizeof allowed, &allowed);
  std::vector<int> out;
  for (int i = 0; i < CPU_SETSIZE; ++i) {
    if (CPU_ISSET(i, &allowed)) out.push_back(i);
  }
  return out;
}

namespace {

int slow_double(int n) {
  std::this_thread::sleep_for(2ms);
  return 2 * n;
}
int fail(int) { throw std::runtime_error("it cannot be had"); }
troupe::ObjectRef<std::vector<int>> numbers(int n) {
  std::vector<int> all(static_cast<std::size_t>(n));
  std::iota(all.begin(), all.end(), 1);
  return troupe::put(all);
}
long total(const troupe::ObjectRef<std::vector<int>>& of) {
  auto all = of.get();
  return std::accumulate(all->begin(), all->end(), 0L);
}
// Waits for an actor that needs this function's CPU.
double helped(double side) {
  return troupe::spawn<Square>(ActorOptions().cpus(1), side).call<&Square::area>().get();
}

void arguments() {
  auto shop = troupe::spawn<Shop>(ActorOptions());
  check(shop.call<&Shop::sum>({1, 2, 3}).get() == 6, "a list in braces");
  check(shop.call<&Shop::sum>({}).get() == 0, "an empty one");
  check(shop.call<&Shop::label>("a ", {"chair", 4}).get() == "a chair4", "a struct in braces");
  check(shop.call<&Shop::stock>({{"chair", 1}, {"lamp", 2}}).get().size() == 2, "a map in braces");

  check(submit<&slow_double>(submit<&slow_double>(3)).get() == 12, "a future as an argument of a function");
  auto shared = submit<&slow_double>(4).share();
  std::vector<troupe::Future<int>> users;
  users.reserve(5);
  for (int i = 0; i < 5; ++i) users.push_back(shop.call<&Shop::sell>(shared));
  for (auto& user : users) check(user.get() == 8, "a shared one, of several calls");
  check(submit<&total>(submit<&numbers>(100)).get() == 5050, "a reference that is not there yet");
  auto broken = failure_of([&] { (void)shop.call<&Shop::sell>(submit<&fail>(1)).get(); });
  check(broken.message.find("cannot be had") != broken.message.npos,
        "whose future fails: " + broken.describe());

  std::vector<troupe::Future<int>> some;
  some.push_back(submit<&fail>(1));
  some.push_back(submit<&slow_double>(5));
  auto first = troupe::first_success(std::move(some)).get();
  check(first.index == 1 && first.value == 10, "the first success");
  std::vector<troupe::Future<int>> none;
  none.push_back(submit<&fail>(1));
  none.push_back(submit<&fail>(2));
  failure_of([&] { (void)troupe::first_success(std::move(none)).get(); });

  auto patient = troupe::spawn<Shop>(ActorOptions()).with(troupe::CallOptions().timeout(60s));
  check(patient.call<&Shop::sell>(5).get() == 5, "options that are kept");
}

void bases() {
  auto square = troupe::spawn<Square>(ActorOptions(), 3.0),
       light = troupe::spawn<Square>(ActorOptions().light(), 4.0);
  std::vector<troupe::Handle<Shape>> shapes{square, light};
  check(shapes[0].call<&Shape::area>().get() == 9 && shapes[1].call<&Shape::area>().get() == 16,
        "by the base's handle");
  check(shapes[0].call<&Shape::name>().get() == "square", "as the derived class has it");
  square.call<&Square::grow>(1.0).get();
  for (const auto& options : {ActorOptions(), ActorOptions().light()}) {
    auto shop = troupe::spawn<Shop>(options);
    check(shop.call<&Shop::area_of>(square).get() == 16 && shop.call<&Shop::area_of>(light).get() == 16,
          "as an argument");
  }
  shapes[1].ready().get();
  auto wrong = failure_of([&] {
    (void)troupe::Handle<Square>(troupe::spawn<Shop>(ActorOptions()).id()).call<&Square::area>().get();
  });
  check(wrong.kind == troupe::ErrorKind::mismatch, "a handle of another class: " + wrong.describe());
}

void exceptions() {
  auto shop = troupe::spawn<Shop>(ActorOptions());
  try {
    (void)shop.call<&Shop::sell>(0).get();
    check(false, "it throws");
  } catch (const OutOfStock& e) {
    check(e.what() == std::string("no chairs"), "what it says");
  }
  try {
    (void)shop.call<&Shop::sell>(1).get();
    check(false, "it throws");
  } catch (const BadCard& e) {
    check(e.digits == 15, "what it holds");
  }
  try {
    (void)shop.call<&Shop::sell>(2).get();
    check(false, "it throws");
  } catch (const troupe::ActorError& e) {
    check(e.error().type == "std::logic_error", "one that is not listed");
  }
}

// The actor terminates when its last handle is dropped, in any process.
void counted() {
  auto shop = troupe::spawn<Shop>(ActorOptions());
  auto square = troupe::spawn<Square>(ActorOptions().ends_with_handles(), 2.0);
  auto over = square.ended();
  shop.call<&Shop::keep>(square).get();
  {
    troupe::Handle<Square> gone = std::move(square);
    square = {};
  }
  check(shop.call<&Shop::kept_area>().get() == 4 && !over.ready(), "the shop has a handle");
  shop.call<&Shop::drop>().get();
  check(over.wait_for(60s), "the last handle is gone");
  auto last = troupe::spawn<Square>(ActorOptions().ends_with_handles(), 3.0).call<&Square::area>();
  check(last.get() == 9, "what was called before is served");
  // The actors of finished functions release their CPUs.
  for (int i = 0; i < 8; ++i) check(submit<&helped>(1.0 * i).get() == i * i, "an actor of a function");
}

// An actor that restarts twice while another holds its CPUs is constructed once, and blocks no other actor.
void restarted_in_line() {
  auto all = ActorOptions().cpus(troupe::nodes().at(0).total.amount("cpu")).max_restarts(5);
  auto first = troupe::spawn<Shop>(all);
  first.ready().get();
  auto second = troupe::spawn<Shop>(all);
  first.restart().get();
  first.restart().get();
  check(second.call<&Shop::sell>(5).get() == 5, "the next in line");
  second.kill().get();
  check(first.call<&Shop::sell>(6).get() == 6, "the first has its place again");
  check(troupe::spawn<Shop>(ActorOptions()).call<&Shop::sell>(7).get() == 7, "and nobody waits behind it");
  auto nowhere = failure_of([] { troupe::spawn<Shop>(ActorOptions().node("n99")).ready().get(); });
  check(nowhere.cause && nowhere.cause->kind == troupe::ErrorKind::infeasible &&
            nowhere.describe().find("the actor requires node n99") != std::string::npos,
        "there is one node: " + nowhere.describe());
}

// The first call ends when the program disconnects. Its continuation makes the first call to another actor.
void calls_while_exiting() {
  static std::atomic<bool> has_ended = false;
  std::atexit([] {
    if (has_ended) return;
    std::fputs("a call that was made during the exit never ended\n", stderr);
    std::_Exit(1);
  });
  auto watched = troupe::spawn<Shop>(ActorOptions().detached().name("watched"));
  watched.ready().get();
  auto unused = troupe::spawn<Shop>(ActorOptions());
  auto first = watched.ended().release();
  if (!first) return;
  troupe::detail::when_done(first, [unused](const auto&) {
    if (auto second = unused.call<&Shop::sell>(1).release())
      troupe::detail::when_done(second, [](const auto&) { has_ended = true; });
  });
}

// With in_process(), the lanes stop one after another, and the lane of the main thread's calls is the last.
void calls_to_stopped_lanes() {
  static std::weak_ptr<int> held_by_continuation;
  static std::atomic<bool> was_pending = false;
  std::atexit([] {
    if (was_pending && held_by_continuation.expired()) return;
    std::fputs(was_pending ? "a call to a stopped lane never ended\n" : "no call reached a stopped lane\n",
               stderr);
    std::_Exit(1);
  });
  auto shop = troupe::spawn<Shop>(ActorOptions());
  shop.call<&Shop::cpus>().get();
  troupe::Lane& lane = troupe::detail::calling_lane();
  troupe::Lane* before = troupe::Process::get().lane_at(static_cast<std::uint16_t>(lane.index() - 1));
  auto held = std::make_shared<int>();
  held_by_continuation = held;
  auto started = std::make_shared<std::promise<void>>();
  lane.post_function([before, shop, held, started] {
    started->set_value();
    while (!before->stopping()) std::this_thread::sleep_for(1ms);
    // Unlike a handle, this does not first read the update that the actor has terminated.
    using namespace troupe::detail;
    auto call = troupe::Ref<FutureState<void>>::adopt(new CallFutureState<void>(calling_lane()));
    troupe::CallRequest request;
    request.method = troupe::kPing;
    submit_encoded(std::make_shared<ActorRef>(shop.id()), request, {}, nullptr, call.get());
    was_pending = !call->done();
    when_done(call, [held](const auto&) {});
  });
  started->get_future().wait();
}

void pinned() {
  auto one = troupe::spawn<Shop>(ActorOptions().cpus(1).pinned()).call<&Shop::cpus>().get();
  check(one.size() == 1, "a pinned actor runs on " + std::to_string(one.size()) + " CPUs");
}

}  // namespace

std::map<std::string, std::function<void()>> call_cases() {
  return {{"arguments", arguments},
          {"bases", bases},
          {"exceptions", exceptions},
          {"counted", counted},
          {"calls_while_exiting", calls_while_exiting},
          {"calls_to_stopped_lanes", calls_to_stopped_lanes},
          {"pinned", pinned},
          {"restarted_in_line", restarted_in_line},
          {"functions_wait_for_actors",
           [] { check(submit<&helped>(3.0).get() == 9, "a function that waits for an actor"); }}};
}

}  // namespace probe
