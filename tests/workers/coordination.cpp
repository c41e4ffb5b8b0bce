// Fair waits, promises, concurrency groups, start hooks, broadcasts, queues and semaphores.
#include <troupe/distributed_queue.h>
#include <troupe/distributed_semaphore.h>

#include <algorithm>
#include <deque>
#include <numeric>

#include "program.h"

using namespace workers;
using troupe::DistributedQueue;
using troupe::DistributedSemaphore;
using troupe::ErrorKind;

class Channel {
 public:
  troupe::Future<int> pop() { return consumers_.emplace_back().future(); }
  troupe::Generator<int> count() {
    for (int i = 0; i < 500; ++i) co_yield i;
  }
  bool offer(int item) {
    bool is_taken = false;
    for (; !is_taken && !consumers_.empty(); consumers_.pop_front())
      is_taken = consumers_.front().try_set_value(item);
    return is_taken;
  }
  long waiting() const { return std::ranges::count_if(consumers_, &troupe::Promise<int>::is_awaited); }

 private:
  std::deque<troupe::Promise<int>> consumers_;
};
template <>
inline constexpr auto troupe::actor<Channel> =
    troupe::describe<Channel>("Channel")
        .methods<&Channel::pop, &Channel::count, &Channel::offer, &Channel::waiting>()
        .concurrency_group<8, &Channel::pop>()
        .concurrency_group<1, &Channel::count>();

class Model {
 public:
  troupe::Task<void> load() {
    co_await troupe::sleep_for(20ms);
    if (std::filesystem::exists("broken")) throw std::runtime_error("the model is broken");
    state_ = {static_cast<int>(troupe::context().incarnation())};
  }
  void add(int value) {
    if (value < 0) throw std::invalid_argument("the value is negative");
    state_.push_back(value);
  }
  void add_once(int value) {
    if (std::filesystem::exists("added")) throw std::runtime_error("it works only once");
    add(value);
  }
  troupe::Task<void> add_later(int milliseconds) {
    co_await troupe::sleep_for(std::chrono::milliseconds(milliseconds));
    add(milliseconds);
  }
  std::vector<int> state() const { return state_; }
  int pid() const { return getpid(); }

 private:
  std::vector<int> state_;
};
template <>
inline constexpr auto troupe::actor<Model> =
    troupe::describe<Model>("Model")
        .on_start<&Model::load>()
        .methods<&Model::add, &Model::add_later, &Model::add_once, &Model::state, &Model::pid>()
        .concurrent(4);

class Holder {
 public:
  int acquire(const DistributedSemaphore& semaphore) {
    permit_ = semaphore.acquire();
    return getpid();
  }

 private:
  DistributedSemaphore::Permit permit_;
};
template <>
inline constexpr auto troupe::actor<Holder> = troupe::describe<Holder>("Holder").methods<&Holder::acquire>();

namespace {

void fair_waits() {
  std::vector<std::vector<troupe::Future<int>>> lists(5);
  std::vector<std::vector<int>> turns;
  for (std::size_t n = 0; n < lists.size(); ++n) {
    for (std::size_t i = 0; i <= n; ++i) lists[n].push_back(troupe::make_ready(1));
    turns.emplace_back(n + 1);
  }
  for (int step = 0; step < 60; ++step) {
    for (std::size_t n = 0; n < lists.size(); ++n) {
      for (auto& future : lists[n]) future.wait_for(1min);
      std::size_t i = troupe::wait_any(lists[n]);
      turns[n][i] += lists[n][i].get();
      lists[n][i] = troupe::make_ready(1);
    }
  }
  for (const auto& list : turns)
    check(std::ranges::min(list) == std::ranges::max(list), "all get equal turns");
}

void promises() {
  troupe::Promise<int> early;
  check(early.try_set_value(1) && !early.try_set_value(2) && early.future().get() == 1,
        "only the first value counts");
  troupe::Promise<int> dropped;
  (void)dropped.future();
  check(!dropped.is_awaited() && !dropped.try_set_value(1), "a destroyed future takes no value");
  auto channel = troupe::spawn<Channel>();
  channel.ready().get();
  failure_of([&] { channel.with(troupe::CallOptions().timeout(100ms)).call<&Channel::pop>().get(); });
  eventually([&] { return channel.call<&Channel::waiting>().get() == 0; }, "the producer sees the timeout");
  check(!channel.call<&Channel::offer>(1).get(), "a caller that has timed out takes no value");
}

void concurrency_groups() {
  auto channel = troupe::spawn<Channel>();
  std::vector<troupe::Future<int>> consumers(20);
  for (auto& consumer : consumers) consumer = channel.call<&Channel::pop>();
  check(channel.call<&Channel::waiting>().get(1min) == 8, "the group has its limit, and others are served");
  auto paused = channel.call<&Channel::count>();
  int items = 0;
  for (int item : channel.call<&Channel::count>()) items += item >= 0 ? 1 : 0;
  check(items == 500, "a paused stream frees its slot");
  consumers[2].cancel();
  consumers[12].cancel();
  for (int i = 0; i < 15; ++i) {
    if (i == 2 || i == 12) continue;
    eventually([&] { return channel.call<&Channel::offer>(i).get(); }, "a consumer is waiting");
    check(consumers[i].get() == i, "the group keeps its order");
  }
  for (int i = 0; i < 8; ++i) consumers.push_back(channel.call<&Channel::pop>());
  channel.ready().get();
  channel.kill().get();
  check(failure_of([&] { consumers.back().get(); }).kind == ErrorKind::actor_died, "queued calls fail");
}

void start_hook() {
  auto model = troupe::spawn<Model>(troupe::ActorOptions().max_restarts(1));
  check(model.call<&Model::state>().get() == std::vector{1}, "the first call follows the hook");
  model.restart().get();
  check(model.call<&Model::state>().get() == std::vector{2}, "so does the first call after a restart");
  mark("broken");
  std::string text = failure_of([] { troupe::spawn<Model>().ready().get(); }).describe();
  check(text.find("the model is broken") != text.npos, "the hook's failure is the actor's: " + text);
}

std::vector<int> state_of_replacement(const troupe::ActorPool<Model>& pool) {
  int old = pool.call<&Model::pid>().get();
  kill(old, SIGKILL);
  auto patient = pool.with(troupe::CallOptions().retries(5));
  eventually([&] { return patient.call<&Model::pid>().get() != old; }, "the actor is replaced");
  return patient.call<&Model::state>().get();
}

void broadcasts() {
  troupe::ActorPool<Model> pool(troupe::ActorOptions(), 1);
  pool.call_all<&Model::add>(2).get();
  failure_of([&] { pool.call_all<&Model::add>(-1).get(); });
  pool.broadcast<&Model::add>(troupe::BroadcastReplay::none, 3).get();
  pool.call_all<&Model::add>(4).get();
  pool.resize(2);
  auto states = pool.call_all<&Model::state>().get();
  check(states.back() == std::vector{1, 2, 4}, "a new actor repeats the successful broadcasts");
  pool.broadcast<&Model::add>(troupe::BroadcastReplay::latest, 5).get();
  pool.resize(3);
  check(pool.call_all<&Model::state>().get().back() == std::vector{1, 5}, "the latest replaces the others");
  pool.call_all<&Model::add_later>(50).get();
  pool.call_all<&Model::add_later>(0).get();
  pool.resize(4);
  pool.call_all<&Model::add>(6).get();
  for (const auto& state : pool.call_all<&Model::state>().get())
    check(std::ranges::equal(std::span(state).last(3), std::array{50, 0, 6}), "coroutines keep their order");
}

void replacements() {
  for (int restarts : {0, -1}) {
    troupe::ActorPool<Model> pool(troupe::ActorOptions().max_restarts(restarts), 1);
    pool.call_all<&Model::add>(7).get();
    check(state_of_replacement(pool) == std::vector{1, 7}, "a replacement repeats the broadcast");
  }
  troupe::ActorPool<Model> pool(troupe::ActorOptions(), 1);
  for (int i = 1; i <= 1030; ++i) pool.call_all<&Model::add>(i).get();
  check(state_of_replacement(pool).back() == 1030, "the last broadcast is always kept");
  pool.call_all<&Model::add_once>(1).get();
  mark("added");
  std::string text = failure_of([&] { state_of_replacement(pool); }).describe();
  check(text.find("add_once") != text.npos,
        "an actor that cannot repeat a broadcast serves nothing: " + text);
}

long consume(const DistributedQueue<int>& queue) {
  long sum = 0;
  for (;;) {
    std::optional<int> item = queue.try_pop(100us);
    if (item == 0) return sum;
    sum += item.value_or(0);
  }
}

void queue_basics() {
  auto queue = DistributedQueue<int>::create(3, troupe::ActorOptions().name("numbers"));
  check(!queue.try_pop() && !queue.try_pop(5ms), "an empty queue times out");
  queue.push_batch({1, 2});
  check(!queue.try_push_batch({3, 4}, 5ms) && queue.try_push(3) && !queue.try_push(4), "the capacity holds");
  auto blocked = queue.push_async(4);
  check(DistributedQueue<int>::find("numbers").pop() == 1, "the name finds the queue");
  blocked.get();
  check(queue.size() == 3 && queue.pop_batch(10) == std::vector{2, 3, 4}, "the items keep their order");
  for (const auto& misuse : std::vector<std::function<void()>>{
           [&] { queue.push_batch({1, 2, 3, 4}); }, [&] { queue.pop_batch(0); },
           [] { DistributedQueue<std::string>::find("numbers"); },
           [] { DistributedQueue<int>::create(1, troupe::ActorOptions().max_restarts(1)); }})
    check(failure_of(misuse).kind == ErrorKind::invalid_argument, "a misuse is refused");
  auto objects = DistributedQueue<troupe::ObjectRef<std::string>>::create();
  objects.push(troupe::put(std::string("kept")));
  check(*objects.pop().get() == "kept", "the queue keeps an object alive");
  auto waiting = queue.pop_async();
  queue.kill().get();
  check(failure_of([&] { waiting.get(); }).kind == ErrorKind::actor_died, "a wait ends with the queue");
}

void queue_loses_nothing() {
  auto queue = DistributedQueue<int>::create(4);
  for (int i = 1; i <= 200; ++i) {
    auto impatient = queue.pop_async();
    auto pushed = queue.push_async(i);
    if (i % 2 == 0) impatient.cancel();
    int item = 0;
    try {
      item = impatient.get();
    } catch (const troupe::Cancelled&) {
      item = queue.try_pop(1min).value_or(0);
    }
    check(item == i, "a cancellation loses no item");
  }
  (void)queue.pop_async();
  queue.push(7);
  check(queue.try_pop(1min) == 7, "a destroyed future loses no item");
  auto first = troupe::submit<&consume>(troupe::FunctionOptions().cpus(0), queue);
  auto second = troupe::submit<&consume>(troupe::FunctionOptions().cpus(0), queue);
  for (int i = 1; i <= 500; ++i) {
    queue.push(i);
    usleep(i % 200);
  }
  queue.push_batch({0, 0});
  check(first.get() + second.get() == 500 * 501 / 2, "timeouts lose no item");
}

void semaphore_basics() {
  auto semaphore = DistributedSemaphore::create(3, troupe::ActorOptions().name("slots"));
  auto two = DistributedSemaphore::find("slots").acquire(2);
  check(two.is_held() && semaphore.available() == 1 && !semaphore.try_acquire(5ms, 2), "permits are counted");
  auto large = semaphore.acquire_async(3);
  check(!semaphore.try_acquire(), "a small request does not overtake a large one");
  auto small = semaphore.acquire_async();
  large.cancel();
  small.get().release();
  (void)semaphore.acquire_async();
  two.release();
  check(!two.is_held() && semaphore.try_acquire(1min, 3), "abandoned requests hold no permits");
  check(semaphore.available() == 3, "a release precedes the thread's next operation");
  check(failure_of([&] { (void)semaphore.acquire(4); }).kind == ErrorKind::invalid_argument,
        "4 are too many");
  auto permit = semaphore.acquire();
  semaphore.kill().get();
  eventually([&] { return !permit.is_held(); }, "the permit ends with the semaphore");
}

void dead_holder() {
  auto semaphore = DistributedSemaphore::create(1);
  troupe::on_failure([](const troupe::ActorFailure&) {});
  int holder = troupe::spawn<Holder>().call<&Holder::acquire>(semaphore).get();
  check(!semaphore.try_acquire(), "the actor holds the permit");
  kill(holder, SIGKILL);
  check(semaphore.try_acquire(1min).has_value(), "the permit returns");
}

}  // namespace

int main(int argc, char** argv) {
  return run_case(argc, argv, troupe::classes<Channel, Model, Holder>,
                  {{"fair_waits", fair_waits},
                   {"promises", promises},
                   {"concurrency_groups", concurrency_groups},
                   {"start_hook", start_hook},
                   {"broadcasts", broadcasts},
                   {"replacements", replacements},
                   {"queue_basics", queue_basics},
                   {"queue_loses_nothing", queue_loses_nothing},
                   {"semaphore_basics", semaphore_basics},
                   {"dead_holder", dead_holder}});
}
