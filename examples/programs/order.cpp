// A client of the service in warehouse.cpp. It does not need the service's implementation: it declares only
// the methods that it calls, and Troupe matches them by name.
//
// Usage: order [ITEM [COUNT]], for example `order chair 4`
#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>
#include <string>

class Warehouse {
 public:
  virtual int left(const std::string& item) const = 0;
  virtual bool take(const std::string& item, int count) = 0;
};

template <>
inline constexpr auto troupe::actor<Warehouse> =
    troupe::describe<Warehouse>("warehouse").methods<&Warehouse::left, &Warehouse::take>().shared();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::string item = argc > 1 ? argv[1] : "chair";
  int count = argc > 2 ? std::atoi(argv[2]) : 1;
  auto warehouse = troupe::find<Warehouse>("warehouse");
  bool taken = warehouse.call<&Warehouse::take>(item, count).get();
  int left = warehouse.call<&Warehouse::left>(item).get();
  if (taken)
    std::printf("%d %ss are yours, %d are left\n", count, item.c_str(), left);
  else
    std::printf("only %d %ss are left\n", left, item.c_str());
  return taken ? 0 : 1;
}
