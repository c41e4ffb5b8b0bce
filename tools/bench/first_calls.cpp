// Microseconds a call, in each half of the first three seconds of a cluster: troupe run --local first_calls
#include <sched.h>
#include <troupe/troupe.h>

#include <chrono>
#include <cstdio>

struct Where {
  int cpu() const { return ::sched_getcpu(); }
};

template <>
inline constexpr auto troupe::actor<Where> = troupe::describe<Where>("Where").methods<&Where::cpu>();

int main(int argc, char** argv) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::microseconds kSpan{500'000};
  troupe::Runtime runtime(argc, argv, troupe::classes<Where>);
  auto actor = troupe::spawn<Where>(troupe::ActorOptions());
  actor.ready().get();
  for (int span = 0; span < 6; ++span) {
    double calls = 0, together = 0;
    for (auto end = Clock::now() + kSpan; Clock::now() < end;) {
      together += actor.call<&Where::cpu>().get() == ::sched_getcpu() ? 1 : 0;
      ++calls;
    }
    std::printf("%.1f µs (%.0f %% on one CPU)\n", static_cast<double>(kSpan.count()) / calls,
                100 * together / calls);
  }
}
