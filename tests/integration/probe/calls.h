// Arguments and results of calls: futures, braced lists, handles of base classes and custom exceptions.
#pragma once

#include <troupe/troupe.h>

#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <vector>

namespace probe {

struct OutOfStock : std::runtime_error {
  using std::runtime_error::runtime_error;
};
struct BadCard : std::exception {
  int digits = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(digits);
  }
};

class Shape {
 public:
  virtual ~Shape() = default;
  virtual double area() const = 0;
  virtual std::string name() const { return "shape"; }
};

struct Padding {
  virtual ~Padding() = default;
  long here[4] = {};
};

// Its Shape base is at a nonzero offset.
class Square : public Padding, public Shape {
 public:
  explicit Square(double side) : side_(side) {}
  void grow(double by) { side_ += by; }
  std::string name() const override { return "square"; }
  double area() const override { return side_ * side_; }

 private:
  double side_;
};

struct Entry {
  std::string name;
  int count;
};

class Shop {
 public:
  int sum(const std::vector<int>& numbers) const;
  std::string label(const std::string& before, const Entry& entry) const;
  std::map<std::string, int> stock(std::map<std::string, int> of) const { return of; }
  int sell(int what) const;
  double area_of(const troupe::Handle<Shape>& shape) const { return shape.call<&Shape::area>().get(); }
  void keep(const troupe::Handle<Square>& square) { kept_ = square; }
  double kept_area() const { return kept_.call<&Square::area>().get(); }
  void drop() { kept_ = {}; }
  std::vector<int> cpus() const;

 private:
  troupe::Handle<Square> kept_;
};

std::map<std::string, std::function<void()>> call_cases();

}  // namespace probe

template <>
inline constexpr auto troupe::actor<probe::Shape> =
    troupe::describe<probe::Shape>("probe.Shape").methods<&probe::Shape::name, &probe::Shape::area>();
template <>
inline constexpr auto troupe::actor<probe::Square> =
    troupe::describe<probe::Square>("probe.Square")
        .constructor<double>()
        .methods<&probe::Square::grow, &probe::Square::area, &probe::Square::name>();
template <>
inline constexpr auto troupe::actor<probe::Shop> =
    troupe::describe<probe::Shop>("probe.Shop")
        .methods<&probe::Shop::sum, &probe::Shop::label, &probe::Shop::stock, &probe::Shop::sell,
                 &probe::Shop::area_of, &probe::Shop::keep, &probe::Shop::kept_area, &probe::Shop::drop,
                 &probe::Shop::cpus>();
