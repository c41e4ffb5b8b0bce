// Publish/subscribe with callbacks: a market publishes prices to subscribers without knowing their class. The
// market is not affected when a subscriber dies.
#include <troupe/troupe.h>

#include <algorithm>
#include <cstdio>
#include <limits>
#include <vector>

class Market {
 public:
  void subscribe(const troupe::ActorCallback<void(double)>& listener) { listeners_.push_back(listener); }
  void trade(double price) const {
    for (const auto& listener : listeners_) listener(price);
  }

 private:
  std::vector<troupe::ActorCallback<void(double)>> listeners_;
};

class Lowest {
 public:
  void on_price(double price) {
    lowest_ = std::min(lowest_, price);
    ++received_;
  }
  double price() const { return lowest_; }
  int received() const { return received_; }

 private:
  double lowest_ = std::numeric_limits<double>::max();
  int received_ = 0;
};

template <>
inline constexpr auto troupe::actor<Market> =
    troupe::describe<Market>("Market").methods<&Market::subscribe, &Market::trade>();
template <>
inline constexpr auto troupe::actor<Lowest> =
    troupe::describe<Lowest>("Lowest").methods<&Lowest::on_price, &Lowest::price, &Lowest::received>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Market, Lowest>);
  auto market = troupe::spawn<Market>();
  auto first = troupe::spawn<Lowest>(), second = troupe::spawn<Lowest>();
  for (auto& listener : {first, second})
    market.call<&Market::subscribe>(listener.bind<&Lowest::on_price>()).get();

  constexpr int kTrades = 1000;
  for (int i = 0; i < kTrades; ++i) {
    if (i == kTrades / 2) second.kill().get();
    market.call<&Market::trade>(100.0 + i * 37 % 101).get();
  }
  while (first.call<&Lowest::received>().get() < kTrades)
    troupe::sleep_for(std::chrono::milliseconds(1)).get();
  std::printf("%d trades, the lowest at %.2f\n", kTrades, first.call<&Lowest::price>().get());
}
