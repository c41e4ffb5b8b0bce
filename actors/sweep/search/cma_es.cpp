// CMA-ES in the unit cube (Hansen: The CMA evolution strategy: a tutorial, 2016, whose equation numbers
// appear below). A generation is complete when as many trials have finished as it has members, so parallel
// trials are neither waited for nor wasted. Trials that an older distribution suggested count as injected
// solutions (Hansen: Injecting external solutions into CMA-ES, 2011).
#include <Eigen/Dense>
#include <algorithm>
#include <cmath>
#include <limits>
#include <unordered_map>

#include "actors/sweep/search/random.h"
#include "actors/sweep/search/searcher.h"

namespace troupe::sweep {
namespace {

using Eigen::Index;
using Matrix = Eigen::MatrixXd;
using Vector = Eigen::VectorXd;

constexpr double kFirstStep = 1.0 / 6;  // A fraction of the cube's side.
constexpr double kSmallest = 1e-9;      // Below this step size, the search restarts elsewhere.
constexpr int kMaxTries = 100;          // The attempts to draw an acceptable point in the cube.

// The constants that depend on the size of a generation.
struct Rates {
  Rates(Index n, Index members) : weights(members) {
    for (Index i = 0; i < members; ++i) {
      weights(i) =
          std::log((static_cast<double>(members) + 1) / 2) - std::log(static_cast<double>(i) + 1);  // 49
    }
    Index good = members / 2;
    auto d = static_cast<double>(n);
    auto effective = [](const auto& some) { return some.sum() * some.sum() / some.squaredNorm(); };
    mass = effective(weights.head(good));
    double bad_mass = effective(weights.tail(members - good));
    one = 2 / ((d + 1.3) * (d + 1.3) + mass);                                                 // 57
    many = std::min(1 - one, 2 * (0.25 + mass + 1 / mass - 2) / ((d + 2) * (d + 2) + mass));  // 58
    double bad =
        std::min({1 + one / many, 1 + 2 * bad_mass / (mass + 2), (1 - one - many) / (d * many)});  // 50 to 52
    double positive = weights.cwiseMax(0).sum(), negative = -weights.cwiseMin(0).sum();
    for (double& weight : weights) weight *= weight >= 0 ? 1 / positive : bad / negative;  // 53
    path = (4 + mass / d) / (d + 4 + 2 * mass / d);                                        // 56
    step_path = (mass + 2) / (d + mass + 5);                                               // 55
    damping = 1 + 2 * std::max(0.0, std::sqrt((mass - 1) / (d + 1)) - 1) + step_path;
    normal_length = std::sqrt(d) * (1 - 1 / (4 * d) + 1 / (21 * d * d));
  }
  Vector weights;
  double mass, one, many, path, step_path, damping, normal_length;
};

class CmaEsSearcher final : public Searcher {
 public:
  CmaEsSearcher(std::vector<Dimension> dimensions, std::uint64_t seed)
      : dimensions_(std::move(dimensions)),
        n_(static_cast<Index>(dimensions_.size())),
        seed_(seed),
        members_(4 + static_cast<Index>(3 * std::log(static_cast<double>(std::max<Index>(n_, 1))))),  // 48
        rates_(n_, members_) {
    begin(Vector::Constant(n_, 0.5));
  }

  bool is_sampling() const override { return false; }

  std::optional<Point> suggest(std::uint32_t number) override {
    Random random(seed_, number);
    Vector x;
    for (int tries = 0; tries < kMaxTries; ++tries) {
      Vector z(n_);
      for (double& one : z) one = random.normal();
      x = mean_ + reach_.cwiseProduct(axes_ * lengths_.cwiseProduct(z)) * step_;
      if (x.minCoeff() >= 0 && x.maxCoeff() < 1 && passes(Point(x.begin(), x.end()))) break;
    }
    Point at(dimensions_.size());
    for (Index i = 0; i < n_; ++i) at[i] = std::clamp(x(i), 0.0, std::nextafter(1.0, 0.0));
    return at;
  }

  void began(std::uint32_t number, const Point& at) override { running_[number] = at; }

  void ended(std::uint32_t number, double loss) override {
    auto found = running_.find(number);
    if (found == running_.end()) return;  // A resumed trial counts only with its first result.
    ended_.push_back({std::isnan(loss) ? std::numeric_limits<double>::infinity() : loss, number,
                      Eigen::Map<const Vector>(found->second.data(), n_)});
    running_.erase(found);
    if (static_cast<Index>(ended_.size()) == members_) learn();
  }

 private:
  struct Ended {
    double loss;
    std::uint32_t number;
    Vector at;
  };

  void begin(Vector mean) {
    mean_ = std::move(mean);
    step_ = kFirstStep;
    shape_ = Matrix::Identity(n_, n_);
    path_ = step_path_ = Vector::Zero(n_);
    generation_ = 0;
    decompose();
  }

  void decompose() {
    Eigen::SelfAdjointEigenSolver<Matrix> solver(shape_);
    axes_ = solver.eigenvectors();
    lengths_ = solver.eigenvalues().cwiseMax(1e-20).cwiseSqrt();
    // Keeps the neighboring values of a discrete parameter within reach.
    reach_ = Vector::Ones(n_);
    for (Index i = 0; i < n_; ++i) {
      if (dimensions_[i].choices == 0) continue;
      reach_(i) = std::max(1.0, 0.4 / dimensions_[i].choices / (step_ * std::sqrt(shape_(i, i))));
    }
  }

  void learn() {
    std::sort(ended_.begin(), ended_.end(), [](const Ended& a, const Ended& b) {
      return std::pair(a.loss, a.number) < std::pair(b.loss, b.number);
    });
    const Rates& r = rates_;
    auto d = static_cast<double>(n_);
    ++generation_;
    Matrix moves(n_, members_), whitened(n_, members_);
    for (Index i = 0; i < members_; ++i) {
      moves.col(i) = (ended_[i].at - mean_) / step_;
      whitened.col(i) = axes_ * (axes_.transpose() * moves.col(i)).cwiseQuotient(lengths_);
      double far = whitened.col(i).norm() / (std::sqrt(d) + 2 * d / (d + 2));  // Injecting, equation 4
      if (far > 1) moves.col(i) /= far, whitened.col(i) /= far;
    }
    Vector good = r.weights.cwiseMax(0);
    Vector move = moves * good;                              // 41
    mean_ = (mean_ + step_ * move).cwiseMax(0).cwiseMin(1);  // 42
    step_path_ = (1 - r.step_path) * step_path_ +
                 std::sqrt(r.step_path * (2 - r.step_path) * r.mass) * (whitened * good);  // 43
    double length = step_path_.norm();
    bool is_slow = length / std::sqrt(1 - std::pow(1 - r.step_path, 2 * (generation_ + 1))) <
                   (1.4 + 2 / (d + 1)) * r.normal_length;
    path_ = (1 - r.path) * path_;  // 45
    if (is_slow) path_ += std::sqrt(r.path * (2 - r.path) * r.mass) * move;
    Vector weights = r.weights;
    for (Index i = 0; i < members_; ++i) {
      if (weights(i) < 0) weights(i) *= d / std::max(whitened.col(i).squaredNorm(), 1e-12);  // 46
    }
    double kept = 1 - r.one - r.many * r.weights.sum() + (is_slow ? 0 : r.one * r.path * (2 - r.path));
    shape_ = kept * shape_ + r.one * path_ * path_.transpose() +
             r.many * moves * weights.asDiagonal() * moves.transpose();                                 // 47
    step_ = std::min(1.0, step_ * std::exp(r.step_path / r.damping * (length / r.normal_length - 1)));  // 44
    decompose();
    bool is_flat = ended_.front().loss == ended_.back().loss;
    std::uint32_t last = ended_.back().number;
    ended_.clear();
    if (is_flat || step_ * lengths_.maxCoeff() < kSmallest ||
        lengths_.maxCoeff() > 1e7 * lengths_.minCoeff()) {
      restart(last);
    }
  }

  // Restarts with twice the population (Auger, Hansen: A restart CMA evolution strategy with increasing
  // population size, 2005).
  void restart(std::uint32_t number) {
    members_ = std::min<Index>(members_ * 2, 1024);
    rates_ = Rates(n_, members_);
    Random random(~seed_, number);
    Vector mean(n_);
    for (double& one : mean) one = random.uniform();
    begin(std::move(mean));
  }

  std::vector<Dimension> dimensions_;
  Index n_;
  std::uint64_t seed_;
  Index members_;  // The size of a generation.
  Rates rates_;
  std::unordered_map<std::uint32_t, Point> running_;
  std::vector<Ended> ended_;  // The finished trials of this generation.

  Vector mean_, path_, step_path_;
  double step_ = 0;
  Matrix shape_, axes_;     // The covariance without the step size, and its eigenvectors.
  Vector lengths_, reach_;  // The lengths of these axes, and the scale factors for discrete parameters.
  int generation_ = 0;
};

}  // namespace

std::unique_ptr<Searcher> cma_es_searcher(std::vector<Dimension> dimensions, std::uint64_t seed) {
  return std::make_unique<CmaEsSearcher>(std::move(dimensions), seed);
}

}  // namespace troupe::sweep
