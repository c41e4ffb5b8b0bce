#include "actors/sweep/search/gaussian.h"

#include <algorithm>
#include <cmath>

#include "actors/sweep/search/ascent.h"

namespace troupe::sweep {
namespace {

using Eigen::Index;
using Matrix = Eigen::MatrixXd;
using Vector = Eigen::VectorXd;

// The bounds and the normal priors of the hyperparameters' logarithms.
constexpr double kLengthLimit = 4, kLengthPrecision = 1;
constexpr double kMinNoise = -20, kUsualNoise = -7, kNoisePrecision = 0.1;
constexpr double kMinSignal = 1e-12;

// Adds the weighted squared distances along one parameter. For a categorical parameter, they are 0 or 1.
void add_squares(const Dimension& dimension, std::size_t j, const GaussianProcess::Points& a,
                 const GaussianProcess::Points& b, double weight, Matrix& to) {
  Eigen::ArrayXd column(a.size());
  for (Index i = 0; i < column.size(); ++i) column(i) = (*a[i])[j];
  for (Index k = 0; k < to.cols(); ++k) {
    auto apart = column - (*b[k])[j];
    if (dimension.is_categorical()) {
      to.col(k).array() += weight * (apart.abs() >= 0.5 / dimension.choices).cast<double>();
    } else {
      to.col(k).array() += weight * apart.square();
    }
  }
}

// The constant mean and the variance of the signal that explain the values best.
struct Level {
  Level(const Eigen::LLT<Matrix>& solver, const Vector& values) {
    Vector ones = solver.solve(Vector::Ones(values.size()));
    mean = ones.dot(values) / ones.sum();
    Vector centered = values.array() - mean;
    weights = solver.solve(centered);
    signal = std::max(centered.dot(weights) / static_cast<double>(values.size()), kMinSignal);
  }
  double mean, signal;
  Vector weights;
};

// The logarithm of the posterior density of the hyperparameters, up to a constant.
class Posterior {
 public:
  Posterior(const std::vector<Dimension>& dimensions, const GaussianProcess::Points& at,
            const std::vector<Warped>& warps)
      : warps_(warps), n_(static_cast<Index>(at.size())), d_(static_cast<Index>(dimensions.size())) {
    for (std::size_t j = 0; j < dimensions.size(); ++j)
      add_squares(dimensions[j], j, at, at, 1, squares_.emplace_back(Matrix::Zero(n_, n_)));
  }

  // Length scales grow with the root of the dimension (Hvarfner, Hellsten, Nardi: Vanilla Bayesian
  // optimization performs great in high dimensions, 2024).
  Vector prior_mean() const {
    return spread(std::log(0.4 * std::sqrt(static_cast<double>(d_))), kUsualNoise);
  }
  Vector spread(double lengths, double noise) const {
    Vector all = Vector::Constant(d_ + 1, lengths);
    all(d_) = noise;
    return all;
  }

  // Uses the best transformation for these hyperparameters.
  Slope at(const Vector& logarithms, std::size_t& warp) const {
    Vector scales = (-2 * logarithms.head(d_)).array().exp();
    Matrix sum = Matrix::Zero(n_, n_);
    for (Index j = 0; j < d_; ++j) sum += scales(j) * squares_[j];
    Eigen::ArrayXXd r = (5 * sum.array()).sqrt();
    Eigen::ArrayXXd decay = (-r).exp();
    Matrix covariance = (1 + r + r.square() / 3) * decay;
    double noise = std::exp(logarithms(d_));
    covariance.diagonal().array() += noise;
    Eigen::LLT<Matrix> solver(covariance);
    Slope out{-HUGE_VAL, Vector(d_ + 1)};
    if (solver.info() != Eigen::Success) return out;
    for (std::size_t i = 0; i < warps_.size(); ++i) {
      double signal = Level(solver, warps_[i].values).signal;
      double likelihood = warps_[i].log_jacobian - 0.5 * static_cast<double>(n_) * std::log(signal);
      if (likelihood <= out.value) continue;
      out.value = likelihood;
      warp = i;
    }
    Level level(solver, warps_[warp].values);
    Matrix pull = level.weights * level.weights.transpose() / level.signal;
    pull -= solver.solve(Matrix::Identity(n_, n_));
    out.gradient(d_) = 0.5 * noise * pull.trace();
    pull.array() *= 5.0 / 6 * (1 + r) * decay;  // Half of the kernel's derivative, without the distance.
    for (Index j = 0; j < d_; ++j) out.gradient(j) = scales(j) * pull.cwiseProduct(squares_[j]).sum();
    Vector offset = logarithms - prior_mean();
    Vector restoring = offset.cwiseProduct(spread(kLengthPrecision, kNoisePrecision));
    out.value -= solver.matrixLLT().diagonal().array().log().sum() + 0.5 * offset.dot(restoring);
    out.gradient -= restoring;
    return out;
  }

 private:
  const std::vector<Warped>& warps_;
  Index n_, d_;
  std::vector<Matrix> squares_;
};

}  // namespace

GaussianProcess::Hyperparameters GaussianProcess::fit(const std::vector<Dimension>& dimensions,
                                                      const Points& at, const std::vector<Warped>& warps) {
  Posterior posterior(dimensions, at, warps);
  Hyperparameters found{posterior.prior_mean()};
  AscentOptions options{.lower = posterior.spread(-kLengthLimit, kMinNoise),
                        .upper = posterior.spread(kLengthLimit, 0),
                        .tolerance = 0.01};
  ascend([&](const Vector& logarithms) { return posterior.at(logarithms, found.warp); }, options,
         found.logarithms);
  (void)posterior.at(found.logarithms, found.warp);
  return found;
}

GaussianProcess::GaussianProcess(const std::vector<Dimension>& dimensions, Points at, Vector values,
                                 const Hyperparameters& hyperparameters)
    : dimensions_(dimensions),
      at_(std::move(at)),
      values_(std::move(values)),
      logarithms_(hyperparameters.logarithms) {
  factorize();
  Level level(solver_, values_);
  mean_ = level.mean;
  signal_ = level.signal;
  weights_ = std::move(level.weights);
}

Matrix GaussianProcess::correlations(const Points& points) const {
  Matrix sum = Matrix::Zero(static_cast<Index>(at_.size()), static_cast<Index>(points.size()));
  for (std::size_t j = 0; j < dimensions_.size(); ++j)
    add_squares(dimensions_[j], j, at_, points, std::exp(-2 * logarithms_(static_cast<Index>(j))), sum);
  Eigen::ArrayXXd r = (5 * sum.array()).sqrt();
  return (1 + r + r.square() / 3) * (-r).exp();
}

// The noise keeps the matrix positive definite, since it is far above the rounding errors.
void GaussianProcess::factorize() {
  Matrix covariance = correlations(at_);
  covariance.diagonal().array() += std::exp(logarithms_(logarithms_.size() - 1));
  solver_.compute(covariance);
}

void GaussianProcess::assume(const Points& at, const std::vector<double>& values) {
  if (at.empty()) return;
  auto added = static_cast<Index>(values.size());
  at_.insert(at_.end(), at.begin(), at.end());
  values_.conservativeResize(values_.size() + added);
  values_.tail(added) = Eigen::Map<const Vector>(values.data(), added);
  factorize();
  weights_ = solver_.solve(Vector(values_.array() - mean_));
}

std::vector<GaussianProcess::Estimate> GaussianProcess::at(const Points& points) const {
  if (points.empty()) return {};
  Matrix near = correlations(points);
  Vector mean = near.transpose() * weights_;
  solver_.matrixL().solveInPlace(near);
  Vector known = near.colwise().squaredNorm();
  std::vector<Estimate> found;
  found.reserve(points.size());
  for (Index i = 0; i < mean.size(); ++i)
    found.push_back({mean_ + mean(i), std::sqrt(signal_ * std::max(1 - known(i), 1e-14))});
  return found;
}

}  // namespace troupe::sweep
