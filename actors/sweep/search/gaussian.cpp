#include "actors/sweep/search/gaussian.h"

#include <Eigen/Dense>
#include <algorithm>
#include <cmath>
#include <limits>

namespace troupe::sweep {
namespace {

using Eigen::Index;
using Matrix = Eigen::MatrixXd;
using Vector = Eigen::VectorXd;

constexpr int kSteps = 40;         // The iterations that fit the kernel.
constexpr double kMinNoise = -14;  // The logarithm of about 1e-6.

// Returns the squared distances along one parameter. For a categorical parameter, they are 0 or 1.
Matrix squares(const Dimension& dimension, std::size_t j, const GaussianProcess::Points& a,
               const GaussianProcess::Points& b) {
  bool is_name = dimension.choices > 0 && !dimension.ordered;
  Matrix all(a.size(), b.size());
  for (std::size_t k = 0; k < b.size(); ++k) {
    for (std::size_t i = 0; i < a.size(); ++i) {
      double apart = (*a[i])[j] - (*b[k])[j];
      all(static_cast<Index>(i), static_cast<Index>(k)) =
          is_name ? (std::abs(apart) < 0.5 / dimension.choices ? 0 : 1) : apart * apart;
    }
  }
  return all;
}

// Takes squared distances in units of the length scales.
Matrix kernel(const Matrix& apart) {
  Eigen::ArrayXXd r = (5 * apart.array()).sqrt();
  return (1 + r + r.square() / 3) * (-r).exp();
}

Matrix kernel(const std::vector<Dimension>& dimensions, const std::vector<double>& lengths,
              const GaussianProcess::Points& a, const GaussianProcess::Points& b) {
  Matrix apart = Matrix::Zero(static_cast<Index>(a.size()), static_cast<Index>(b.size()));
  for (std::size_t j = 0; j < dimensions.size(); ++j) {
    apart += std::exp(-2 * lengths[j]) * squares(dimensions[j], j, a, b);
  }
  return kernel(apart);
}

}  // namespace

// Ascends by the signs of the gradient alone (Riedmiller, Braun: RPROP, 1993), so that a steep slope causes
// no excessive step. A weak prior for moderate length scales decides when the data is sparse.
GaussianProcess::Shape GaussianProcess::likeliest(const std::vector<Dimension>& dimensions, const Points& at,
                                                  const std::vector<double>& values) {
  auto n = static_cast<Index>(at.size()), d = static_cast<Index>(dimensions.size());
  Eigen::Map<const Vector> y(values.data(), n);
  std::vector<Matrix> apart;
  for (std::size_t j = 0; j < dimensions.size(); ++j) apart.push_back(squares(dimensions[j], j, at, at));
  double middle = std::log(0.4 * std::sqrt(static_cast<double>(d)));
  Vector shape = Vector::Constant(d + 1, middle), step = Vector::Constant(d + 1, 0.3),
         last = Vector::Zero(d + 1);
  shape(d) = -7;
  Vector best = shape;
  double max = -std::numeric_limits<double>::infinity();
  for (int i = 0; i < kSteps; ++i) {
    Matrix sum = Matrix::Zero(n, n);
    for (Index j = 0; j < d; ++j) sum += std::exp(-2 * shape(j)) * apart[j];
    Matrix covariance = kernel(sum);
    double noise = std::exp(shape(d));
    covariance.diagonal().array() += noise;
    Eigen::LLT<Matrix> solver(covariance);
    Matrix inverse = solver.solve(Matrix::Identity(n, n));
    Vector weights = inverse * y;
    double signal = std::max(y.dot(weights) / static_cast<double>(n), 1e-12);
    double likelihood =
        -0.5 * static_cast<double>(n) * std::log(signal) - solver.matrixLLT().diagonal().array().log().sum();
    Vector slope(d + 1);
    Matrix pull = 0.5 * (weights * weights.transpose() / signal - inverse);
    Eigen::ArrayXXd r = (5 * sum.array()).sqrt();
    pull.array() *= 5.0 / 3 * (1 + r) * (-r).exp();  // The kernel's derivative, without the distance factor.
    for (Index j = 0; j < d; ++j) {
      slope(j) = std::exp(-2 * shape(j)) * pull.cwiseProduct(apart[j]).sum() - (shape(j) - middle);
      likelihood -= 0.5 * (shape(j) - middle) * (shape(j) - middle);
    }
    slope(d) = 0.5 * noise * (weights.squaredNorm() / signal - inverse.trace()) - 0.1 * (shape(d) + 7);
    likelihood -= 0.05 * (shape(d) + 7) * (shape(d) + 7);
    if (likelihood > max) max = likelihood, best = shape;
    for (Index j = 0; j <= d; ++j) {
      double turned = slope(j) * last(j);
      step(j) = std::clamp(step(j) * (turned > 0 ? 1.2 : turned < 0 ? 0.5 : 1), 1e-3, 1.0);
      shape(j) += slope(j) > 0 ? step(j) : -step(j);
      shape(j) = std::clamp(shape(j), j < d ? -4.0 : kMinNoise, j < d ? 4.0 : 0.0);
    }
    last = slope;
  }
  return {{best.data(), best.data() + d}, best(d)};
}

struct GaussianProcess::Parts {
  const std::vector<Dimension>& dimensions;
  Points at;
  std::vector<double> lengths;
  Eigen::LLT<Matrix> solver;
  Vector weights;
  double signal;
};

GaussianProcess::GaussianProcess(const std::vector<Dimension>& dimensions, const Points& at,
                                 const std::vector<double>& values, Shape shape) {
  Matrix covariance = kernel(dimensions, shape.lengths, at, at);
  covariance.diagonal().array() += std::exp(shape.noise);
  auto n = static_cast<Index>(at.size());
  Eigen::Map<const Vector> y(values.data(), n);
  Eigen::LLT<Matrix> solver(covariance);
  Vector weights = solver.solve(y);
  double signal = std::max(y.dot(weights) / static_cast<double>(n), 1e-12);
  parts_.reset(
      new Parts{dimensions, at, std::move(shape.lengths), std::move(solver), std::move(weights), signal});
}
GaussianProcess::~GaussianProcess() = default;
GaussianProcess::GaussianProcess(GaussianProcess&&) noexcept = default;

std::vector<GaussianProcess::Estimate> GaussianProcess::at(const Points& points) const {
  Matrix near = kernel(parts_->dimensions, parts_->lengths, parts_->at, points);
  Vector mean = near.transpose() * parts_->weights;
  parts_->solver.matrixL().solveInPlace(near);
  Vector known = near.colwise().squaredNorm();
  std::vector<Estimate> found;
  for (Index i = 0; i < mean.size(); ++i) {
    found.push_back({mean(i), std::sqrt(parts_->signal * std::max(1 - known(i), 1e-12))});
  }
  return found;
}

}  // namespace troupe::sweep
