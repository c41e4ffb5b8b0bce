// Code examples for docs/concepts/functions.md.
#include <troupe/troupe.h>

#include <chrono>
#include <cstdio>
#include <numeric>
#include <random>
#include <thread>

using namespace std::chrono_literals;

double draw(unsigned seed) {
  std::minstd_rand random(seed);
  return std::uniform_real_distribution<double>()(random);
}

double on_a_gpu(double share) { return share; }

class Sampler {
 public:
  explicit Sampler(double scale) : scale_(scale) {}
  double sample(unsigned seed) const { return scale_ * draw(seed); }

 private:
  double scale_;
};

template <>
inline constexpr auto troupe::actor<Sampler> =
    troupe::describe<Sampler>("Sampler").constructor<double>().methods<&Sampler::sample>();

class Publisher {
 public:
  void subscribe(const troupe::ActorCallback<void(std::string)>& reader) { readers_.push_back(reader); }
  void publish(const std::string& message) const {
    for (auto& reader : readers_) reader(message);  // dead subscribers are skipped
  }

 private:
  std::vector<troupe::ActorCallback<void(std::string)>> readers_;
};

template <>
inline constexpr auto troupe::actor<Publisher> =
    troupe::describe<Publisher>("Publisher").methods<&Publisher::subscribe, &Publisher::publish>();

class Reader {
 public:
  void read(const std::string& message) { seen_ += message; }
  std::string seen() const { return seen_; }

 private:
  std::string seen_;
};

template <>
inline constexpr auto troupe::actor<::Reader> =
    troupe::describe<::Reader>("Reader").methods<&::Reader::read, &::Reader::seen>();

class Cache {
 public:
  int age() const { return age_; }

 private:
  int age_ = 0;
  troupe::RepeatingTimer aging_ = troupe::every(5ms, [this] { ++age_; });
};

template <>
inline constexpr auto troupe::actor<Cache> = troupe::describe<Cache>("Cache").methods<&Cache::age>();

namespace {

void functions() {
  auto first = troupe::submit<&draw>(1U);
  auto second = troupe::submit<&on_a_gpu>(troupe::FunctionOptions().gpus(0.5).retries(0), 0.5);
  auto third = troupe::submit<[](double a, double b) { return a + b; }>(first.get(), second.get());
  std::printf("functions: %.3f\n", third.get());

  double sum = 0;
  for (double drawn : troupe::results_of<&draw>(troupe::numbers_from(1U, 101U))) sum += drawn;
  std::printf("functions: mean %.2f\n", sum / 100);
}

void waiting() {
  std::vector<troupe::Future<double>> running;
  for (unsigned seed = 1; seed <= 8; ++seed) running.push_back(troupe::submit<&draw>(seed));

  std::size_t first = troupe::wait_any(running);  // index of a completed future; the others keep running
  double sum = running[first].get();

  for (troupe::Future<double>& done : troupe::as_completed(running)) sum += done.get();
  std::printf("waiting: %.3f\n", sum);
}

void pool() {
  troupe::ActorPool<Sampler> pool(troupe::ActorOptions().cpus(0.5), 4, 2.0);  // four Sampler(2.0) actors

  double one = pool.call<&Sampler::sample>(7U).get();
  double sum = 0;
  for (double sample : pool.map<&Sampler::sample>(troupe::numbers_from(0U, 1000U))) sum += sample;
  std::printf("pool: %.3f, mean %.1f\n", one, sum / 1000);
}

void callbacks() {
  auto publisher = troupe::spawn<Publisher>();
  auto reader = troupe::spawn<::Reader>();
  publisher.call<&Publisher::subscribe>(reader.bind<&::Reader::read>()).get();
  publisher.call<&Publisher::publish>("extra").get();
  while (reader.call<&::Reader::seen>().get().empty()) troupe::sleep_for(1ms).get();
  std::printf("news: %s\n", reader.call<&::Reader::seen>().get().c_str());

  troupe::Future<troupe::Error> end = reader.ended();
  reader.kill().get();
  std::printf("news: the reader has exited: %s\n", end.get().message.c_str());
}

void time() {
  auto cache = troupe::spawn<Cache>();
  while (cache.call<&Cache::age>().get() < 3) troupe::sleep_for(5ms).get();
  std::printf("time: the timer fired\n");
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Sampler, Publisher, ::Reader, Cache>);
  functions();
  waiting();
  pool();
  callbacks();
  time();
}
