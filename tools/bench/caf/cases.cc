// Usage: cases CASE [CAF OPTION…]. Runs a case of tools/bench/versus_caf with the C++ Actor Framework 0.17,
// and prints the calls per second. The caller is an actor too, which CAF serves faster than a blocked thread.
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <caf/all.hpp>
#include <caf/io/all.hpp>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::milliseconds kWarmUp{200}, kDuration{1000};

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "cases: %s\n", why.c_str());
  std::_Exit(1);
}

caf::behavior echo() {
  return {[total = 0](int n) mutable { return total += n; }};
}

// Keeps a number of calls in flight, and ends the process when the time is over.
class Caller : public caf::event_based_actor {
 public:
  Caller(caf::actor_config& config, caf::actor target, int in_flight)
      : caf::event_based_actor(config), target_(std::move(target)), in_flight_(in_flight) {}

  caf::behavior make_behavior() override {
    for (int i = 0; i < in_flight_; ++i) send(target_, 1);
    // Plain messages spare CAF the table of pending requests.
    return {[this](int) {
      if (++replies_ % 256 == 0) check_time();
      send(target_, 1);
    }};
  }

 private:
  void check_time() {
    std::chrono::duration<double> elapsed = Clock::now() - begin_;
    if (!is_warm_ && elapsed >= kWarmUp) {
      is_warm_ = true;
      replies_ = 0;
      begin_ = Clock::now();
    } else if (is_warm_ && elapsed >= kDuration) {
      std::printf("%f\n", static_cast<double>(replies_) / elapsed.count());
      std::fflush(stdout);
      std::_Exit(0);
    }
  }

  caf::actor target_;
  int in_flight_;
  long replies_ = 0;
  bool is_warm_ = false;
  Clock::time_point begin_ = Clock::now();
};

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) fail("a case name is required");
  std::string name = argv[1];
  caf::actor_system_config config;
  config.load<caf::io::middleman>();
  if (auto error = config.parse(argc - 1, argv + 1)) fail(config.render(error));
  int port_pipe[2];
  if (::pipe(port_pipe) != 0) fail("cannot create a pipe");
  bool is_local = name == "actor_local";
  bool is_server = !is_local && ::fork() == 0;
  if (is_server) ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  caf::actor_system system(config);
  caf::actor target = system.spawn(echo);
  if (is_server) {
    auto port = system.middleman().publish(target, 0, "127.0.0.1");
    if (!port || ::write(port_pipe[1], &*port, sizeof *port) < 0) fail("cannot publish the actor");
    system.await_all_actors_done();
    return 1;
  }
  ::close(port_pipe[1]);
  if (!is_local) {
    std::uint16_t port = 0;
    if (::read(port_pipe[0], &port, sizeof port) != sizeof port) fail("the server did not start");
    auto remote = system.middleman().remote_actor("127.0.0.1", port);
    if (!remote) fail(system.render(remote.error()));
    target = *remote;
  }
  system.spawn<Caller>(target, name == "actor_sync" ? 1 : 1000);
  system.await_all_actors_done();
  return 1;
}
