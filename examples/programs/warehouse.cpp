// A long-running service, implemented as a detached durable actor. It keeps running after this program exits,
// recovers its stock after a restart, and serves other programs such as order.cpp. To upgrade the service,
// rebuild this program and run it again: the new build takes over the actor and its state.
#include <troupe/troupe.h>

#include <cstdio>
#include <map>
#include <string>

class Warehouse {
 public:
  int store(const std::string& item, int count) { return stock_[item] += count; }
  int left(const std::string& item) const { return stock_.count(item) ? stock_.at(item) : 0; }
  // Returns false and leaves the stock unchanged if fewer than `count` items are available.
  bool take(const std::string& item, int count) {
    if (left(item) < count) return false;
    stock_[item] -= count;
    return true;
  }

  void save(troupe::Writer& to) const { troupe::encode(to, stock_); }
  void load(troupe::Reader& from) { troupe::decode(from, stock_); }

 private:
  std::map<std::string, int> stock_;
};

template <>
inline constexpr auto troupe::actor<Warehouse> =
    troupe::describe<Warehouse>("warehouse").methods<&Warehouse::store, &Warehouse::left, &Warehouse::take>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Warehouse>);
  auto options =
      troupe::ActorOptions().name("warehouse").detached().get_or_create().durable(troupe::Durable());
  auto warehouse = troupe::spawn<Warehouse>(options);
  warehouse.take_over().get();
  std::printf("%d chairs are in stock\n", warehouse.call<&Warehouse::store>("chair", 10).get());
}
