// Usage: forked SOURCE. Prints how many distinct numbers four workers draw from a generator that was seeded
// before the runtime. With OpenMP, it prints the thread counts of workers with one and three CPUs instead.
#include <sys/random.h>
#include <troupe/troupe.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <random>
#include <set>
#include <string>

#ifdef _OPENMP
#include <omp.h>
#endif

namespace {

std::mt19937_64 generator;  // NOLINT(cert-msc32-c,cert-msc51-cpp): seed() may leave it unseeded
std::ifstream device;

void seed(const std::string& source) {
  std::uint64_t value = 0;
  if (source == "random_device") generator.seed(std::random_device()());
  if (source == "getrandom" && ::getrandom(&value, sizeof value, 0) > 0) generator.seed(value);
  if (source == "srand") std::srand(static_cast<unsigned>(::getpid()));
  if (source == "urandom") {
    device.open("/dev/urandom");
    device.get();
  }
}

}  // namespace

int thread_count() {
#ifdef _OPENMP
  return omp_get_max_threads();
#else
  return 0;
#endif
}
int nested_thread_count() { return troupe::submit<&thread_count>(troupe::FunctionOptions().cpus(3)).get(); }

struct Worker {
  std::uint64_t draw() {
    std::uint64_t value = 0;
    device.read(reinterpret_cast<char*>(&value), sizeof value);
    return value ^ generator() ^ static_cast<std::uint64_t>(std::rand());
  }
  int threads() const { return thread_count(); }
};
template <>
inline constexpr auto troupe::actor<Worker> =
    troupe::describe<Worker>("Worker").methods<&Worker::draw, &Worker::threads>();

int main(int argc, char** argv) {
  std::string source = argc > 1 ? argv[1] : "";
  seed(source);
  troupe::Runtime runtime(argc, argv, troupe::classes<Worker>);
  if (source == "openmp") {
    std::printf("nested: %d\n",
                troupe::submit<&nested_thread_count>(troupe::FunctionOptions().cpus(4)).get());
    for (int cpus : {1, 3})
      std::printf("threads: %d\n",
                  troupe::spawn<Worker>(troupe::ActorOptions().cpus(cpus)).call<&Worker::threads>().get());
    return 0;
  }
  std::set<std::uint64_t> drawn;
  for (int i = 0; i < 4; ++i) drawn.insert(troupe::spawn<Worker>().call<&Worker::draw>().get());
  std::printf("distinct: %zu\n", drawn.size());
}
