// The driver that tools/chaos keeps running: `chaos_load FOLDER NODES` calls actors without a pause. Lines of
// input: `quiet` ends the calls and prints the ledger, `probe` makes an actor on each node and calls it,
// `burst` runs the burst, `end` ends. Each is answered with a line of JSON; a tick comes every half second.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <iostream>
#include <mutex>
#include <sstream>

#include "burst.h"
#include "caller.h"
#include "python_actors.h"

namespace chaos {
namespace {

using namespace std::chrono_literals;
using troupe::ActorOptions;
using troupe::CallOptions;
using troupe::Durable;
using troupe::JournalLocation;

constexpr int kDeadlineMs = 3000;

std::string prefix_for(const std::string& folder) {
  static std::atomic<int> next{0};
  return folder + "/" + std::to_string(::getpid()) + "-" + std::to_string(next++);
}

void say(const std::string& line) {
  static std::mutex mutex;
  std::lock_guard lock(mutex);
  std::printf("%s\n", line.c_str());
  std::fflush(stdout);
}

// Of calls of the driver to one actor that is made again for ever.
Caller::Aim steady(const std::string& folder, std::uint32_t id, ActorOptions options, CallOptions call) {
  return [=](std::string& prefix) -> Caller::Make {
    prefix = prefix_for(folder);
    auto actor = troupe::spawn<Counter>(options, prefix);
    return [=](std::uint64_t number) { return actor.with(call).call<&Counter::run>(id, 0u, number); };
  };
}

Caller::Aim relayed(const std::string& folder, std::uint32_t id, ActorOptions relay, ActorOptions options) {
  return [=](std::string& prefix) -> Caller::Make {
    prefix = prefix_for(folder);
    auto actor = troupe::spawn<Counter>(options, prefix);
    auto through = troupe::spawn<Relay>(relay);
    auto call = CallOptions().timeout(kDeadlineMs * 1ms);
    return [=](std::uint64_t number) {
      return through.with(call).call<&Relay::forward>(actor, id, number, kDeadlineMs);
    };
  };
}

// Actors without restarts, one after the other; calls without a deadline.
Caller::Aim churning(const std::string& folder, std::uint32_t id, ActorOptions options) {
  auto last = std::make_shared<troupe::Handle<Counter>>();
  return [=](std::string& prefix) -> Caller::Make {
    if (*last) (void)last->kill();
    prefix = prefix_for(folder);
    auto actor = *last = troupe::spawn<Counter>(options, prefix);
    return [=](std::uint64_t number) { return actor.call<&Counter::run>(id, 0u, number); };
  };
}

// Its actor keeps what it has run, whatever dies; the journal's place says what may.
class Kept {
 public:
  Kept(const std::string& folder, std::uint32_t id, JournalLocation place) : folder_(folder), id_(id) {
    auto options =
        ActorOptions().cpus(0.1).durable(Durable().journal(std::move(place)).snapshot_every(2'000));
    keeper_ = troupe::spawn<Keeper>(options);
  }
  Caller::Make aim(std::string& prefix) const {
    prefix = prefix_for(folder_);
    return [keeper = keeper_.with(CallOptions().timeout(kDeadlineMs * 1ms)), id = id_](std::uint64_t number) {
      return keeper.call<&Keeper::run>(id, number);
    };
  }
  // A journal that is not back yet after the last fault refuses calls.
  void write(const std::string& prefix) const {
    for (auto end = std::chrono::steady_clock::now() + 60s;; std::this_thread::sleep_for(20ms)) {
      try {
        return keeper_.with(CallOptions().timeout(60s)).call<&Keeper::write>(prefix).get();
      } catch (const troupe::Failure& failure) {
        bool away = failure.error().kind == troupe::ErrorKind::unavailable;
        if (!away || std::chrono::steady_clock::now() > end) throw;
      }
    }
  }

 private:
  std::string folder_;
  std::uint32_t id_;
  troupe::Handle<Keeper> keeper_;
};

class Load {
 public:
  Load(std::string folder, std::vector<std::string> nodes)
      : folder_(std::move(folder)), nodes_(std::move(nodes)) {
    auto lasting = ActorOptions().max_restarts(-1);
    auto once = CallOptions().timeout(kDeadlineMs * 1ms);
    auto repeated = CallOptions().timeout(kDeadlineMs * 1ms).retries(5);
    if (const char* command = std::getenv("CHAOS_PYTHON_ACTORS")) add_python_callers(command, once, repeated);
    for (auto& node : nodes_) {
      auto here = ActorOptions(lasting).node(node);
      add({}, [&](std::uint32_t id) { return steady(folder_, id, ActorOptions(here).cpus(0.5), once); });
    }
    for (int i = 0; i < 3; ++i) {
      CallerOptions options;
      options.retries = i < 2;
      auto own = ActorOptions(lasting).cpus(0.5).gpus(0.25);
      add(options, [&](std::uint32_t id) { return steady(folder_, id, own, i < 2 ? repeated : once); });
      auto light = ActorOptions(lasting).light().resource("token", 0.1);
      add(options, [&](std::uint32_t id) { return steady(folder_, id, light, i < 2 ? repeated : once); });
      auto relay = i == 0 ? ActorOptions(lasting).light() : ActorOptions(lasting).cpus(0.1);
      auto target = i == 1 ? ActorOptions(lasting).light() : ActorOptions(lasting).cpus(0.1);
      add({}, [&](std::uint32_t id) { return relayed(folder_, id, relay, target); });
    }
    std::string shared = std::filesystem::path(folder_).parent_path() / "journals";
    for (auto place : {JournalLocation::node(), JournalLocation::shared(shared), JournalLocation::store()}) {
      auto id = static_cast<std::uint32_t>(callers_.size()) + 1;
      auto kept = std::make_shared<Kept>(folder_, id, place);
      CallerOptions options;
      options.id = id;
      callers_.push_back(std::make_unique<Caller>(
          options, [kept](std::string& prefix) { return kept->aim(prefix); },
          [kept](const std::string& prefix) { kept->write(prefix); }));
    }
    CallerOptions churn;
    churn.deadline_ms = 0, churn.calls_per_target = 100;
    add(churn, [&](std::uint32_t id) { return churning(folder_, id, ActorOptions().cpus(0.3)); });
    add(churn, [&](std::uint32_t id) {
      return churning(folder_, id, ActorOptions().light().resource("token", 0.2));
    });
  }

  std::string quiet() {
    std::int64_t begin = now_ms(), ended = 0;
    for (auto& caller : callers_) caller->quiet();
    while (ended == 0) {
      bool all = true;
      for (auto& caller : callers_) all &= caller->idle();
      if (all) ended = now_ms();
      std::this_thread::sleep_for(2ms);
    }
    Sums sums;
    for (auto& caller : callers_) {
      caller->finish();
      sums.add(caller->ledger().sums());
    }
    return "{\"ledger\":" + sums.json() + ",\"quiet_ms\":" + std::to_string(ended - begin) + "}";
  }

  std::string probe() {
    std::string bad;
    for (auto& node : nodes_) {
      for (bool light : {false, true}) {
        auto options = ActorOptions().node(node).isolation(light ? troupe::Isolation::light
                                                                 : troupe::Isolation::process);
        auto actor = troupe::spawn<Counter>(options, prefix_for(folder_));
        try {
          actor.with(CallOptions().timeout(20s)).call<&Counter::run>(0u, 0u, std::uint64_t{0}).get();
          actor.kill().get();
        } catch (const troupe::Failure& failure) {
          std::fprintf(stderr, "probe of %s: %s\n", node.c_str(), failure.what());
          bad += (bad.empty() ? "" : " ") + node;
        }
      }
    }
    return "{\"probe\":\"" + (bad.empty() ? "ok" : bad) + "\"}";
  }

  std::string tick() const {
    std::uint64_t sum = 0;
    std::string each;
    for (auto& caller : callers_) {
      sum += caller->acknowledged();
      each += (each.empty() ? "" : ",") + std::to_string(caller->acknowledged());
    }
    return "{\"tick\":" + std::to_string(sum) + ",\"callers\":[" + each + "]}";
  }

  std::string burst() {
    Sums once = chaos::burst(prefix_for(folder_), false), repeated = chaos::burst(prefix_for(folder_), true);
    return "{\"burst\":[" + once.json() + "," + repeated.json() + "]}";
  }

 private:
  template <class F>
  void add(CallerOptions options, F aim) {
    options.id = static_cast<std::uint32_t>(callers_.size()) + 1;
    callers_.push_back(std::make_unique<Caller>(options, aim(options.id)));
  }

  // The first counter is called at most once, the second with retries, and the third by the relay.
  void add_python_callers(const std::string& command, CallOptions once, CallOptions repeated) {
    std::vector<std::string> prefixes{prefix_for(folder_), prefix_for(folder_), prefix_for(folder_)};
    const PythonActors& actors = python_.emplace(command, prefixes);
    for (std::size_t i = 0; i < prefixes.size(); ++i) {
      CallerOptions options;
      options.retries = i == 1;
      add(options, [&](std::uint32_t id) -> Caller::Aim {
        Caller::Make make = [id, counter = actors.counters[i].with(options.retries ? repeated : once)](
                                std::uint64_t number) { return counter.call<&Counter::run>(id, 0U, number); };
        if (i == 2) {
          make = [id, relay = actors.relay.with(once), counter = actors.counters[i]](std::uint64_t number) {
            return relay.call<&Relay::forward>(counter, id, number, kDeadlineMs);
          };
        }
        return [make, own = prefixes[i]](std::string& prefix) {
          prefix = own;
          return make;
        };
      });
    }
  }

  std::string folder_;
  std::vector<std::string> nodes_;
  std::optional<PythonActors> python_;
  std::vector<std::unique_ptr<Caller>> callers_;
};

int run(const std::string& folder, const std::string& nodes) {
  troupe::on_failure([](const troupe::ActorFailure&) {});  // churning actors die as they like
  std::vector<std::string> names;
  std::istringstream list(nodes);
  for (std::string name; std::getline(list, name, ',');) names.push_back(name);
  Load load(folder, names);
  std::jthread ticker([&](std::stop_token stop) {
    while (!stop.stop_requested()) {
      say(load.tick());
      std::this_thread::sleep_for(500ms);
    }
  });
  for (std::string line; std::getline(std::cin, line) && line != "end";) {
    if (line == "quiet") say(load.quiet());
    if (line == "probe") say(load.probe());
    if (line == "burst") say(load.burst());
  }
  return 0;
}

}  // namespace
}  // namespace chaos

int main(int argc, char** argv) {
  try {
    troupe::Runtime runtime(argc, argv, troupe::classes<chaos::Counter, chaos::Keeper, chaos::Relay>);
    if (argc != 3) {
      std::fprintf(stderr, "usage: chaos_load FOLDER NODE,NODE…\n");
      return 2;
    }
    int status = chaos::run(argv[1], argv[2]);
    chaos::say("{\"leaving\":1}");
    return status;
  } catch (const std::exception& e) {
    std::fprintf(stderr, "chaos_load: %s\n", e.what());
    return 1;
  }
}
