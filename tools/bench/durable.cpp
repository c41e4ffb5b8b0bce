// Calls to durable actors: answered when their effect is on the disk, or in Redis.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <deque>
#include <thread>

#include "actors/support/checked.h"
#include "actors/support/directories/temporary.h"
#include "core/os/fd.h"
#include "core/os/process.h"
#include "gcs/store/redis_process.h"
#include "gcs/store/redis_store.h"
#include "tools/bench/actors.h"
#include "tools/bench/harness.h"

namespace troupe::bench {
namespace {

Handle<Saved> saved(const Durable& durable) {
  auto made = spawn<Saved>(ActorOptions().durable(durable));
  made.ready().get();
  return made;
}

Handle<Saved>& on_node() {
  static Handle<Saved> handle = saved(Durable().journal(JournalLocation::node()));
  return handle;
}

Handle<Saved>& in_store() {
  static Handle<Saved> handle = saved(Durable());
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

double async_rate_of(Handle<Saved>& to) {
  rate(to, 20'000, 1000);
  return rate(to, 200'000, 1000);
}

double async_rate() { return async_rate_of(in_store()); }

double idle_admit_rate() { return scheduling_cases().front().value(); }

double loaded_admit_rate() {
  std::jthread load([&to = in_store()](const std::stop_token& stop) {
    while (!stop.stop_requested()) rate(to, 10'000, 1000);
  });
  return idle_admit_rate();
}

// The time runs until the receiver has every transfer.
double transfer_rate(int calls) {
  static Handle<Account> sender = spawn<Account>(ActorOptions().durable(Durable()));
  Handle<Saved>& receiver = in_store();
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

// The store is a Redis like the embedded one of the cluster, on the same disk.
double store_sync_us() {
  constexpr int kWrites = 500;
  directories::TemporaryDirectory directory;
  auto redis = checked(
      gcs::RedisProcess::start({directory.path(), environment_value("TROUPE_REDIS_SERVER", "redis-server")}));
  asio::io_context io;
  gcs::RedisStore store(io, redis->address());
  double begin = 0;
  for (int i = 0; i <= kWrites; ++i) {
    if (i == 1) begin = seconds_now();  // The first write waits for the connection.
    std::optional<Result<void>> written;
    store.write({{gcs::StoreTable::journals, "1/" + std::to_string(i), std::string(100, 'x')}},
                [&](Result<void> result) { written = std::move(result); });
    while (!written) io.run_one();
    checked(*written);
  }
  return (seconds_now() - begin) / kWrites * 1e6;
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
  out.push_back({"durable_sync", "µs", "sequential durable call latency; floor: a synced write to the store",
                 [] { return sync_us(in_store(), 500); }, store_sync_us});
  out.push_back({"durable_sync_node", "µs", "sequential durable call latency, journal on the node",
                 [] { return sync_us(on_node(), 500); }, raw_sync_us});
  out.push_back({"durable_async", "1/s", "1,000 durable calls in flight; floor: with the journal on the node",
                 async_rate, [] { return async_rate_of(on_node()); }});
  out.push_back({"durable_scheduling", "1/s", "schedule_admit during durable_async; floor: without that load",
                 loaded_admit_rate, idle_admit_rate});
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
  return out;
}

}  // namespace troupe::bench
