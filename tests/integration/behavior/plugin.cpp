// A shared library that contains Troupe, as a Python extension would.
#include <troupe/troupe.h>

#include <iostream>

#include "runtime/process/fingerprint.h"

struct Doubler {
  int twice(int value) const { return 2 * value; }
};
template <>
inline constexpr auto troupe::actor<Doubler> =
    troupe::describe<Doubler>("Doubler").methods<&Doubler::twice>();

extern "C" int double_remotely(int argc, char** argv, int value) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Doubler>);
  std::cout << "fingerprint: " << troupe::fingerprint() << '\n';
  return troupe::spawn<Doubler>().call<&Doubler::twice>(value).get();
}
