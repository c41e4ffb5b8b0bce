// Calls to durable actors: answered when their effect is on the disk, or in Redis.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <deque>

#include "core/os/fd.h"
#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

Handle<Saved> saved(JournalLocation place) {
  auto made = spawn<Saved>(ActorOptions().durable(Durable().journal(std::move(place))));
  made.ready().get();
  return made;
}

Handle<Saved>& on_node() {
  static Handle<Saved> handle = saved(JournalLocation::node());
  return handle;
}

Handle<Saved>& in_store() {
  static Handle<Saved> handle = saved(JournalLocation::store());
  return handle;
}

template <class Call>
void make_calls(int calls, int outstanding, Call call) {
  std::deque<Future<int>> waiting;
  for (int i = 0; i < calls; ++i) {
    if (static_cast<int>(waiting.size()) == outstanding) {
      waiting.front().get();
      waiting.pop_front();
    }
    waiting.push_back(call());
  }
  for (auto& future : waiting) future.get();
}

double rate(Handle<Saved>& to, int calls, int outstanding) {
  double begin = seconds_now();
  make_calls(calls, outstanding, [&] { return to.call<&Saved::add>(1); });
  return calls / (seconds_now() - begin);
}

double async_rate() {
  rate(on_node(), 20'000, 1000);
  return rate(on_node(), 300'000, 1000);
}

// The time runs until the receiver has every transfer.
double transfer_rate(int calls) {
  static Handle<Account> sender = spawn<Account>(ActorOptions().durable(Durable()));
  Handle<Saved>& receiver = on_node();
  int expected = receiver.call<&Saved::total>().get() + calls;
  double begin = seconds_now();
  make_calls(calls, 1000, [&] { return sender.call<&Account::transfer>(receiver, 1); });
  while (receiver.call<&Saved::total>().get() < expected) {
  }
  return calls / (seconds_now() - begin);
}

double keys_rate() {
  constexpr int kKeys = 10'000;
  constexpr int kCalls = 300'000;
  std::string name = "active keys " + std::to_string(::getpid());
  auto service = spawn<Saved>(ActorOptions().name(name).durable(Durable().by_key(4)));
  std::vector<Handle<Saved>> keys;
  keys.reserve(kKeys);
  for (int i = 0; i < kKeys; ++i) keys.push_back(find<Saved>(name, std::to_string(i)));
  int next = 0;
  auto call = [&] { return keys[next++ % kKeys].call<&Saved::add>(1); };
  make_calls(2 * kKeys, 1000, call);
  double begin = seconds_now();
  make_calls(kCalls, 1000, call);
  double seconds = seconds_now() - begin;
  service.kill().get();
  return kCalls / seconds;
}

// Each call finds a key that is not in memory: the first half creates keys, and the second half loads them.
double activation_rate() {
  constexpr int kKeys = 100'000;
  std::string name = "idle keys " + std::to_string(::getpid());
  auto service = spawn<Saved>(ActorOptions().name(name).durable(Durable().by_key()));
  double seconds = 0;
  for (int half = 0; half < 2; ++half) {
    if (half == 1) service.restart().get();
    int next = 0;
    auto call = [&] { return find<Saved>(name, std::to_string(next++)).call<&Saved::add>(1); };
    make_calls(100, 100, call);
    double begin = seconds_now();
    make_calls(kKeys, 1000, call);
    seconds += seconds_now() - begin;
  }
  service.kill().get();
  return 2 * kKeys / seconds;
}

double sync_us(Handle<Saved>& to, int calls) {
  double begin = seconds_now();
  for (int i = 0; i < calls; ++i) to.call<&Saved::add>(1).get();
  return (seconds_now() - begin) / calls * 1e6;
}

// 100 bytes appended to a file and synced.
double raw_sync_us() {
  const char* folder = std::getenv("TMPDIR");
  std::string path = std::string(folder != nullptr ? folder : "/tmp") + "/troupe-bench-XXXXXX";
  UniqueFd fd(::mkstemp(path.data()));
  ::unlink(path.c_str());
  char bytes[100] = {};
  constexpr int kSyncs = 200;
  double begin = seconds_now();
  for (int i = 0; i < kSyncs; ++i) {
    if (::write(fd.get(), bytes, sizeof bytes) != sizeof bytes || ::fdatasync(fd.get()) != 0) std::exit(1);
  }
  return (seconds_now() - begin) / kSyncs * 1e6;
}

}  // namespace

int Account::transfer(const Handle<Saved>& to, int amount) {
  to.tell<&Saved::add>(amount);
  return balance_ -= amount;
}

std::vector<Case> durable_cases() {
  std::vector<Case> out;
  out.push_back({"raw_sync", "µs", "append and sync 100 bytes", raw_sync_us, {}, nullptr, false});
  out.push_back({"durable_sync", "µs", "sequential durable call latency, journal on the node",
                 [] { return sync_us(on_node(), 500); }, raw_sync_us});
  out.push_back(
      {"durable_async", "1/s", "1,000 durable calls in flight, journal on the node", async_rate, {}});
  out.push_back({"durable_transfer", "1/s", "1,000 transfers between two durable actors in flight",
                 [] {
                   transfer_rate(20'000);
                   return transfer_rate(150'000);
                 },
                 async_rate});
  out.push_back(
      {"durable_keys", "1/s", "1,000 calls in flight to 10,000 keys in 4 partitions", keys_rate, async_rate});
  out.push_back({"durable_activations",
                 "1/s",
                 "calls that create or load their key, 1,000 in flight",
                 activation_rate,
                 {}});
  out.push_back({"durable_upgrade", "ms", "longest call during an upgrade with 100 MB of state",
                 durable_upgrade_ms, save_and_load_ms});
  out.push_back({"durable_async_store",
                 "1/s",
                 "1,000 durable calls in flight, journal in Redis",
                 [] {
                   rate(in_store(), 5'000, 1000);
                   return rate(in_store(), 100'000, 1000);
                 },
                 {}});
  return out;
}

}  // namespace troupe::bench
