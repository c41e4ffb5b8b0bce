#include <troupe/troupe.h>

#include <cmath>
#include <cstdint>
#include <random>

class Augmenter {
 public:
  // Rotates and shifts each image at random. A strength of 1 allows up to half a radian and one pixel.
  troupe::Tensor distort(const troupe::Tensor& images, float strength) {
    auto result = troupe::Tensor::zeros(troupe::DType::f32, images.shape());
    std::uniform_real_distribution<float> noise(-1, 1);
    for (std::int64_t i = 0; i < images.size(0); ++i) {
      float angle = strength * noise(random_) / 2;
      float right = strength * noise(random_);
      float down = strength * noise(random_);
      move_pixels(images.select(0, i), result.select(0, i), angle, right, down);
    }
    count_ += images.size(0);
    return result;
  }

  std::int64_t count() const { return count_; }

 private:
  // Moves each pixel, and divides its value among the four pixels around its new position.
  static void move_pixels(const troupe::Tensor& from, const troupe::Tensor& to, float angle, float right,
                          float down) {
    auto source = from.view<const float, 2>();
    auto target = to.view<float, 2>();
    double height = from.size(0);
    double width = from.size(1);
    for (int y = 0; y < height; ++y) {
      for (int x = 0; x < width; ++x) {
        double u = x - (width - 1) / 2;
        double v = y - (height - 1) / 2;
        double new_x = (width - 1) / 2 + u * std::cos(angle) - v * std::sin(angle) + right;
        double new_y = (height - 1) / 2 + u * std::sin(angle) + v * std::cos(angle) + down;
        for (double row : {std::floor(new_y), std::floor(new_y) + 1}) {
          for (double column : {std::floor(new_x), std::floor(new_x) + 1}) {
            if (!(row >= 0 && row < height && column >= 0 && column < width)) continue;
            double share = (1 - std::abs(new_y - row)) * (1 - std::abs(new_x - column));
            target(static_cast<int>(row), static_cast<int>(column)) += share * source(y, x);
          }
        }
      }
    }
  }

  std::mt19937 random_{std::random_device()()};
  std::int64_t count_ = 0;
};

template <>
inline constexpr auto troupe::actor<Augmenter> =
    troupe::describe<Augmenter>("Augmenter").methods<&Augmenter::distort, &Augmenter::count>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Augmenter>);
  auto options = troupe::ActorOptions().name("augmenter").detached().get_or_create();
  troupe::spawn<Augmenter>(options).ready().get();
}
