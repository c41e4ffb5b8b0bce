// Code examples for docs/concepts/builds.md and docs/concepts/calls.md.
#include <troupe/troupe.h>

#include <cstdio>
#include <stdexcept>
#include <string>
#include <vector>

class Catalog {
 public:
  int add(const std::string& title) {
    titles_.push_back(title);
    return static_cast<int>(titles_.size());
  }
  std::string title(int number) const { return titles_.at(static_cast<std::size_t>(number - 1)); }

 private:
  std::vector<std::string> titles_;
};

template <>
inline constexpr auto troupe::actor<Catalog> =
    troupe::describe<Catalog>("catalog").methods<&Catalog::add, &Catalog::title>().shared();

class Shape {
 public:
  virtual ~Shape() = default;
  virtual double area() const = 0;
};

class Square : public Shape {
 public:
  explicit Square(double side) : side_(side) {}
  double area() const override { return side_ * side_; }

 private:
  double side_;
};

template <>
inline constexpr auto troupe::actor<Shape> = troupe::describe<Shape>("Shape").methods<&Shape::area>();
template <>
inline constexpr auto troupe::actor<Square> =
    troupe::describe<Square>("Square").constructor<double>().methods<&Square::area>();

struct OutOfStock : std::runtime_error {
  using std::runtime_error::runtime_error;
};

class Shop {
 public:
  int sum(const std::vector<int>& prices) const {
    int all = 0;
    for (int price : prices) all += price;
    return all;
  }
  int sell(int price) {
    if (price > 100) throw OutOfStock("out of stock");
    return price;
  }
};

template <>
inline constexpr auto troupe::actor<Shop> = troupe::describe<Shop>("Shop").methods<&Shop::sum, &Shop::sell>();

int price_of(int article) { return 10 * article; }

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Catalog, Square, Shop>,
                          troupe::RuntimeOptions().exceptions<OutOfStock>());
  auto options = troupe::ActorOptions().name("catalog").detached().get_or_create();
  auto catalog = troupe::spawn<Catalog>(options);
  catalog.take_over().get();  // if an older build created the actor, restart it with this build
  std::printf("%d titles\n", catalog.call<&Catalog::add>("Emma").get());

  std::vector<troupe::Handle<Shape>> shapes{troupe::spawn<Square>(troupe::ActorOptions(), 2.0),
                                            troupe::spawn<Square>(troupe::ActorOptions(), 3.0)};
  double area = shapes[0].call<&Shape::area>().get() + shapes[1].call<&Shape::area>().get();
  std::printf("area %.0f\n", area);

  auto shop = troupe::spawn<Shop>();
  int sum = shop.call<&Shop::sum>({3, 4, 5}).get();
  int paid = shop.call<&Shop::sell>(troupe::submit<&price_of>(7)).get();  // sent when the price is ready
  std::printf("%d, %d\n", sum, paid);
  try {
    shop.call<&Shop::sell>(101).get();
  } catch (const OutOfStock& e) {
    std::printf("%s\n", e.what());
  }
  catalog.kill().get();
}
