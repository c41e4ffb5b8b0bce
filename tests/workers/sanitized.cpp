// A program that is built with a sanitizer and linked with the uninstrumented library.
#include <troupe/distributed_queue.h>

#include <numeric>
#include <thread>

#include "program.h"

using namespace workers;

int shared_counter = 0;

class Store {
 public:
  std::string append(const std::string& text) { return text_ += text; }
  std::vector<int> echo(std::vector<int> values) { return values; }
  troupe::Task<std::string> forward(troupe::Handle<Store> to, std::string text) {
    auto reply = to.call<&Store::append>(text);
    co_return co_await std::move(reply);
  }
  std::string block_on(const troupe::Handle<Store>& to) { return to.call<&Store::append>(text_).get(); }
  troupe::Future<std::string> from_thread() {
    troupe::Promise<std::string> promise;
    thread_ = std::jthread([this, promise]() mutable { promise.set_value(text_ += "from a thread"); });
    return promise.future();
  }
  troupe::Generator<std::string> lines() {
    for (int i = 0; i < 200; ++i) co_yield std::string(40, 'x');
  }
  void race() {
    mark("racer" + troupe::to_string(troupe::context().id()));
    for (int i = 0; i < 100; ++i) {
      ++shared_counter;
      usleep(1000);
    }
  }
  void race_with_thread() {
    std::jthread other([this] { race_on_member(); });
    race_on_member();
  }
  // NOLINTBEGIN: these faults are deliberate.
  int use_after_free() {
    int* volatile value = new int(1);
    delete value;
    return *value;
  }
  void leak() {
    for (int i = 0; i < 100; ++i) (new int[25])[0] = i;
  }
  // NOLINTEND

 private:
  void race_on_member() { ++count_; }

  std::string text_;
  int count_ = 0;
  std::jthread thread_;
};
template <>
inline constexpr auto troupe::actor<Store> =
    troupe::describe<Store>("Store")
        .methods<&Store::append, &Store::echo, &Store::forward, &Store::block_on, &Store::from_thread,
                 &Store::lines, &Store::race, &Store::race_with_thread, &Store::use_after_free,
                 &Store::leak>();

int sum(const troupe::ObjectRef<std::vector<int>>& ref) {
  auto values = ref.get();
  return std::accumulate(values.begin(), values.end(), 0);
}

void use_api(const troupe::Handle<Store>& common, const troupe::DistributedQueue<std::string>& queue,
             bool is_light) {
  auto own = troupe::spawn<Store>(is_light ? troupe::ActorOptions().light() : troupe::ActorOptions());
  own.call<&Store::from_thread>().get();
  for (int i = 0; i < 20; ++i) {
    std::string seen(50, 'a');
    own.call<&Store::forward>(common, "x").then([&](const std::string& text) { seen += text; }).get();
    check(seen.size() > 50, "the continuation has run");
    std::vector<troupe::Future<std::vector<int>>> calls;
    calls.push_back(own.call<&Store::echo>(std::vector(100, i)));
    calls.push_back(common.call<&Store::echo>(std::vector(100'000, i)));
    check(calls[troupe::wait_any(calls)].get().back() == i, "the reply is right");
    check(troupe::submit<&sum>(troupe::put(std::vector(1000, 1))).get() == 1000,
          "the task has read the object");
    queue.push(seen);
    check(!queue.pop().empty(), "the item is whole");
  }
  own.call<&Store::block_on>(common).get();
  for (const std::string& line : own.call<&Store::lines>()) check(line.size() == 40, "the line is whole");
  own.kill().get();
}

int main(int argc, char** argv) {
  Cases cases;
  cases["clean"] = [] {
    auto common = troupe::spawn<Store>(troupe::ActorOptions().light());
    auto queue = troupe::DistributedQueue<std::string>::create();
    std::jthread first(use_api, common, queue, true);
    std::jthread second(use_api, common, queue, false);
    use_api(common, queue, true);
  };
  cases["race_between_actors"] = [] {
    auto first = troupe::spawn<Store>();
    auto second = troupe::spawn<Store>();
    first.ready().get();
    second.ready().get();
    auto racing = first.call<&Store::race>();
    second.call<&Store::race>().get();
    racing.get();
  };
  cases["race_with_thread"] = [] { troupe::spawn<Store>().call<&Store::race_with_thread>().get(); };
  cases["use_after_free"] = [] {
    auto error = failure_of([] { troupe::spawn<Store>().call<&Store::use_after_free>().get(); });
    std::ofstream("error") << error.message;
  };
  cases["leak"] = [] { troupe::spawn<Store>().call<&Store::leak>().get(); };
  return run_case(argc, argv, troupe::classes<Store>, cases);
}
