// Two builds of a service whose types have the same encodings. Build 1 hosts the service and runs the command
// in its arguments. Build 2 calls the service and prints the outcomes.
#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>

#include "../probe/check.h"

#if BUILD == 1
struct Size {
  int width;
  int height;
};
enum class Color { red, green };
enum class Level { low, high };
struct Point {
  int x;
};
#else
struct Size {
  int height;
  int width;
};
enum class Color { none, red, green };
enum class Level { low, high, highest };
struct Point {
  int horizontal;
};
#endif

struct Service {
  int width_of(const std::vector<Size>& sizes) const { return sizes.at(0).width; }
  Color color() const { return Color::red; }
  bool is_high(Level level, Point) const { return level == Level::high; }
  void notify(const troupe::ActorCallback<void(int)>& callback) const { callback(42); }
};
template <>
inline constexpr auto troupe::actor<Service> =
    troupe::describe<Service>("Service")
        .methods<&Service::width_of, &Service::color, &Service::is_high, &Service::notify>()
        .shared();

#if BUILD == 1
int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Service>);
  troupe::spawn<Service>(troupe::ActorOptions().name("service")).ready().get();
  return argc > 1 && std::system(argv[1]) == 0 ? 0 : 1;
}
#else
// This class is not shared, and the service's build does not have it.
struct Listener {
  void hear(int value) { received = value; }
  int last() const { return received; }
  int received = 0;
};
template <>
inline constexpr auto troupe::actor<Listener> =
    troupe::describe<Listener>("Listener").methods<&Listener::last, &Listener::hear>();

int main(int argc, char** argv) try {
  troupe::Runtime runtime(argc, argv, troupe::classes<Listener>);
  auto service = troupe::find<Service>("service");
  auto fields = probe::failure_of([&] { service.call<&Service::width_of>(std::vector<Size>{{1, 2}}).get(); });
  std::printf("fields: %s\n", fields.describe().c_str());
  std::printf("enum: %s\n",
              probe::failure_of([&] { service.call<&Service::color>().get(); }).describe().c_str());
  probe::check(service.call<&Service::is_high>(Level::high, Point{1}).get(),
               "appending and renaming are compatible");
  auto listener = troupe::spawn<Listener>();
  service.call<&Service::notify>(listener.bind<&Listener::hear>()).get();
  probe::eventually([&] { return listener.call<&Listener::last>().get() == 42; }, "the callback arrives");
} catch (const std::exception& failure) {
  std::printf("failed: %s\n", failure.what());
  return 1;
}
#endif
