#include <troupe/troupe.h>

#include <iostream>
#include <map>

class Tally {
 public:
  explicit Tally(int start) : start_(start) {}
  int add(const std::string& word) { return start_ + ++counts_[word]; }

 private:
  int start_;
  std::map<std::string, int> counts_;
};

template <>
inline constexpr auto troupe::actor<Tally> =
    troupe::describe<Tally>("Tally").constructor<int>().methods<&Tally::add>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Tally>);
  auto tally = troupe::spawn<Tally>(troupe::ActorOptions().max_restarts(3), 100);
  troupe::Future<int> first = tally.call<&Tally::add>("troupe");
  troupe::Future<int> second = tally.call<&Tally::add>("troupe");
  std::cout << first.get() << " " << second.get() << "\n";
}
