#include <troupe/distributed_queue.h>
#include <troupe/distributed_semaphore.h>
#include <troupe/troupe.h>

#include <deque>

using namespace std::chrono_literals;

int add_up(const troupe::DistributedQueue<int>& numbers) {
  int sum = 0;
  for (int number = numbers.pop(); number != 0; number = numbers.pop()) sum += number;
  return sum;
}

int query(const troupe::DistributedSemaphore& connections, int key) {
  auto permit = connections.acquire();  // released at the end of the scope
  return key * 2;
}

class Inbox {
 public:
  troupe::Future<int> take() {
    auto item = consumers_.emplace_back().future();
    match();
    return item;
  }
  void give(int item) {
    items_.push_back(item);
    match();
  }

 private:
  void match() {
    for (; !items_.empty() && !consumers_.empty(); consumers_.pop_front()) {
      if (consumers_.front().try_set_value(items_.front())) items_.pop_front();
    }
  }

  std::deque<int> items_;
  std::deque<troupe::Promise<int>> consumers_;
};

template <>
inline constexpr auto troupe::actor<Inbox> = troupe::describe<Inbox>("Inbox")
                                                 .methods<&Inbox::take, &Inbox::give>()
                                                 .concurrency_group<8, &Inbox::take>();

class Policy {
 public:
  troupe::Task<void> connect() { co_await troupe::sleep_for(1ms); }
  void set_weights(int weights) { weights_ = weights; }
  int act() const { return weights_; }

 private:
  int weights_ = 0;
};

template <>
inline constexpr auto troupe::actor<Policy> = troupe::describe<Policy>("Policy")
                                                  .methods<&Policy::set_weights, &Policy::act>()
                                                  .on_start<&Policy::connect>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Inbox, Policy>);

  auto numbers = troupe::DistributedQueue<int>::create(100);  // holds up to 100 items
  troupe::Future<int> sum = troupe::submit<&add_up>(numbers);
  numbers.push_batch({1, 2, 3});
  numbers.push(0);

  auto connections = troupe::DistributedSemaphore::create(4);
  troupe::Future<int> row = troupe::submit<&query>(connections, 21);

  auto inbox = troupe::spawn<Inbox>();
  auto taken = inbox.call<&Inbox::take>();
  inbox.tell<&Inbox::give>(5);

  troupe::ActorPool<Policy> pool(troupe::ActorOptions(), 2);
  int weights = 7;
  pool.broadcast<&Policy::set_weights>(troupe::BroadcastReplay::latest, weights).get();

  return sum.get() == 6 && row.get() == 42 && taken.get() == 5 && pool.call<&Policy::act>().get() == 7 ? 0
                                                                                                       : 1;
}
