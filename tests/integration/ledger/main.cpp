// A durable service that is built twice. The second build lists its methods in another order, has one more
// method, and stores its entries differently.
//
//   ledger_N open           creates or finds the ledger, and prints its process ID
//   ledger_N take_over      moves the ledger to this build
//   ledger_N add FIRST      adds numbers from FIRST until its input ends; prints how many were acknowledged
//   ledger_N check N…       checks that each block of 1,000,000 has its first N numbers exactly once
//   ledger_N misfit         calls the ledger through an incompatible class
#include <troupe/troupe.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <string>
#include <thread>
#include <vector>

class Ledger {
 public:
  // Returns how often the number has been added.
  int add(long number) { return ++entries_[number]; }
  long count(long from, long to) const {
    long found = 0;
    for (auto at = entries_.lower_bound(from); at != entries_.end() && at->first < to; ++at)
      found += at->second == 1 ? 1 : 1'000'000;
    return found;
  }
  std::pair<int, int> where() const { return {BUILD, ::getpid()}; }

#if BUILD == 1
  void save(troupe::Writer& to) const { troupe::encode(to, entries_); }
  void load(troupe::Reader& from) { troupe::decode(from, entries_); }
#else
  // The first build saves only the entries.
  void save(troupe::Writer& to) const { troupe::encode(to, entries_), troupe::encode(to, owner_); }
  void load(troupe::Reader& from) {
    troupe::decode(from, entries_);
    if (from.remaining() > 0) troupe::decode(from, owner_);
  }
  void name(const std::string& owner) { owner_ = owner; }
#endif

 private:
  std::map<long, int> entries_;
  std::string owner_;
};

struct Misfit {
  virtual int add(const std::string& text) = 0;
  virtual long count(long from, long to) const = 0;
};

template <>
inline constexpr auto troupe::actor<Ledger> =
#if BUILD == 1
    troupe::describe<Ledger>("ledger").methods<&Ledger::add, &Ledger::count, &Ledger::where>();
#else
    troupe::describe<Ledger>("ledger").methods<&Ledger::where, &Ledger::name, &Ledger::count, &Ledger::add>();
#endif
template <>
inline constexpr auto troupe::actor<Misfit> =
    troupe::describe<Misfit>("ledger").methods<&Misfit::add, &Misfit::count>().shared();

namespace {

void add(const troupe::Handle<Ledger>& ledger, long number) {
  std::atomic<bool> over{false};
  std::thread reader([&] {
    while (std::getchar() != EOF) {
    }
    over = true;
  });
  long answered = 0;
  std::printf("adding\n");
  std::fflush(stdout);
  for (; !over; ++answered) {
    int times = ledger.call<&Ledger::add>(number + answered).get();
    if (times != 1) std::printf("%ld is there %d times\n", number + answered, times);
  }
  reader.join();
  std::printf("answered %ld\n", answered);
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Ledger>);
  std::vector<std::string> words(argv + 1, argv + argc);
  try {
    if (words.at(0) == "open") {
      auto options = troupe::ActorOptions().name("ledger").detached().get_or_create().durable(
          troupe::Durable().snapshot_every(1000));
      auto [build, pid] = troupe::spawn<Ledger>(options).call<&Ledger::where>().get();
      std::printf("build %d process %d\n", build, pid);
    } else if (words[0] == "take_over") {
      auto ledger = troupe::find<Ledger>("ledger");
      ledger.take_over().get();
      std::printf("build %d\n", ledger.call<&Ledger::where>().get().first);
    } else if (words[0] == "add") {
      add(troupe::find<Ledger>("ledger"), std::stol(words.at(1)));
    } else if (words[0] == "check") {
      auto ledger = troupe::find<Ledger>("ledger");
      for (std::size_t i = 1; i < words.size(); ++i) {
        long from = static_cast<long>(i) * 1'000'000, expected = std::stol(words[i]);
        long found = ledger.call<&Ledger::count>(from, from + 1'000'000).get();
        std::printf("%s: %ld of %ld\n", found == expected ? "right" : "wrong", found, expected);
      }
    } else if (words[0] == "misfit") {
      auto ledger = troupe::find<Misfit>("ledger");
      std::printf("count %ld\n", ledger.call<&Misfit::count>(0L, 1L).get());
      ledger.call<&Misfit::add>("five").get();
    }
  } catch (const troupe::Failure& failure) {
    std::printf("failed: %s\n", failure.what());
    return 1;
  }
}
